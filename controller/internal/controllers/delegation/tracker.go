package delegation

import (
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
)

// dependencies name what an application's last reconcile has read outside the application's namespace.
type dependencies struct {
	dataStore     string
	etcdNamespace string
}

// trackedApplication is what the controller remembers of one application.
type trackedApplication struct {
	dependencies
	// waitingSince is the time of the oldest change for which no reconcile has begun, or zero.
	waitingSince time.Time
	// storingSince is the time of the oldest change that the running reconcile is storing, or zero.
	storingSince time.Time
	// failed means that the last reconcile did not store the verdict.
	failed bool
}

// isBehind reports whether the stored verdict lacks a change from before the cutoff, or the last reconcile has failed.
func (a *trackedApplication) isBehind(cutoff time.Time) bool {
	for _, since := range []time.Time{a.waitingSince, a.storingSince} {
		if !since.IsZero() && since.Before(cutoff) {
			return true
		}
	}
	return a.failed
}

// indexSlot holds the index of a namespace's Backups once they have been listed.
type indexSlot struct{ index *assessment.SourceIndex }

// tracker knows which applications an event concerns, and whose verdicts are behind. A verdict is the assessment that
// is stored in an application's KubernetesProtection. The zero value is empty.
type tracker struct {
	mu           sync.Mutex
	applications map[client.ObjectKey]*trackedApplication
	// indexes has a slot for each namespace with an etcd.
	indexes map[string]*indexSlot
}

// entryLocked returns the state of an application, and adds it if it is new. The caller must hold the mutex.
func (t *tracker) entryLocked(key client.ObjectKey) *trackedApplication {
	if t.applications == nil {
		t.applications = map[client.ObjectKey]*trackedApplication{}
	}
	if t.applications[key] == nil {
		t.applications[key] = &trackedApplication{}
	}
	return t.applications[key]
}

// matching returns the applications that match. It calls match with the mutex held.
func (t *tracker) matching(match func(client.ObjectKey, *trackedApplication) bool) (keys []client.ObjectKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, state := range t.applications {
		if match(key, state) {
			keys = append(keys, key)
		}
	}
	return keys
}

// markChanged records that an application has to be reconciled.
func (t *tracker) markChanged(key client.ObjectKey, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if state := t.entryLocked(key); state.waitingSince.IsZero() {
		state.waitingSince = now
	}
}

// beginReconcile records the start of a reconcile. That reconcile may miss a later change, so such a change counts as
// waiting for the next reconcile.
func (t *tracker) beginReconcile(key client.ObjectKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.entryLocked(key)
	state.storingSince = state.waitingSince
	state.waitingSince = time.Time{}
}

// endReconcile records whether a reconcile has stored the verdict.
func (t *tracker) endReconcile(key client.ObjectKey, verdictStored bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.entryLocked(key)
	state.storingSince = time.Time{}
	state.failed = !verdictStored

	// An application without dependencies has no control plane, or its control plane has no DataStore yet. It can be
	// forgotten, because an event of the control plane adds it again.
	nothingToRemember := *state == trackedApplication{}
	if nothingToRemember {
		delete(t.applications, key)
	}
}

// setDependencies records the dependencies of an application, and reports whether they have changed. If the
// application has left the namespace of an etcd, it discards that namespace's index.
func (t *tracker) setDependencies(key client.ObjectKey, current dependencies) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.entryLocked(key)
	previous := state.dependencies
	state.dependencies = current
	if previous.etcdNamespace != current.etcdNamespace {
		// The application may have been the last user of that index. Any other user builds it again.
		delete(t.indexes, previous.etcdNamespace)
	}
	return previous != current
}

// slotOf returns the slot for the index of a namespace. A slot needs no mutex, because only the single reconcile worker
// reads and fills it. If a Backup changes meanwhile, the slot is discarded, and the next call returns an empty slot.
func (t *tracker) slotOf(namespace string) *indexSlot {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.indexes == nil {
		t.indexes = map[string]*indexSlot{}
	}
	if t.indexes[namespace] == nil {
		t.indexes[namespace] = &indexSlot{}
	}
	return t.indexes[namespace]
}

// discardIndex discards the index of a namespace, after one of its Backups has changed.
func (t *tracker) discardIndex(namespace string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.indexes, namespace)
}
