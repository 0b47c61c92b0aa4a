// Package capture records the changes of one etcd in its change log. It reaches the state, the store and etcd only through interfaces.
//
//   - capture.go connects, retries, and starts and ends logs.
//   - session.go follows one watch, and decides when to flush.
//   - request.go limits the flushes that restores ask for.
//   - buffer.go turns events into whole revisions, and flush.go stores them and moves the head.
//   - history.go checks that a new watch continues the recorded history.
//   - budget.go bounds the memory of all captures of a process.
package capture

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

// Causes of a gap, in addition to those of package logstate.
const (
	// CauseRevisionMissing means that the watch skipped a revision.
	CauseRevisionMissing = "RevisionMissing"
	// CauseRevisionTooLarge means that one revision did not fit into the writer's memory.
	CauseRevisionTooLarge = "RevisionTooLarge"
	// CauseFilterChanged means that a log of an earlier release would have left out an application's key.
	CauseFilterChanged = "FilterChanged"
)

const (
	firstRetry = 250 * time.Millisecond
	lastRetry  = 20 * time.Second
	// reportAfter is the number of failed attempts in a row that is reported, so that a failover is not.
	reportAfter = 4
	// freeLogs is the number of logs that may end within an hour before the next one is delayed.
	freeLogs = 3
	// maxLogDelay is a multiple of Capture.LogDelay.
	maxLogDelay = 15
)

// Heads reads and writes the state of one etcd.
type Heads interface {
	// Load returns the current state, not a cached one.
	Load(ctx context.Context) (logstate.State, error)
	// SetLogs returns logstate.ErrMoved if the logs are no longer those of the given state.
	SetLogs(ctx context.Context, from logstate.State, logs logstate.Logs) (logstate.State, error)
}

// Access reads credentials again with each call, because they may have been renewed.
type Access interface {
	// Members returns a way to connect to each member of the assigned cluster.
	Members(ctx context.Context, to logstate.Assignment) ([]Dial, error)
	// Store opens the assigned destination.
	Store(ctx context.Context, to logstate.Assignment) (Store, error)
}

// Store is where segments are written, and the key that signs them.
type Store struct {
	Directory changelog.Directory
	Signer    *changelog.Signer
	// Uploads, if set, limits the uploads of all captures that share it. Each needs a connection and a copy of its buffer.
	Uploads chan struct{}
}

