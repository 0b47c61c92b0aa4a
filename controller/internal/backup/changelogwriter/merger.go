package changelogwriter

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogwriter/capture"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

const (
	// mergeInterval is how often the small segments of a log are merged. A log without new segments is not even listed.
	mergeInterval = time.Hour
	// mergeSlots is the number of merge steps that run for one endpoint at a time.
	mergeSlots = 4
	// mergeRequests is the number of requests that each step makes at once.
	mergeRequests = 8
	// stepTimeout keeps a slow log from holding a slot. The log's next step is smaller, and continues the merge.
	stepTimeout = 2 * time.Minute
	// firstMergeRetry is the delay after a failed step. It doubles with each failure in a row, up to mergeInterval.
	firstMergeRetry = time.Minute
	// mergeAttempts limits the attempts to merge a log that gets no further segment.
	mergeAttempts = 8
)

// merger merges the segments of all logs, in the background of the captures.
//
// A step merges one run of adjacent segments. An endpoint is the S3 server that stores a log.
//
// The logs of one endpoint take turns, with one step each. A long backlog therefore delays the other logs by one step
// at most. Each endpoint has its own slots, so an endpoint that stalls delays no other endpoint.
type merger struct {
	// ctx ends all merges. A merge can safely be interrupted at any time.
	ctx         context.Context
	trustedKeys func(context.Context) (changelog.Keys, error)
	steps       *changelog.Merger
	// nextDue returns when a log is next due to be merged. Tests replace it.
	nextDue func(logID string) time.Time

	// mu guards the maps, and the changing fields of each logMerge.
	mu              sync.Mutex
	logs            map[changelog.Identity]*logMerge
	slotsByEndpoint map[string]chan struct{}
}

// logMerge is the state of the merging of one log. Only one timer or goroutine at a time works on it.
type logMerge struct {
	store capture.Store
	head  changelog.Head
	// slots are the slots of the log's endpoint. The channel holds a value for each step in progress.
	slots chan struct{}

	progress changelog.Progress
	// hasNewSegments means that the head has moved past a new segment since the last step began.
	hasNewSegments bool
	// dueSince is when the log became due. It is zero once the log is merged.
	dueSince time.Time
	// failures counts the steps that have failed since a step last deleted a segment or finished the merge.
	failures int
}

func newMerger(
	ctx context.Context, memoryBytes int64, trustedKeys func(context.Context) (changelog.Keys, error),
) *merger {
	return &merger{
		ctx:             ctx,
		trustedKeys:     trustedKeys,
		steps:           changelog.NewMerger(memoryBytes, mergeRequests),
		nextDue:         nextMergeTick,
		logs:            map[changelog.Identity]*logMerge{},
		slotsByEndpoint: map[string]chan struct{}{},
	}
}

func nextMergeTick(logID string) time.Time { return capture.NextTick(logID, mergeInterval, time.Now()) }

// Schedule implements capture.Merger.
func (m *merger) Schedule(store capture.Store, log changelogstate.Log) {
	m.mu.Lock()
	defer m.mu.Unlock()

	merge := m.logs[log.Head.Identity]
	if merge == nil {
		merge = &logMerge{
			slots:    m.slotsFor(log.Destination.Endpoint),
			progress: changelog.Progress{From: log.MergeFrom, Blocked: log.MergeBlocked},
		}
		m.logs[log.Head.Identity] = merge
		m.runAt(m.nextDue(log.ID()), merge)
	}

	merge.store = store
	merge.head = log.Head
	merge.hasNewSegments = true
}

// slotsFor returns the slots of an endpoint. The merger's lock must be held.
func (m *merger) slotsFor(endpoint string) chan struct{} {
	if m.slotsByEndpoint[endpoint] == nil {
		m.slotsByEndpoint[endpoint] = make(chan struct{}, mergeSlots)
	}
	return m.slotsByEndpoint[endpoint]
}

// Position implements capture.Merger.
func (m *merger) Position(id changelog.Identity) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()

	if merge := m.logs[id]; merge != nil {
		return merge.progress.From
	}
	return 0
}

// Blocked implements capture.Merger.
func (m *merger) Blocked(id changelog.Identity) (blocked, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if merge := m.logs[id]; merge != nil {
		return merge.progress.Blocked, true
	}
	return false, false
}

func (m *merger) runAt(at time.Time, merge *logMerge) {
	time.AfterFunc(time.Until(at), func() { m.run(merge) })
}

