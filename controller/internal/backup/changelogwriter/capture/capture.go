// Package capture records the changes of one etcd in its change log. It reaches the state, the store and etcd only
// through interfaces.
//
// The package uses these terms, in addition to those of package changelog:
//   - The state is what the controller and the writer share about one etcd (see package changelogstate). It holds the
//     assignment, which says what to record and where, and the heads of the logs.
//   - A flush stores the received revisions as a segment, and then moves the head in the state.
//   - A probe reads etcd's current revision. Once the watch has delivered that revision, the log is known to be
//     complete up to the time of the probe.
//   - A gap is a break after which a log cannot continue. The capture ends that log, and starts another.
//
// Each file has one job:
//   - capture.go connects to etcd, and retries.
//   - logs.go starts and ends logs.
//   - session.go follows one watch, and schedule.go decides when to probe and when to flush.
//   - request.go limits the flushes that restores ask for.
//   - buffer.go turns events into whole revisions, and flush.go stores them and moves the head.
//   - history.go checks that a new watch continues the recorded history.
//   - budget.go limits the memory of all captures of a process.
package capture

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// Causes of a gap, in addition to those of package changelogstate.
const (
	// CauseRevisionMissing means that the watch skipped a revision.
	CauseRevisionMissing = "RevisionMissing"
	// CauseRevisionTooLarge means that one revision did not fit into the writer's memory.
	CauseRevisionTooLarge = "RevisionTooLarge"
	// CauseCatchUpFailed means that a member stopped answering while it was to send a large backlog.
	CauseCatchUpFailed = "CatchUpFailed"
	// CauseFilterChanged means that a log with filter 0 would have left out an application's key.
	CauseFilterChanged = "FilterChanged"
)

const (
	firstRetryDelay = 250 * time.Millisecond
	maxRetryDelay   = 20 * time.Second
	// After failuresBeforeReport failed attempts in a row, the capture reports the problem in the state. The number is
	// high enough that an ordinary failover is not reported.
	failuresBeforeReport = 4
)

// Heads reads and writes the state of one etcd.
type Heads interface {
	// Load returns the current state. It must not read from a cache.
	Load(ctx context.Context) (changelogstate.State, error)
	// SetLogs replaces the logs in the state. It returns changelogstate.ErrMoved if the stored logs are no longer those of
	// the given state.
	SetLogs(ctx context.Context, from changelogstate.State, logs changelogstate.Logs) (changelogstate.State, error)
}

// Access gives a capture access to etcd and to the store. It reads the credentials again with each call, because they
// may have been renewed.
type Access interface {
	// Members returns a way to connect to each member of the assigned cluster.
	Members(ctx context.Context, to changelogstate.Assignment) ([]Dial, error)
	// Store opens the assigned destination.
	Store(ctx context.Context, to changelogstate.Assignment) (Store, error)
}

// Store is where segments are written, and the key that signs them.
type Store struct {
	Directory changelog.Directory
	Signer    *changelog.Signer
	// Uploads, if set, is shared between captures. Its capacity limits how many of them upload at once. Each upload
	// needs a connection and a copy of its buffer.
	Uploads chan struct{}
	// Expires, if set, is when the Store has to be opened again, because its identity may have been rotated.
	Expires time.Time
}

// Merger merges the segments of logs. Its methods must not block.
type Merger interface {
	// Schedule is called when the head has moved past a new segment.
	Schedule(Store, changelogstate.Log)
	// Position returns the MergeFrom to save with the next head, or 0.
	Position(changelog.Identity) int64
	// Blocked returns the MergeBlocked to save with the next head. If it is not known, the saved value stays.
	Blocked(changelog.Identity) (blocked, known bool)
}

// Dial connects to one member.
type Dial func(ctx context.Context) (Member, error)

// Member is the part of watch.Member that a capture uses.
type Member interface {
	Current(ctx context.Context) (watch.Position, error)
	Auth(ctx context.Context) (string, error)
	Watch(ctx context.Context, from int64) iter.Seq2[watch.Batch, error]
	Close() error
}

