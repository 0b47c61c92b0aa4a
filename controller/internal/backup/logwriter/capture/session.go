package capture

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

const (
	// probeInterval is the longest time between two probes.
	probeInterval = 10 * time.Second
	// tolerance is the delay up to which the time of receipt counts as the time of a revision.
	tolerance = 500 * time.Millisecond
	// idleInterval moves the head of an idle log with the next probe, so at least once a minute.
	idleInterval = time.Minute - probeInterval
	// youth is the age up to which an idle log moves its head with each flush interval, because its first base waits for the head.
	youth = 2 * time.Minute
	// stallTimeout ends a watch that is behind and gets no further revision. etcd takes many seconds to fragment a large deletion.
	stallTimeout = 3 * time.Minute
	// maxOversized is the number of watches in a row that must end with too large a message before that is a gap; see watch.ErrTooLarge.
	maxOversized = 3
)

// probe is the result of a linearizable read that began at a time. Every later revision happened after that time, so the log is complete
// through it once the watch has delivered this revision.
type probe struct {
	watch.Position
	at time.Time
}

func readProbe(ctx context.Context, member Member) (probe, error) {
	at := time.Now()
	position, err := member.Current(ctx)
	return probe{position, at}, err
}

// session is one watch of one member. It does one thing at a time, so that the member waits while a segment is stored.
type session struct {
	*Capture
	member    Member
	clusterID uint64
	// replaying is set while the watch repeats the log's last revision, and replayed is the fingerprint of what it has sent of it.
	replaying bool
	replayed  logstate.Fingerprint
	// pending is the probe whose revision has not arrived yet.
	pending *probe
	// behind is set until a probe is confirmed promptly.
	behind bool

	began, advanced, wakeAt, flushAt time.Time
}

// message is what the watch has delivered, and the memory that is counted for it.
type message struct {
	watch.Batch
	err   error
	bytes int64
}

// follow returns why the watch has ended.
func (s *session) follow(ctx context.Context, first probe) error {
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()
	from, admitted := s.log.revision+1, func() {}
	// The last revision is repeated to compare it, and because old releases omit the deletions of the compacted revision instead of
	// refusing to start there (etcd issue 18089). Without a backlog, only its puts are certain to arrive.
	if s.replaying = first.Revision > s.log.revision || s.log.last.Puts != 0; s.replaying {
		var err error
		if admitted, err = s.Budget.admit(ctx); err != nil {
			return err
		}
		from--
	}
	messages := make(chan message)
	reader.Go(func() { s.read(ctx, from, admitted, messages) })

	now := time.Now()
	s.pending, s.behind = &first, true
	s.began, s.advanced, s.flushAt = now, now, s.nextFlush(now)
	s.schedule(now)
	timer := time.NewTimer(probeInterval)
	defer timer.Stop()
	for {
		err := s.confirm(ctx)
		if err != nil {
			return err
		}
		timer.Reset(time.Until(s.wakeAt))
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case m := <-messages:
			err = s.receive(ctx, m)
		case <-timer.C:
			err = s.wake(ctx)
		case through := <-s.FlushRequests:
			s.request.through = through
			s.wakeForRequest(time.Now())
		}
		if err != nil {
			return err
		}
	}
}

// read runs at most one message ahead of the session.
func (s *session) read(ctx context.Context, from int64, admitted func(), messages chan<- message) {
	defer admitted()
	for batch, err := range s.member.Watch(ctx, from) {
		m := message{Batch: batch, err: err}
		for _, e := range batch.Events {
			m.bytes += int64(len(e.GetKv().GetKey()) + len(e.GetKv().GetValue()) + 2*eventOverhead)
		}
		s.Budget.used.Add(m.bytes)
		admitted()
		select {
		case messages <- m:
		case <-ctx.Done():
			s.Budget.used.Add(-m.bytes)
			return
		}
	}
}

func (s *session) receive(ctx context.Context, m message) error {
	defer s.Budget.used.Add(-m.bytes)
	switch {
	case errors.Is(m.err, etcd.ErrCompacted):
		return &gap{logstate.CauseCompacted, fmt.Sprintf("etcd no longer has revision %d", s.log.revision)}
	case errors.Is(m.err, watch.ErrTooLarge):
		if s.log.oversized++; s.log.oversized < maxOversized {
			return m.err
		}
		return &gap{CauseRevisionTooLarge, m.err.Error()}
	case m.err != nil:
		return m.err
	case m.ClusterID != s.clusterID:
		return errors.New("the watch has reached another cluster")
	}
	for _, e := range m.Events {
		number := e.GetKv().GetModRevision()
		if s.replaying && number == s.log.revision {
			s.replayed = withEvent(s.replayed, e)
			continue
		}
		if err := s.checkReplay(); err != nil {
			return err
		}
		if number != s.log.partial.Number {
			if err := s.complete(ctx); err != nil {
				return err
			}
		}
		if err := s.log.add(ctx, e); err != nil {
			return err
		}
	}
	if m.Fragment {
		return nil
	}
	if err := s.checkReplay(); err != nil {
		return err
	}
	return s.complete(ctx)
}

