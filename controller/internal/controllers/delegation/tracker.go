package delegation

import (
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
)

// dependencies are the objects outside its namespace that an application's last reconcile has read.
type dependencies struct {
	dataStore     string
	etcdNamespace string
}

// tracked is what the controller remembers of one application.
type tracked struct {
	dependencies
	// waitingSince is the time of the oldest change that no reconcile has begun to store. storingSince is that time for the running one.
	waitingSince, storingSince time.Time
	// failed means that the last reconcile did not store the verdict.
	failed bool
}

// isBehind reports whether a change from before a time has not been stored.
func (t *tracked) isBehind(before time.Time) bool {
	for _, since := range []time.Time{t.waitingSince, t.storingSince} {
		if !since.IsZero() && since.Before(before) {
			return true
		}
	}
	return t.failed
}

// indexSlot holds the index of a namespace's Backups once they have been listed.
type indexSlot struct{ index *assessment.SourceIndex }

// tracker knows which applications an event concerns, and whose verdicts are behind. The zero value is empty.
type tracker struct {
	mu           sync.Mutex
	applications map[client.ObjectKey]*tracked
	indexes      map[string]*indexSlot // by the namespace of the etcd
}

// entry needs the lock.
func (t *tracker) entry(key client.ObjectKey) *tracked {
	if t.applications == nil {
		t.applications = map[client.ObjectKey]*tracked{}
	}
	if t.applications[key] == nil {
		t.applications[key] = &tracked{}
	}
	return t.applications[key]
}

// matching returns the applications that match. It calls match with the lock held.
func (t *tracker) matching(match func(client.ObjectKey, *tracked) bool) (keys []client.ObjectKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, state := range t.applications {
		if match(key, state) {
			keys = append(keys, key)
		}
	}
	return keys
}

// changed records that an application has to be reconciled.
func (t *tracker) changed(key client.ObjectKey, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if state := t.entry(key); state.waitingSince.IsZero() {
		state.waitingSince = now
	}
}

// begin records the start of a reconcile. A later change may be missed by it, and waits for the next.
func (t *tracker) begin(key client.ObjectKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.entry(key)
	state.storingSince = state.waitingSince
	state.waitingSince = time.Time{}
}

// end records whether a reconcile has stored the verdict.
func (t *tracker) end(key client.ObjectKey, stored bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.entry(key)
	state.storingSince = time.Time{}
	state.failed = !stored
	if *state == (tracked{}) { // it has no control plane, or none with a DataStore, and that has its own event
		delete(t.applications, key)
	}
}

// dependOn records the dependencies of an application, and reports whether they have changed.
func (t *tracker) dependOn(key client.ObjectKey, current dependencies) (changed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.entry(key)
	previous := state.dependencies
	state.dependencies = current
	if previous.etcdNamespace != current.etcdNamespace {
		delete(t.indexes, previous.etcdNamespace) // this may have been its last user
	}
	return previous != current
}

// slotOf returns the place for the index of a namespace. Only the reconcile uses it. If a Backup changes meanwhile, the next one gets an
// empty slot.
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

// backupChanged discards the index of a namespace.
func (t *tracker) backupChanged(namespace string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.indexes, namespace)
}
