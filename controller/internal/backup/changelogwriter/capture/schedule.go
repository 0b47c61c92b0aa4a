package capture

import (
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/go-logr/logr"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

const (
	// probeInterval is the longest time between two probes.
	probeInterval = 10 * time.Second
	// Once the head of an idle log has not moved for idleInterval, the next probe moves it. The head therefore moves at
	// least once a minute.
	idleInterval = time.Minute - probeInterval
	// Until a log reaches youngLogAge, its head moves in each flush interval, even if the log is idle. The reason is
	// that the log's first base is waiting for the head.
	youngLogAge = 2 * time.Minute
	// stallTimeout ends a watch that is behind and gets no further revision. It is long, because etcd takes many
	// seconds to split a large deletion into fragments.
	stallTimeout = 3 * time.Minute
)

// probe is the result of a linearizable read of etcd's revision. Every later revision has happened after the read
// began. So once the watch has delivered the probe's revision, the log is complete through startedAt.
type probe struct {
	watch.Position
	startedAt time.Time
}

func readProbe(ctx context.Context, member Member) (probe, error) {
	startedAt := time.Now()
	position, err := member.Current(ctx)
	if err != nil {
		return probe{}, err
	}
	return probe{Position: position, startedAt: startedAt}, nil
}

// scheduleWake sets the timer to the next flush or the next probe, whichever comes first.
func (s *session) scheduleWake(now time.Time) {
	untilFlush := s.flushAt.Sub(now)
	flushWaitsForProbe := untilFlush <= 0 && s.pendingProbe != nil
	if flushWaitsForProbe {
		// The flush follows the confirmation of the probe. The timer flushes only if that takes too long.
		untilFlush = s.assignment.FlushInterval.Duration
	}

	s.wakeAt = now.Add(min(untilFlush, probeInterval))
	s.wakeForRequest(now)
}

// onTimer starts a probe, unless the previous probe is still pending. In that case it fails if the watch has stalled.
// Otherwise it stores what has arrived so far, once the flush interval has passed.
func (s *session) onTimer(ctx context.Context) error {
	now := time.Now()
	if s.pendingProbe == nil {
		return s.startProbe(ctx, now)
	}

	if now.Sub(s.lastProgressAt) > stallTimeout {
		return fmt.Errorf("the watch has been waiting for revision %d for %s", s.log.revision+1, stallTimeout)
	}
	if s.flushIntervalPassed(now) {
		if err := s.flushOrRetryLater(ctx); err != nil {
			// The capture may have been reset, so the session must not schedule anything.
			return err
		}
	}
	s.scheduleWake(time.Now())
	return nil
}

// startProbe reads etcd's current revision, and checks that the cluster still has the history of the log.
func (s *session) startProbe(ctx context.Context, now time.Time) error {
	started, err := readProbe(ctx, s.member)
	if err != nil {
		return err
	}

	s.pendingProbe = &started
	s.lastProgressAt = now
	s.scheduleWake(time.Now())
	return s.log.checkContinues(started.Position)
}

// confirmProbe ends the pending probe if its revision has arrived. It then marks the log as complete up to the time of
// the probe, flushes if a flush is due, and sets the timer.
func (s *session) confirmProbe(ctx context.Context) error {
	if s.pendingProbe == nil {
		return nil
	}
	caughtUp := !s.replaying && s.log.revision >= s.pendingProbe.Revision
	if !caughtUp {
		return nil
	}

	confirmed := *s.pendingProbe
	now := time.Now()
	s.log.markCompleteThrough(confirmed.startedAt)
	s.pendingProbe = nil
	s.behind = false

	steadyAfter := min(probeInterval, 2*s.assignment.FlushInterval.Duration)
	s.watchWasSteady = now.Sub(s.startedAt) >= steadyAfter

	requested := s.request.takeIfDue(s.state.Logs.Open.Head.Through, confirmed.startedAt)
	if err := s.flushIfDue(ctx, now, requested); err != nil {
		// The capture may have been reset, so the session must not schedule anything.
		return err
	}
	s.scheduleWake(time.Now())
	s.noteDelaySince(confirmed.startedAt)
	return nil
}

// flushIfDue flushes after a confirmed probe, if the schedule or a request asks for that, or if the capture has just
// taken over the log. Before the flush it checks whether etcd's users or roles have changed.
func (s *session) flushIfDue(ctx context.Context, now time.Time, requested bool) error {
	intervalPassed := s.flushIntervalPassed(now)
	if intervalPassed {
		s.flushAt = s.nextFlushTime(now)
	}

	scheduled := intervalPassed
	if s.isIdle() {
		scheduled = s.idleFlushIsDue(now, intervalPassed)
	}
	// A writer that takes over a log flushes as soon as it has caught up.
	justTookOver := s.log.headMovedAt.IsZero()
	due := scheduled || requested || justTookOver
	if !due {
		return nil
	}

	auth, err := s.member.Auth(ctx)
	if err != nil {
		return err
	}
	s.log.noteAuth(auth, time.Now())
	return s.flushOrRetryLater(ctx)
}

func (s *session) flushIntervalPassed(now time.Time) bool { return !now.Before(s.flushAt) }

// isIdle reports whether nothing has been recorded after the head in the state.
func (s *session) isIdle() bool {
	return s.log.builder.Empty() && s.log.flushed.Head.Stored == s.state.Logs.Open.Head.Stored
}

// idleFlushIsDue reports whether to move the head of an idle log. Each move writes to the API server, so the head
// normally moves only after idleInterval. It follows the flush interval in two cases: the first base is waiting for it,
// or a reported problem has to be cleared.
func (s *session) idleFlushIsDue(now time.Time, intervalPassed bool) bool {
	if now.Sub(s.log.headMovedAt) >= idleInterval {
		return true
	}

	logIsYoung := now.Sub(s.log.flushed.Head.Started) < youngLogAge
	problemIsReported := s.state.Logs.Problem != ""
	headIsAwaited := logIsYoung || problemIsReported
	return intervalPassed && headIsAwaited
}

// flushOrRetryLater flushes, and sets the time of the next flush. If the flush fails but the capture keeps its buffer,
// it reports the problem and returns nil, so that the watch stays open.
func (s *session) flushOrRetryLater(ctx context.Context) error {
	err := s.flush(ctx)
	if err == nil {
		s.flushAt = s.nextFlushTime(time.Now())
		return nil
	}
	if s.wasReset() {
		return err
	}

	logr.FromContextOrDiscard(ctx).Error(err, "cannot store the received changes")
	s.reportProblem(ctx, err)
	// The report resets the capture too, if another writer has moved the head meanwhile.
	if s.wasReset() {
		return err
	}

	retryDelay := min(s.assignment.FlushInterval.Duration, probeInterval)
	s.flushAt = time.Now().Add(retryDelay)
	return nil
}

// wasReset reports whether the capture has dropped its buffer during this session, which must then end.
func (s *session) wasReset() bool { return s.log == nil }

func (s *session) nextFlushTime(now time.Time) time.Time {
	return NextTick(s.state.Namespace+"/"+s.state.Application, s.assignment.FlushInterval.Duration, now)
}

// NextTick returns the first time after now in a series with the given interval. The series has a fixed offset for each
// name, which spreads the work for many etcds evenly, even after a restart.
func NextTick(name string, interval time.Duration, now time.Time) time.Time {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(name))
	offset := time.Duration(hash.Sum64()>>2) % interval //nolint:gosec // the shifted hash has 62 bits, so it fits

	sinceLastTick := (time.Duration(now.UnixNano()) + offset) % interval
	return now.Add(interval - sinceLastTick)
}
