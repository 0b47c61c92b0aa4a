package status

import (
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// WriteTracker remembers the version of each object that this process wrote last. Reconciling an older version from a
// lagging cache would only end in a conflict, and the watch will deliver the newer one. The zero value is ready to use.
type WriteTracker struct {
	mu       sync.Mutex
	versions map[types.UID]string
}

// Record remembers the version that the API server returned for a write.
func (w *WriteTracker) Record(o client.Object) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.versions == nil {
		w.versions = map[types.UID]string{}
	}
	w.versions[o.GetUID()] = o.GetResourceVersion()
}

// IsStale reports whether an object is older than the last write. Once the cache has caught up, the object is
// forgotten.
func (w *WriteTracker) IsStale(o client.Object) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	wrote, ok := w.versions[o.GetUID()]
	if !ok {
		return false
	}
	order, err := resourceversion.CompareResourceVersion(o.GetResourceVersion(), wrote)
	if err == nil && order < 0 {
		return true
	}
	delete(w.versions, o.GetUID())
	return false
}
