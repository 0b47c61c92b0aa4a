package logwriter

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logwriter/capture"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

const (
	// mergeInterval is how often the small segments of a log are merged. A log without new segments is not even listed.
	mergeInterval = time.Hour
	// mergeSlots is the number of steps that run for one endpoint at a time, and mergeRequests that of the requests of each.
	mergeSlots    = 4
	mergeRequests = 8
	// stepTimeout keeps a slow log from holding a slot. Its next step is smaller, and continues the work.
	stepTimeout = 2 * time.Minute
	// firstMergeRetry doubles with each failure in a row, up to mergeInterval.
	firstMergeRetry = time.Minute
	// mergeAttempts limits the retries for a log that gets no further segment.
	mergeAttempts = 8
)

// merger merges the segments of all logs, beside the captures. The logs of an endpoint take one step each in turn, so a long backlog
// delays the others by a step at most, and an endpoint that stalls delays no other.
type merger struct {
	ctx   context.Context // ends all merges, which can be interrupted at any time
	keys  func(context.Context) (changelog.Keys, error)
	steps *changelog.Merger
	// next returns when a log is due.
	next func(logID string) time.Time

	mu    sync.Mutex
	logs  map[changelog.Identity]*merge
	slots map[string]chan struct{} // by endpoint
}

// merge is the state of one log. One timer or goroutine at a time works on it.
type merge struct {
	store capture.Store
	head  changelog.Head
	slots chan struct{}

	progress changelog.Progress
	// fresh means that the head has moved since the last step began.
	fresh bool
	// due is when the log became due. It is zero once the log is merged.
	due      time.Time
	failures int
}

func newMerger(ctx context.Context, memoryBytes int64, keys func(context.Context) (changelog.Keys, error)) *merger {
	return &merger{
		ctx: ctx, keys: keys, steps: changelog.NewMerger(memoryBytes, mergeRequests),
		next: func(logID string) time.Time { return capture.NextTick(logID, mergeInterval, time.Now()) },
		logs: map[changelog.Identity]*merge{}, slots: map[string]chan struct{}{},
	}
}

// Schedule implements capture.Merger.
func (m *merger) Schedule(store capture.Store, log logstate.Log) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l, endpoint := m.logs[log.Head.Identity], log.Destination.Endpoint
	if l == nil {
		if m.slots[endpoint] == nil {
			m.slots[endpoint] = make(chan struct{}, mergeSlots)
		}
		l = &merge{slots: m.slots[endpoint], progress: changelog.Progress{From: log.MergeFrom}}
		m.logs[log.Head.Identity] = l
		m.runAt(m.next(log.ID()), l)
	}
	l.store, l.head, l.fresh = store, log.Head, true
}

// Position implements capture.Merger.
func (m *merger) Position(id changelog.Identity) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.logs[id]; l != nil {
		return l.progress.From
	}
	return 0
}

func (m *merger) runAt(at time.Time, l *merge) {
	time.AfterFunc(time.Until(at), func() {
		for more := m.begin(l); more; {
			select {
			case l.slots <- struct{}{}: // waiting senders are served in order
			case <-m.ctx.Done():
				return
			}
			more = m.step(l)
			<-l.slots
		}
	})
}

// begin reports whether a log has work. It forgets one that has had no segment for an interval: the capture has saved its position.
func (m *merger) begin(l *merge) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !l.fresh && (l.due.IsZero() || l.failures >= mergeAttempts) {
		delete(m.logs, l.head.Identity)
		return false
	}
	if l.due.IsZero() {
		l.due = time.Now()
	}
	return true
}

// step reports whether the next step can follow at once. Otherwise it sets the timer.
func (m *merger) step(l *merge) (more bool) {
	m.mu.Lock()
	store, head, progress := l.store, l.head, l.progress
	l.fresh, progress.Skipped = false, false
	m.mu.Unlock()

	ctx, cancel := context.WithTimeout(m.ctx, stepTimeout)
	defer cancel()
	keys, err := m.keys(ctx)
	if err == nil {
		progress, err = m.steps.Step(ctx, store.Directory, store.Signer, keys, head, progress)
	}
	if m.ctx.Err() != nil {
		return false
	}
	if err != nil {
		logr.FromContextOrDiscard(ctx).Error(err, "cannot merge segments",
			"namespace", head.Namespace, "etcd", head.Application, "log", head.LogID, "skipped", progress.Skipped)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if progress.Removed > l.progress.Removed {
		l.failures = 0
	}
	switch l.progress = progress; {
	case err != nil && !progress.Skipped:
		m.runAt(time.Now().Add(backoff.Delay(firstMergeRetry, mergeInterval, l.failures)), l)
		l.failures++
	case progress.More:
		return true
	default:
		l.due, l.failures = time.Time{}, 0
		m.runAt(m.next(head.LogID), l)
	}
	return false
}

// backlog returns the number of logs that are due and not merged yet, and the longest time for which one has been due.
func (m *merger) backlog() (logs int, longest time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.logs {
		if !l.due.IsZero() {
			logs, longest = logs+1, max(longest, time.Since(l.due))
		}
	}
	return logs, longest
}

func (m *merger) register(r prometheus.Registerer) error {
	gauge := func(name, help string, value func(logs int, longest time.Duration) float64) error {
		return r.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "cozy_etcd", Name: name, Help: help},
			func() float64 { return value(m.backlog()) }))
	}
	return errors.Join(
		gauge("change_log_merge_backlog", "Change logs that are due to be merged, and are waiting, in progress or failing.",
			func(logs int, _ time.Duration) float64 { return float64(logs) }),
		gauge("change_log_merge_lag_seconds", "The longest time for which a change log has been due to be merged.",
			func(_ int, longest time.Duration) float64 { return longest.Seconds() }),
	)
}