// Merger merges the segments of logs. Its methods must not block.
type Merger interface {
	// Schedule is called when the head has moved past a new segment.
	Schedule(Store, logstate.Log)
	// Position returns the MergeFrom to save with the next head, or 0.
	Position(changelog.Identity) int64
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

// Capture writes the change log of one etcd. Two captures of the same etcd may run at once: their segments agree, and the one whose head is
// rejected continues from the other's.
type Capture struct {
	Heads  Heads
	Access Access
	Budget *Budget
	// LogDelay is the least time between the starts of two logs, once logs end too often. It doubles with each further log.
	LogDelay time.Duration
	// Merger may be nil.
	Merger Merger
	// FlushRequests delivers times that the head should reach without waiting for the flush interval. It may be nil.
	FlushRequests <-chan time.Time

	state      logstate.State       // as last read or written
	assignment *logstate.Assignment // nil until the state is loaded, and again when the capture must start over from it
	log        *buffer              // nil without an open log
	store      Store
	member     int  // index of the member to try first
	steady     bool // whether the last watch worked for a while
	reported   time.Time
	request    flushRequest
}

// gap is an error after which the log cannot continue.
type gap struct{ cause, detail string }

func (g *gap) Error() string { return g.cause + ": " + g.detail }

var (
	errUnassigned = errors.New("the change log is switched off")
	errReassigned = errors.New("the assignment has changed")
	errBufferFull = errors.New("the buffer is full")
)

// Run captures until the context ends, and then stores what it has received.
func (c *Capture) Run(ctx context.Context) {
	c.Budget.captures.Add(1)
	defer c.Budget.captures.Add(-1)
	defer c.reset()
	for failures := 0; ctx.Err() == nil; failures++ {
		c.steady = false
		err := c.conclude(ctx, c.attempt(ctx))
		if err == nil || c.steady {
			failures = 0
		}
		if err != nil {
			logr.FromContextOrDiscard(ctx).Info("The capture was interrupted", "cause", err.Error())
		}
		if failures+1 >= reportAfter && ctx.Err() == nil {
			c.report(ctx, err)
		}
		backoff.Sleep(ctx, c.retryDelay(failures))
	}
}

func (c *Capture) retryDelay(failures int) time.Duration {
	delay := backoff.Delay(firstRetry, lastRetry, failures)
	if a := c.state.Assignment; a != nil {
		delay = min(delay, 2*a.FlushInterval.Duration)
	}
	return wait.Jitter(delay/2, 1)
}

// attempt follows one watch for as long as it can, and returns why it stopped.
func (c *Capture) attempt(ctx context.Context) error {
	if err := c.prepare(ctx); err != nil {
		return err
	}
	member, first, err := c.connect(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = member.Close() }()
	if c.log == nil {
		err = c.startLog(ctx, member, first)
	} else {
		err = c.log.checkContinues(first.Position)
	}
	if err != nil {
		return err
	}
	return (&session{Capture: c, member: member, clusterID: first.ClusterID}).follow(ctx, first)
}

// prepare does all that comes before connecting to etcd.
func (c *Capture) prepare(ctx context.Context) error {
	if c.assignment == nil {
		if err := c.load(ctx); err != nil {
			return err
		}
	}
	if c.store.Directory == nil {
		var err error
		if c.store, err = c.Access.Store(ctx, *c.assignment); err != nil {
			return err
		}
	}
	if c.log != nil && c.log.full() {
		return errBufferFull // and etcd is left alone until the store has taken it
	}
	if at := nextStart(c.state.Logs.Ended, c.assignment.ClusterUID, c.LogDelay, time.Now()); c.log == nil && time.Now().Before(at) {
		return fmt.Errorf("the log has ended more than %d times within an hour, last with %s; the next one starts at %s",
			freeLogs, newest(c.state.Logs.Ended).Cause, at.UTC().Format(time.RFC3339))
	}
	return nil
}

// load reads the state, and ends a log that no longer matches its assignment.
func (c *Capture) load(ctx context.Context) error {
	state, err := c.Heads.Load(ctx)
	if err != nil {
		return err
	}
	c.state = state
	if cause := state.Outdated(); cause != "" && state.Logs.Open != nil {
		if err := c.endLog(ctx, &gap{cause, errReassigned.Error()}); err != nil {
			return err
		}
	}
	if c.state.Assignment == nil {
		return errUnassigned
	}
	c.assignment = new(*c.state.Assignment)
	if open := c.state.Logs.Open; open != nil {
		c.log = newBuffer(*open, c.Budget)
	}
	return nil
}

// reset forgets all that is not in the state, so that the next attempt continues from the head.
func (c *Capture) reset() {
	if c.log != nil {
		c.log.share.resize(0)
	}
	c.assignment, c.log, c.store = nil, nil, Store{}
}

// connect returns the first member that answers a linearizable read.
func (c *Capture) connect(ctx context.Context) (Member, probe, error) {
	dials, err := c.Access.Members(ctx, *c.assignment)
	if err != nil {
		return nil, probe{}, err
	}
	err = errors.New("the cluster has no members")
	for range dials {
		var member Member
		// The next attempt begins with the next member, in case this one answers reads but cannot keep a watch.
		c.member++
		if member, err = dials[(c.member-1)%len(dials)](ctx); err != nil {
			continue
		}
		var first probe
		if first, err = readProbe(ctx, member); err == nil {
			return member, first, nil
		}
		_ = member.Close()
	}
	return nil, probe{}, fmt.Errorf("no member of etcd can be watched: %w", err)
}

// conclude stores what an attempt has left in the buffer, and ends the log after a gap. It returns nil if nothing is wrong any more.
func (c *Capture) conclude(ctx context.Context, cause error) error {
	if c.log != nil {
		c.log.dropPartial()
		if err := c.flush(ctx); err != nil {
			return err
		}
	}
	if g, ok := errors.AsType[*gap](cause); ok && c.log != nil {
		return c.endLog(ctx, g)
	}
	if ctx.Err() == nil && !errors.Is(cause, errBufferFull) {
		return cause
	}
	return nil
}

func (c *Capture) startLog(ctx context.Context, member Member, first probe) error {
	auth, err := member.Auth(ctx)
	if err != nil {
		return err
	}
	identity := changelog.Identity{
		Namespace: c.state.Namespace, Application: c.state.Application, Lineage: c.assignment.Lineage,
		ClusterID: clusterID(first.Position), LogID: changelog.NewLogID(),
	}
	open := logstate.Log{
		Head: changelog.NewHead(identity, first.Revision, first.at), ClusterUID: c.assignment.ClusterUID,
		Destination: c.assignment.Destination, Auth: auth, Filter: changelog.FilterByValue,
		Last: readFingerprint(ctx, member, first.Revision),
	}
	c.log = newBuffer(open, c.Budget)
	if err := c.moveHead(ctx); err != nil {
		c.reset()
		return err
	}
	logr.FromContextOrDiscard(ctx).Info("Started a change log", "log", identity.LogID, "revision", first.Revision)
	return nil
}

// endLog ends the open log at its head.
func (c *Capture) endLog(ctx context.Context, g *gap) error {
	head := c.state.Logs.Open.Head
	logs := c.state.End(g.cause)
	logs.Problem = ""
	if err := c.setLogs(ctx, logs); err != nil {
		return err
	}
	c.reset()
	logr.FromContextOrDiscard(ctx).Info("Ended a change log", "log", head.LogID, "revision", head.Revision, "cause", g.Error())
	return nil
}

// nextStart returns when the next log may start. Each log costs a snapshot, so an etcd that keeps causing gaps gets only a few an hour.
// The logs of previous EtcdClusters do not count, because a restore is deliberate.
func nextStart(ended []logstate.Log, clusterUID string, delay time.Duration, now time.Time) time.Time {
	recent := 0
	for i := range ended {
		if ended[i].ClusterUID == clusterUID && now.Sub(ended[i].Head.Started) < time.Hour {
			recent++
		}
	}
	if recent <= freeLogs {
		return time.Time{}
	}
	return newest(ended).Head.Started.Add(backoff.Delay(delay, maxLogDelay*delay, recent-freeLogs-1))
}

// newest needs at least one log.
func newest(logs []logstate.Log) logstate.Log {
	return slices.MaxFunc(logs, func(a, b logstate.Log) int { return a.Head.Started.Compare(b.Head.Started) })
}

// clusterID formats the ID as etcd does.
func clusterID(p watch.Position) string { return strconv.FormatUint(p.ClusterID, 16) }
