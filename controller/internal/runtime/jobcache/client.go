package jobcache

import (
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// ClientOptions say what a manager's client reads from the cache. EtcdClusters are cached whole, and of HelmReleases what the manager leaves of them; what
// else is read as unstructured is read uncached, on purpose, by others. Of Backups, which are kept for years, only the metadata is cached: whoever reads one
// asks the API server. With a second cache of whole Backups, a reconciler that the first one wakes could read a Backup as it was before.
func ClientOptions() client.Options {
	return client.Options{Cache: &client.CacheOptions{Unstructured: true, DisableFor: []client.Object{&backupsv1alpha1.Backup{}}}}
}
