package jobcache

import (
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// ClientOptions configures what the manager's client reads from the cache.
//
// Unstructured reads are cached, for EtcdClusters and trimmed HelmReleases; other unstructured kinds are deliberately read through an
// uncached reader. Backups are kept for years, so only their metadata is cached and full reads go to the API server. With a second cache
// of full Backups, a reconciler triggered by the first could read a stale one.
func ClientOptions() client.Options {
	return client.Options{Cache: &client.CacheOptions{Unstructured: true, DisableFor: []client.Object{&backupsv1alpha1.Backup{}}}}
}
