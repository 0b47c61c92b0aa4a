package logwriter

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logwriter/capture"
)

const (
	// mergeInterval is how often the small segments of a log are merged. A log without new segments is not even listed.
	mergeInterval = time.Hour
	// mergeTimeout keeps a stalled store from holding up the other merges. The next merge continues the work.
	mergeTimeout = 2 * time.Minute
	// mergeAttempts limits the retries for a log that gets no further segment.
	mergeAttempts = 3
)

// merger merges the segments of one log at a time, beside the captures.
type merger struct {
	keys func(context.Context) (changelog.Keys, error)

	mu      sync.Mutex
	waiting map[changelog.Identity]merge
}

type merge struct {
	store    capture.Store
	head     changelog.Head
	due      time.Time
	failures int
}

func newMerger(keys func(context.Context) (changelog.Keys, error)) *merger {
	return &merger{keys: keys, waiting: map[changelog.Identity]merge{}}
}

// schedule notes that a log has a new segment.
func (m *merger) schedule(store capture.Store, head changelog.Head) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next, found := m.waiting[head.Identity]
	if !found {
		next.due = capture.NextTick(head.LogID, mergeInterval, time.Now())
	}
	m.waiting[head.Identity] = merge{store: store, head: head, due: next.due}
}

func (m *merger) run(ctx context.Context) {
	wait.UntilWithContext(ctx, func(ctx context.Context) { m.mergeDue(ctx, time.Now()) }, 10*time.Second)
}

func (m *merger) mergeDue(ctx context.Context, now time.Time) {
	for _, next := range m.takeDue(now) {
		err := m.merge(ctx, next)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			logr.FromContextOrDiscard(ctx).Error(err, "cannot merge segments",
				"namespace", next.head.Namespace, "etcd", next.head.Application, "log", next.head.LogID)
			m.retry(next, now)
		}
	}
}

func (m *merger) takeDue(now time.Time) (due []merge) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.waiting, func(_ changelog.Identity, next merge) bool {
		if next.due.After(now) {
			return false
		}
		due = append(due, next)
		return true
	})
	return due
}

func (m *merger) retry(failed merge, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	failed.due, failed.failures = now.Add(mergeInterval), failed.failures+1
	if _, newer := m.waiting[failed.head.Identity]; !newer && failed.failures < mergeAttempts {
		m.waiting[failed.head.Identity] = failed
	}
}

func (m *merger) merge(ctx context.Context, next merge) error {
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	keys, err := m.keys(ctx)
	if err != nil {
		return err
	}
	_, err = changelog.Merge(ctx, next.store.Directory, next.store.Signer, keys, next.head)
	return err
}
