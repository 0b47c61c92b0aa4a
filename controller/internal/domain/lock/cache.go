package lock

import (
	"fmt"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/labels"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
)

// NewCache adds a second cache, for locks only, to the manager. The manager's cache allows one selector per kind, and
// its selector for Leases is already in use. Dropping that selector would cache every node's heartbeat. onError is
// called when a list or watch fails, and may be nil.
func NewCache(mgr ctrl.Manager, onError toolscache.WatchErrorHandlerWithContext) (cache.Cache, error) {
	only := cache.ByObject{Label: labels.SelectorFromSet(labels.Set{Label: LabelValue})}
	c, err := cluster.New(mgr.GetConfig(), func(o *cluster.Options) {
		o.Scheme = mgr.GetScheme()
		o.HTTPClient = mgr.GetHTTPClient()
		o.Cache.DefaultWatchErrorHandler = onError
		o.Cache.ByObject = map[client.Object]cache.ByObject{&coordinationv1.Lease{}: only}
	})
	if err == nil {
		err = mgr.Add(c)
	}
	if err != nil {
		return nil, fmt.Errorf("set up the cache of locks: %w", err)
	}
	return c.GetCache(), nil
}