// Capture writes the change log of one etcd.
//
// Two captures of the same etcd may run at once, for example during an upgrade. Their segments agree. If both try to
// write the head, one of them loses. The loser continues from the head that the winner has written.
type Capture struct {
	Heads  Heads
	Access Access
	Budget *Budget
	// LogDelay slows down an etcd whose logs end too often. It is then the least time between the starts of two logs,
	// and doubles with each further log.
	LogDelay time.Duration
	// Merger may be nil.
	Merger Merger
	// FlushRequests delivers times that the head should reach without waiting for the flush interval. It may be nil.
	FlushRequests <-chan time.Time

	// state is the state as it was last read or written.
	state changelogstate.State
	// assignment is nil until the state is loaded. It is nil again when the capture must start over from the state.
	assignment *changelogstate.Assignment
	// log is nil if no log is open.
	log *buffer
	// store is zero until the destination has been opened.
	store Store
	// dialCount counts the connections that were attempted. It selects the next member to try.
	dialCount int
	// watchWasSteady means that the last watch has worked for a while before it ended.
	watchWasSteady bool
	// problemReportedAt is when the capture has last written a problem into the state.
	problemReportedAt time.Time
	request           flushRequest
}

// gapError is an error after which the log cannot continue. The cause is stored with the ended log.
type gapError struct {
	cause, detail string
	// revisionFell is stored as Log.RevisionFell.
	revisionFell bool
}

func (g *gapError) Error() string { return g.cause + ": " + g.detail }

var (
	errUnassigned = errors.New("the change log is switched off")
	errReassigned = errors.New("the assignment has changed")
	errBufferFull = errors.New("the buffer is full")
)

// Run captures until the context ends, and then stores what it has received. It retries with backoff, and reports a
// problem in the state if several attempts in a row fail.
func (c *Capture) Run(ctx context.Context) {
	c.Budget.captures.Add(1)
	defer c.Budget.captures.Add(-1)
	defer c.reset()

	for earlierFailures := 0; ctx.Err() == nil; earlierFailures++ {
		c.watchWasSteady = false
		stopCause := c.connectAndWatch(ctx)
		err := c.finishAttempt(ctx, stopCause)

		if err != nil {
			logr.FromContextOrDiscard(ctx).Info("The capture was interrupted", "cause", err.Error())
		}
		madeProgress := err == nil || c.watchWasSteady
		if madeProgress {
			earlierFailures = 0
		}

		// A nil error has just reset the count, so err is not nil if the capture keeps failing.
		keepsFailing := earlierFailures+1 >= failuresBeforeReport
		if keepsFailing && ctx.Err() == nil {
			c.reportProblem(ctx, err)
		}
		backoff.Sleep(ctx, c.retryDelay(earlierFailures))
	}
}

// retryDelay returns how long to wait before the next attempt. The delay grows with the failures, but never exceeds two
// flush intervals. It is randomly shortened by up to half, so that the captures do not retry all at once.
func (c *Capture) retryDelay(failures int) time.Duration {
	delay := backoff.Delay(firstRetryDelay, maxRetryDelay, failures)
	if assignment := c.state.Assignment; assignment != nil {
		delay = min(delay, 2*assignment.FlushInterval.Duration)
	}
	const upToDouble = 1.0
	return wait.Jitter(delay/2, upToDouble)
}

// connectAndWatch makes one attempt. It connects to a member, and starts a new log or checks that the open log can
// continue. It then follows one watch for as long as it can, and returns why it has stopped.
func (c *Capture) connectAndWatch(ctx context.Context) error {
	if err := c.prepareAttempt(ctx); err != nil {
		return err
	}
	watchSession, firstProbe, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = watchSession.member.Close() }()

	if c.log == nil {
		err = c.startLog(ctx, watchSession.member, firstProbe)
	} else {
		err = c.log.checkContinues(firstProbe.Position)
	}
	if err != nil {
		return err
	}
	return watchSession.follow(ctx, firstProbe)
}

