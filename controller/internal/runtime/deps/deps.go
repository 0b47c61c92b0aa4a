// Package deps has the dependencies that all reconcilers share. Cached and uncached readers have different types, so
// that one cannot be passed for the other.
package deps

import (
	"time"

	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// Uncached reads from the API server. Code that needs current objects, such as a read that leads to a deletion, takes
// this type. Code that works with either reader takes a client.Reader.
type Uncached struct{ client.Reader }

// Cached reads from the manager's cache, which may be stale.
type Cached struct{ client.Reader }

// Common is embedded by every reconciler.
type Common struct {
	// Client writes, and reads from the cache. Only for full Backups does it read from the API server.
	client.Client
	Uncached Uncached
	// Cached also serves the metadata of Backups from the cache.
	Cached Cached
	Events events.EventRecorder
	Now    func() time.Time
}

// FromManager returns the manager's clients, the event recorder of the given name, and the system clock.
func FromManager(mgr manager.Manager, recorder string) Common {
	return Common{
		Client:   mgr.GetClient(),
		Uncached: Uncached{mgr.GetAPIReader()},
		Cached:   Cached{mgr.GetCache()},
		Events:   mgr.GetEventRecorder(recorder),
		Now:      time.Now,
	}
}