// complete ends the partial revision, if there is one.
func (s *session) complete(ctx context.Context) error {
	if s.log.partial.Number == 0 {
		return nil
	}
	now := time.Now()
	// An overdue timer shows that the process was not running, or was waiting for memory.
	s.behind = s.behind || now.Sub(s.wakeAt) > tolerance || s.pending != nil && now.Sub(s.pending.at) > tolerance
	if err := s.log.complete(now, s.behind); err != nil {
		return err
	}
	s.advanced = now
	if !s.log.full() {
		return nil
	}
	defer s.noteDelay(now)
	return s.flush(ctx)
}

// noteDelay is called after the watch has not been read since a time.
func (s *session) noteDelay(since time.Time) {
	if now := time.Now(); now.Sub(since) > tolerance {
		s.behind = true
		if s.pending == nil {
			s.wakeAt = now
		}
	}
}

func (s *session) schedule(now time.Time) {
	until := s.flushAt.Sub(now)
	if until <= 0 && s.pending != nil {
		until = s.assignment.FlushInterval.Duration // the flush follows the probe, unless that takes this long
	}
	s.wakeAt = now.Add(min(until, probeInterval))
	s.wakeForRequest(now)
}

// wake starts a probe. While the previous one is still pending, it stores what has arrived.
func (s *session) wake(ctx context.Context) error {
	now := time.Now()
	if s.pending == nil {
		p, err := readProbe(ctx, s.member)
		if err != nil {
			return err
		}
		s.pending, s.advanced = &p, now
		s.schedule(time.Now())
		return s.log.checkContinues(p.Position)
	}
	if now.Sub(s.advanced) > stallTimeout {
		return fmt.Errorf("the watch has been waiting for revision %d for %s", s.log.revision+1, stallTimeout)
	}
	if !now.Before(s.flushAt) {
		if err := s.flushOrRetry(ctx); err != nil {
			return err // and the capture may have been reset
		}
	}
	s.schedule(time.Now())
	return nil
}

// confirm ends the pending probe if its revision has arrived, and then flushes if that is due.
func (s *session) confirm(ctx context.Context) error {
	if s.pending == nil || s.replaying || s.log.revision < s.pending.Revision {
		return nil
	}
	p, now := *s.pending, time.Now()
	s.log.confirm(p)
	s.pending, s.behind = nil, false
	s.steady = now.Sub(s.began) >= min(probeInterval, 2*s.assignment.FlushInterval.Duration)
	requested := s.request.take(s.state.Logs.Open.Head.Through, p.at)
	err := s.flushIfDue(ctx, now, requested)
	if err != nil {
		return err // and the capture may have been reset
	}
	s.schedule(time.Now())
	s.noteDelay(p.at)
	return nil
}

func (s *session) flushIfDue(ctx context.Context, now time.Time, requested bool) error {
	log, due := s.log, !now.Before(s.flushAt)
	if due {
		s.flushAt = s.nextFlush(now)
	}
	idle := log.builder.Empty() && log.stored.Head.Stored == s.state.Logs.Open.Head.Stored
	if idle {
		awaited := now.Sub(log.stored.Head.Started) < youth || s.state.Logs.Problem != ""
		due = due && awaited || now.Sub(log.moved) >= idleInterval
	}
	// A writer that takes over flushes as soon as it has caught up.
	if !due && !requested && !log.moved.IsZero() {
		return nil
	}
	auth, err := s.member.Auth(ctx)
	if err != nil {
		return err
	}
	log.noteAuth(auth, time.Now())
	return s.flushOrRetry(ctx)
}

// flushOrRetry keeps the watch open if the flush fails and the buffer can take more.
func (s *session) flushOrRetry(ctx context.Context) error {
	err := s.flush(ctx)
	if err == nil {
		s.flushAt = s.nextFlush(time.Now())
		return nil
	}
	if s.log != nil {
		logr.FromContextOrDiscard(ctx).Error(err, "cannot store the received changes")
		s.report(ctx, err)
	}
	if s.log == nil { // also if the report was rejected
		return err
	}
	s.flushAt = time.Now().Add(min(s.assignment.FlushInterval.Duration, probeInterval))
	return nil
}

func (s *session) nextFlush(now time.Time) time.Time {
	return NextTick(s.state.Namespace+"/"+s.state.Application, s.assignment.FlushInterval.Duration, now)
}

// NextTick returns the first time after now in a series with the given interval. The series has a fixed offset for each name, which
// spreads the work for many etcds evenly, also after a restart.
func NextTick(name string, interval time.Duration, now time.Time) time.Time {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	offset := time.Duration(h.Sum64()>>2) % interval //nolint:gosec // it has 62 bits
	return now.Add(interval - (time.Duration(now.UnixNano())+offset)%interval)
}
