package capture

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

const (
	// A revision that arrives within delayTolerance counts as having happened when it was received.
	delayTolerance = 500 * time.Millisecond
	// The log ends with a gap once maxOversizedWatches watches in a row have failed on too large a message. A retry can
	// succeed, because the message may only have been the start of a backlog: see watch.ErrTooLarge.
	maxOversizedWatches = 3
	// largeBacklog is the number of revisions from which a backlog can take 100 MiB and more of a member's memory.
	largeBacklog = 100
)

// session is one watch of one member. It does one thing at a time, so that the member waits while a segment is stored.
type session struct {
	*Capture
	member Member
	// dial opens another connection to the member.
	dial      Dial
	clusterID uint64

	// replaying is set while the watch repeats the log's last revision, to show that etcd still has the same history.
	// The field replayed has the checksums of the events that have been repeated so far.
	replaying bool
	replayed  changelogstate.Fingerprint

	// pendingProbe is the probe whose revision has not arrived yet, or nil. A probe is a read of etcd's current
	// revision. It is confirmed when the watch has delivered that revision.
	pendingProbe *probe
	// behind means that revisions may arrive long after they happened. It stays set until a probe is confirmed
	// promptly.
	behind bool

	startedAt time.Time
	// lastProgressAt is when the last revision arrived, or when the last probe began.
	lastProgressAt time.Time
	// wakeAt is when onTimer runs next.
	wakeAt time.Time
	// flushAt is when the next regular flush is due.
	flushAt time.Time
}

// watchMessage is a batch of events from the watch, or the error with which the watch has ended.
type watchMessage struct {
	watch.Batch
	err error
	// countedBytes is the memory that the message occupies in the Budget.
	countedBytes int64
}

// follow records what the watch delivers, and returns why the watch has ended.
func (s *session) follow(ctx context.Context, firstProbe probe) error {
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer cancel()

	watchFrom := s.log.revision + 1
	endBacklogTurn := func() {}
	s.replaying = s.shouldReplay(firstProbe.Revision)
	if s.replaying {
		watchFrom = s.log.revision
		// Only a replay starts with past revisions, whose first message can be large.
		endTurn, err := s.Budget.waitForBacklogTurn(ctx)
		if err != nil {
			return err
		}
		endBacklogTurn = endTurn
	}
	messages := make(chan watchMessage)
	reader.Go(func() { s.readWatch(ctx, watchFrom, endBacklogTurn, messages) })

	now := time.Now()
	s.pendingProbe = &firstProbe
	s.behind = true
	s.startedAt = now
	s.lastProgressAt = now
	s.flushAt = s.nextFlushTime(now)
	s.scheduleWake(now)

	return s.handleEvents(ctx, messages)
}

// handleEvents handles the watch's messages, the timer and the flush requests, one at a time, until there is an error.
func (s *session) handleEvents(ctx context.Context, messages <-chan watchMessage) error {
	timer := time.NewTimer(probeInterval)
	defer timer.Stop()

	for {
		if err := s.confirmProbe(ctx); err != nil {
			return err
		}

		timer.Reset(time.Until(s.wakeAt))
		select {
		case <-ctx.Done():
			return ctx.Err()
		case message := <-messages:
			if err := s.onMessage(ctx, message); err != nil {
				return err
			}
		case <-timer.C:
			if err := s.onTimer(ctx); err != nil {
				return err
			}
		case through := <-s.FlushRequests:
			s.request.through = through
			s.wakeForRequest(time.Now())
		}
	}
}

// readWatch runs in its own goroutine, and passes the watch's messages to the session. It reads at most one message
// ahead of the session. It counts each message in the Budget, and onMessage releases that memory.
func (s *session) readWatch(ctx context.Context, from int64, endBacklogTurn func(), messages chan<- watchMessage) {
	defer endBacklogTurn()

	for batch, err := range s.member.Watch(ctx, from) {
		message := watchMessage{Batch: batch, err: err, countedBytes: estimateBytes(batch)}
		s.Budget.used.Add(message.countedBytes)
		endBacklogTurn()

		select {
		case messages <- message:
		case <-ctx.Done():
			s.Budget.used.Add(-message.countedBytes)
			return
		}
	}
}