// prepareAttempt loads the state and opens the store if that is needed, and checks that a watch may start now.
func (c *Capture) prepareAttempt(ctx context.Context) error {
	if c.assignment == nil {
		if err := c.loadState(ctx); err != nil {
			return err
		}
	}
	if storeIsOpen := c.store.Directory != nil; !storeIsOpen {
		store, err := c.Access.Store(ctx, *c.assignment)
		if err != nil {
			return err
		}
		c.store = store
	}

	if c.log == nil {
		return c.checkLogMayStart()
	}
	if c.log.full() {
		// The capture does not connect to etcd until the store has taken the buffer.
		return errBufferFull
	}
	return nil
}

// loadState reads the state. If the open log still matches the assignment, it creates a buffer to continue the log. If
// not, it ends the log. It returns errUnassigned if there is nothing to record.
func (c *Capture) loadState(ctx context.Context) error {
	state, err := c.Heads.Load(ctx)
	if err != nil {
		return err
	}
	c.state = state

	cause := state.Outdated()
	logIsOutdated := cause != "" && state.Logs.Open != nil
	if logIsOutdated {
		if err := c.endLog(ctx, &gapError{cause: cause, detail: errReassigned.Error()}); err != nil {
			return err
		}
	}

	if c.state.Assignment == nil {
		return errUnassigned
	}
	assignment := *c.state.Assignment
	c.assignment = &assignment
	if open := c.state.Logs.Open; open != nil {
		continued := *open
		continued.Destination = assignment.Destination // The Secret may have another name by now.
		c.log = newBuffer(continued, c.Budget)
	}
	return nil
}

// reset drops the buffer, the assignment and the store. The next attempt loads the state again, and continues from the
// head that it finds there.
func (c *Capture) reset() {
	if c.log != nil {
		c.log.share.resize(0)
	}
	c.assignment = nil
	c.log = nil
	c.store = Store{}
}

// connect returns a session with the first member that answers a linearizable read, and the result of that read.
func (c *Capture) connect(ctx context.Context) (*session, probe, error) {
	dials, err := c.Access.Members(ctx, *c.assignment)
	if err != nil {
		return nil, probe{}, err
	}

	lastErr := errors.New("the cluster has no members")
	for range dials {
		// Even after a success, the next attempt begins with the next member. This member may answer reads, and still
		// be unable to keep a watch open.
		dial := dials[c.dialCount%len(dials)]
		c.dialCount++

		member, firstProbe, err := dialAndProbe(ctx, dial)
		if err != nil {
			lastErr = err
			continue
		}
		return &session{Capture: c, member: member, dial: dial, clusterID: firstProbe.ClusterID}, firstProbe, nil
	}
	return nil, probe{}, fmt.Errorf("no member of etcd can be watched: %w", lastErr)
}

func dialAndProbe(ctx context.Context, dial Dial) (Member, probe, error) {
	member, err := dial(ctx)
	if err != nil {
		return nil, probe{}, err
	}
	firstProbe, err := readProbe(ctx, member)
	if err != nil {
		_ = member.Close()
		return nil, probe{}, err
	}
	return member, firstProbe, nil
}

// finishAttempt stores what an attempt has left in the buffer, and ends the log if the attempt has stopped at a gap.
// It returns the problem that remains, or nil if nothing is wrong any more.
func (c *Capture) finishAttempt(ctx context.Context, stopCause error) error {
	if c.log != nil {
		c.log.dropPartial()
		if err := c.flush(ctx); err != nil {
			return err
		}
	}

	gap, isGap := errors.AsType[*gapError](stopCause)
	if isGap && c.log != nil {
		return c.endLog(ctx, gap)
	}

	captureIsStopping := ctx.Err() != nil
	resolvedByFlush := errors.Is(stopCause, errBufferFull)
	if captureIsStopping || resolvedByFlush {
		return nil //nolint:nilerr // stopping is no problem to report
	}
	return stopCause
}
