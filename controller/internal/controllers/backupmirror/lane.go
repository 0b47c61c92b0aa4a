package backupmirror

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/backoff"
)

const (
	// maxHeld is how many verified downloads may wait for one mirror. Further Backups are downloaded again later.
	maxHeld = 8
	// probeInterval applies while the store answers.
	probeInterval = 5 * time.Minute
	// A retry follows after minRetry, and twice as long after each failure. A probe is one request, and a copy needs a download.
	minRetry       = 2 * time.Second
	maxProbeRetry  = refresh
	maxCopyRetry   = 5 * time.Minute
	maxBackupRetry = 30 * time.Minute
	// limitRecheck is how often the daily limit of a namespace that has reached it is counted again.
	limitRecheck = 10 * time.Minute
)

// lanes holds one lane for each BackupMirror.
type lanes struct {
	mu     sync.Mutex
	byName map[string]*lane
}

// lane is what the controller remembers about the copies to one mirror. Losing it only causes earlier retries.
type lane struct {
	logTarget logTarget
	// turn is held while a copy is written, so that the daily limit is exact and memory is bounded.
	turn chan struct{}

	mu         sync.Mutex
	uid        types.UID
	generation int64
	held       int              // downloads that are being copied, or wait for their turn
	requested  client.ObjectKey // the Backup that verification was asked to download
	probe      pause
	store      pause // of failed writes
	logs       pause // of failed requests for change logs, which must not pause the copies of snapshots
	backups    map[client.ObjectKey]pause
	limited    map[string]time.Time // until when each namespace counts as limited
	changed    bool                 // a copy was written since the last listing
}

// pause is the time until a retry, and its cause.
type pause struct {
	err      error
	failures int
	until    time.Time
}

func (p pause) after(err error, now time.Time, limit time.Duration) pause {
	return pause{err, p.failures + 1, now.Add(backoff.Delay(minRetry, limit, p.failures))}
}

// storeError is an error of the mirror's store, as opposed to one of a single Backup.
type storeError struct{ error }

// Unwrap returns the cause.
func (e storeError) Unwrap() error { return e.error }

// of returns the lane of a mirror. An edit of the spec ends all pauses.
func (ls *lanes) of(m *mirrorv1alpha1.BackupMirror) *lane {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.byName == nil {
		ls.byName = map[string]*lane{}
	}
	l := ls.byName[m.Name]
	if l == nil {
		l = &lane{turn: make(chan struct{}, 1)}
		ls.byName[m.Name] = l
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.uid != m.UID || l.generation < m.Generation {
		l.uid, l.generation, l.probe, l.store, l.logs = m.UID, m.Generation, pause{}, pause{}, pause{}
		l.backups, l.limited = map[client.ObjectKey]pause{}, map[string]time.Time{}
	}
	return l
}

func (ls *lanes) all() map[string]*lane {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return maps.Clone(ls.byName)
}

func (ls *lanes) forget(name string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	delete(ls.byName, name)
}

func (l *lane) probeDue(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !now.Before(l.probe.until)
}

func (l *lane) probed(err error, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.probe = l.probe.after(err, now, maxProbeRetry)
		return
	}
	if l.probe.err != nil { // the outage is over, and it probably caused the other failures
		l.store, l.logs, l.changed = pause{}, pause{}, true
		clear(l.backups)
	}
	l.probe = pause{until: now.Add(probeInterval)}
	maps.DeleteFunc(l.backups, func(_ client.ObjectKey, b pause) bool { return now.Sub(b.until) > 24*time.Hour })
	maps.DeleteFunc(l.limited, func(_ string, until time.Time) bool { return now.After(until) })
}

// problem returns why the mirror is not ready. A failed write counts until one succeeds, or nothing is left to write.
func (l *lane) problem(waiting, logsWait bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !waiting {
		l.store = pause{}
	}
	if !logsWait {
		return cmp.Or(l.probe.err, l.store.err)
	}
	return cmp.Or(l.probe.err, l.store.err, l.logs.err)
}

// nextAttempt returns how long nothing can change without an event.
func (l *lane) nextAttempt(now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	wait := min(refresh, max(l.probe.until.Sub(now), time.Second))
	for _, b := range append([]pause{l.store}, slices.Collect(maps.Values(l.backups))...) {
		if left := b.until.Sub(now); left > 0 {
			wait = min(wait, left)
		}
	}
	return wait
}

// paused needs the lock.
func (l *lane) paused(now time.Time) bool { return l.probe.err != nil || now.Before(l.store.until) }

func (l *lane) available(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.paused(now)
}

// idle reports whether the mirror could take a download that is made only for it.
func (l *lane) idle(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.paused(now) && l.held == 0 && l.requested.Name == ""
}

func (l *lane) skips(w waiter, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return now.Before(l.backups[w.key].until) || w.limited && now.Before(l.limited[w.key.Namespace])
}

// limit pauses a namespace, unless the mirror was edited while its copies were counted.
func (l *lane) limit(m *mirrorv1alpha1.BackupMirror, namespace string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if m.Generation >= l.generation {
		l.limited[namespace] = now.Add(limitRecheck)
	}
}

// request does nothing if a download has arrived since the lane was idle, because it may be this one.
func (l *lane) request(key client.ObjectKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.held == 0 {
		l.requested = key
	}
}

func (l *lane) pendingRequest() client.ObjectKey {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requested
}

// answer ends the request for a Backup, and reports whether there was one.
func (l *lane) answer(key client.ObjectKey) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requested != key {
		return false
	}
	l.requested = client.ObjectKey{}
	return true
}

// hold reserves a place for a download, unless the mirror is unavailable or has fallen behind.
func (l *lane) hold(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paused(now) || l.held == maxHeld {
		return false
	}
	l.held++
	return true
}

func (l *lane) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held--
}

// failed postpones a Backup, so that it cannot block the others. An error of the store also pauses the mirror, and causes a probe.
func (l *lane) failed(key client.ObjectKey, err error, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.backups[key] = l.backups[key].after(err, now, maxBackupRetry)
	if errors.As(err, new(storeError)) {
		l.store, l.probe.until = l.store.after(err, now, maxCopyRetry), now
	}
}

func (l *lane) copied(key client.ObjectKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.backups, key)
	l.store, l.changed = pause{}, true
}

// takeChange reports whether a copy was written since the last call.
func (l *lane) takeChange() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	changed := l.changed
	l.changed = false
	return changed
}

// logsPaused reports whether change logs must leave the store alone for now.
func (l *lane) logsPaused(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.probe.err != nil || now.Before(l.logs.until)
}

// logsResult records the outcome of a request for a change log. A failure causes a probe.
func (l *lane) logsResult(err error, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.logs = pause{}
		return
	}
	l.logs, l.probe.until = l.logs.after(err, now, maxProbeRetry), now
}
