package jobcache

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// NewInformer returns an informer that lists BackupJobs and EtcdSnapshots in pages and drops the finished ones from each page, so that
// they are never all in memory at once.
func (c *Backfill) NewInformer(
	lw toolscache.ListerWatcher, o runtime.Object, resync time.Duration, indexers toolscache.Indexers,
) toolscache.SharedIndexInformer {
	switch o.(type) {
	case *backupsv1alpha1.BackupJob, *etcdv1alpha2.EtcdSnapshot:
		all := toolscache.ToListerWatcherWithContext(lw)
		lw = pagedListWatch{&toolscache.ListWatch{
			WatchFuncWithContext: all.WatchWithContext,
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				o.Limit, o.ResourceVersion, o.ResourceVersionMatch = pageSize, "", "" // only lists of the latest state are paginated
				list, err := all.ListWithContext(ctx, o)
				if err == nil {
					c.filter(list)
				}
				return list, err
			},
		}}
	}
	return toolscache.NewSharedIndexInformer(lw, o, resync, indexers)
}

// pagedListWatch opts out of streaming lists, which would load everything into the cache.
type pagedListWatch struct{ *toolscache.ListWatch }

// IsWatchListSemanticsUnSupported is called by client-go.
func (pagedListWatch) IsWatchListSemanticsUnSupported() bool { return true }

// filter drops the objects that the backfill is about to label. Callers read them from the API server, as they do afterwards.
func (c *Backfill) filter(list runtime.Object) {
	switch list := list.(type) {
	case *backupsv1alpha1.BackupJobList:
		list.Items = slices.DeleteFunc(list.Items, func(job backupsv1alpha1.BackupJob) bool { return !c.done.Load() && c.oldJob(&job) })
		for i := range list.Items {
			if kept, err := trimJob(&list.Items[i]); err == nil {
				list.Items[i] = *kept.(*backupsv1alpha1.BackupJob) //nolint:errcheck,forcetypeassert // trimJob preserves the type
			}
		}
	case *etcdv1alpha2.EtcdSnapshotList:
		list.Items = slices.DeleteFunc(list.Items, func(s etcdv1alpha2.EtcdSnapshot) bool { return !c.done.Load() && c.oldSnapshot(&s) })
	}
}

// oldSnapshot reports whether s is an old, complete snapshot of a BackupJob. Its job has finished, or falls back to the API server.
func (c *Backfill) oldSnapshot(s *etcdv1alpha2.EtcdSnapshot) bool {
	owner := metav1.GetControllerOf(s)
	return owner != nil && owner.Kind == jobs.Kind && s.Status.Phase == etcdv1alpha2.SnapshotComplete &&
		c.started.Sub(s.CreationTimestamp.Time) > gracePeriod
}