// run takes steps until the log is merged or a step fails. It gives up its slot after each step. A channel serves its
// waiting senders in order, so the logs of an endpoint take turns.
func (m *merger) run(merge *logMerge) {
	if !m.markDueOrForget(merge) {
		return
	}

	for {
		select {
		case merge.slots <- struct{}{}:
		case <-m.ctx.Done():
			return
		}
		more := m.takeStep(merge)
		<-merge.slots

		if !more {
			return
		}
	}
}

// markDueOrForget reports whether a log needs a step, because it has new segments or a failed step to retry. It marks
// such a log as due, and forgets any other. A forgotten log does not lose its merge position, because the capture saves
// the position with the log's head.
func (m *merger) markDueOrForget(merge *logMerge) bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	isMerged := merge.dueSince.IsZero()
	needsRetry := !isMerged && merge.failures < mergeAttempts
	needsStep := merge.hasNewSegments || needsRetry
	if !needsStep {
		delete(m.logs, merge.head.Identity)
		return false
	}

	if isMerged {
		merge.dueSince = time.Now()
	}
	return true
}

// takeStep runs one step of a merge, and reports whether the next step can follow at once. If not, takeStep sets the
// timer for the next run, unless the writer is stopping.
func (m *merger) takeStep(merge *logMerge) (more bool) {
	m.mu.Lock()
	store := merge.store
	head := merge.head
	progress := merge.progress
	merge.hasNewSegments = false
	m.mu.Unlock()

	ctx, cancel := context.WithTimeout(m.ctx, stepTimeout)
	defer cancel()
	progress, err := m.mergeNextRun(ctx, store, head, progress)
	if m.ctx.Err() != nil {
		return false
	}
	if err != nil {
		logr.FromContextOrDiscard(ctx).Error(err, "cannot merge segments",
			"namespace", head.Namespace, "etcd", head.Application, "log", head.LogID, "skipped", progress.Skipped)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if deletedSegments := progress.Removed > merge.progress.Removed; deletedSegments {
		merge.failures = 0
	}
	merge.progress = progress

	// Skipped means that the step has passed over a run with a damaged or missing segment, which a retry cannot merge.
	mustRepeatStep := err != nil && !progress.Skipped
	if mustRepeatStep {
		retryDelay := backoff.Delay(firstMergeRetry, mergeInterval, merge.failures)
		m.runAt(time.Now().Add(retryDelay), merge)
		merge.failures++
		return false
	}
	if progress.More {
		return true
	}

	merge.dueSince = time.Time{}
	merge.failures = 0
	m.runAt(m.nextDue(head.LogID), merge)
	return false
}

// mergeNextRun reads the trusted keys, and merges the next run of segments. Like changelog.Merger.Step, it returns the
// progress for the next step even together with an error.
func (m *merger) mergeNextRun(
	ctx context.Context, store capture.Store, head changelog.Head, progress changelog.Progress,
) (changelog.Progress, error) {
	keys, err := m.trustedKeys(ctx)
	if err != nil {
		// If Skipped is set, it describes the previous step. This step has to be repeated.
		progress.Skipped = false
		return progress, err
	}
	return m.steps.Step(ctx, store.Directory, store.Signer, keys, head, progress)
}

// backlog returns the number of logs that are due and not merged yet, and the longest time that a log has been due.
func (m *merger) backlog() (dueLogs int, longestWait time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, merge := range m.logs {
		if merge.dueSince.IsZero() {
			continue
		}
		dueLogs++
		longestWait = max(longestWait, time.Since(merge.dueSince))
	}
	return dueLogs, longestWait
}

// register registers the metrics that show the backlog.
func (m *merger) register(registry prometheus.Registerer) error {
	gauge := func(name, help string, value func() float64) error {
		options := prometheus.GaugeOpts{Namespace: "cozy_etcd", Name: name, Help: help}
		return registry.Register(prometheus.NewGaugeFunc(options, value))
	}
	dueLogs := func() float64 {
		count, _ := m.backlog()
		return float64(count)
	}
	lagSeconds := func() float64 {
		_, longestWait := m.backlog()
		return longestWait.Seconds()
	}

	return errors.Join(
		gauge("change_log_merge_backlog",
			"Change logs that are due to be merged, and are waiting, in progress or failing.", dueLogs),
		gauge("change_log_merge_lag_seconds",
			"The longest time for which a change log has been due to be merged.", lagSeconds),
	)
}