// estimateBytes returns about how much memory a batch of events takes.
func estimateBytes(batch watch.Batch) int64 {
	var size int64
	for _, event := range batch.Events {
		kv := event.GetKv()
		size += int64(len(kv.GetKey()) + len(kv.GetValue()) + 2*eventOverhead)
	}
	return size
}

// onMessage adds the events of a message to the buffer.
func (s *session) onMessage(ctx context.Context, message watchMessage) error {
	defer s.Budget.used.Add(-message.countedBytes)

	if message.err != nil {
		return s.onWatchError(ctx, message.err)
	}
	if message.ClusterID != s.clusterID {
		return errors.New("the watch has reached another cluster")
	}

	for _, event := range message.Events {
		if err := s.onEvent(ctx, event); err != nil {
			return err
		}
	}
	if message.Fragment {
		// The revision of the last event may continue in the next message.
		return nil
	}

	if err := s.finishReplay(); err != nil {
		return err
	}
	return s.completeRevision(ctx)
}

// onWatchError returns a gapError, which ends the log, if a new watch would fail in the same way. Otherwise it returns
// the given error, and the capture retries.
func (s *session) onWatchError(ctx context.Context, err error) error {
	if errors.Is(err, etcd.ErrCompacted) {
		return &gapError{
			cause:  changelogstate.CauseCompacted,
			detail: fmt.Sprintf("etcd no longer has revision %d", s.log.revision),
		}
	}
	if errors.Is(err, watch.ErrTooLarge) {
		s.log.oversizedWatches++
		if s.log.oversizedWatches >= maxOversizedWatches {
			return &gapError{cause: CauseRevisionTooLarge, detail: err.Error()}
		}
	} else if s.memberFailedUnderBacklog(ctx) {
		return &gapError{cause: CauseCatchUpFailed, detail: err.Error()}
	}
	return err
}

// memberFailedUnderBacklog reports whether the member has stopped answering while the watch was far behind. A member
// loads the whole backlog into memory at once, so that may have killed it. The same watch would then kill the next
// member too, and cost the quorum.
func (s *session) memberFailedUnderBacklog(ctx context.Context) bool {
	farBehind := s.pendingProbe != nil && s.pendingProbe.Revision-s.log.revision > largeBacklog
	if !farBehind {
		return false
	}
	// The watch's connection may have broken although the member lives.
	member, _, err := dialAndProbe(ctx, s.dial)
	if err != nil {
		return ctx.Err() == nil
	}
	_ = member.Close()
	return false
}

// onEvent adds an event to the replay or to the buffer. The first event of a revision completes the previous revision.
func (s *session) onEvent(ctx context.Context, event *mvccpb.Event) error {
	revision := event.GetKv().GetModRevision()
	if s.replaying && revision == s.log.revision {
		s.replayed = addToFingerprint(s.replayed, event)
		return nil
	}
	if err := s.finishReplay(); err != nil {
		return err
	}

	if revision != s.log.partial.Number {
		if err := s.completeRevision(ctx); err != nil {
			return err
		}
	}
	return s.log.addEvent(ctx, event)
}

// completeRevision ends the partial revision, if there is such a revision, and flushes if that fills the buffer. If
// the session is behind, the revision is recorded as late.
func (s *session) completeRevision(ctx context.Context) error {
	if betweenRevisions := s.log.partial.Number == 0; betweenRevisions {
		return nil
	}

	now := time.Now()
	// An overdue timer shows that the process was not running, or was waiting for memory.
	timerOverdue := now.Sub(s.wakeAt) > delayTolerance
	probeOverdue := s.pendingProbe != nil && now.Sub(s.pendingProbe.startedAt) > delayTolerance
	if timerOverdue || probeOverdue {
		s.behind = true
	}
	if err := s.log.completePartial(now, s.behind); err != nil {
		return err
	}
	s.lastProgressAt = now

	if !s.log.full() {
		return nil
	}
	err := s.flush(ctx)
	s.noteDelaySince(now)
	return err
}

// noteDelaySince is called after work during which the session did not read the watch. The work began at since. If it
// took longer than delayTolerance, revisions may have piled up. The session then counts as behind, and probes at once
// to find out when it has caught up.
func (s *session) noteDelaySince(since time.Time) {
	now := time.Now()
	if now.Sub(since) <= delayTolerance {
		return
	}
	s.behind = true
	if s.pendingProbe == nil {
		s.wakeAt = now
	}
}
