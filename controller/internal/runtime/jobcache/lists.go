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

// NewInformer lists BackupJobs and EtcdSnapshots in pages, and keeps of each page what is under way, so that no moment needs the memory for all of them.
func (c *Clearing) NewInformer(lw toolscache.ListerWatcher, o runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
	switch o.(type) {
	case *backupsv1alpha1.BackupJob, *etcdv1alpha2.EtcdSnapshot:
		all := toolscache.ToListerWatcherWithContext(lw)
		lw = pages{&toolscache.ListWatch{
			WatchFuncWithContext: all.WatchWithContext,
			ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
				o.Limit, o.ResourceVersion, o.ResourceVersionMatch = pageSize, "", "" // the API server gives pages of what is true now, and of nothing older
				list, err := all.ListWithContext(ctx, o)
				if err == nil {
					c.keep(list)
				}
				return list, err
			},
		}}
	}
	return toolscache.NewSharedIndexInformer(lw, o, resync, indexers)
}

// pages cannot be had as a stream, which would bring everything into the cache.
type pages struct{ *toolscache.ListWatch }

// IsWatchListSemanticsUnSupported is what client-go asks for.
func (pages) IsWatchListSemanticsUnSupported() bool { return true }

// keep drops from a page what is being put away. Whoever needs one of these reads it from the API server, as after that.
func (c *Clearing) keep(list runtime.Object) {
	switch list := list.(type) {
	case *backupsv1alpha1.BackupJobList:
		list.Items = slices.DeleteFunc(list.Items, func(job backupsv1alpha1.BackupJob) bool { return !c.done.Load() && c.over(&job) })
		for i := range list.Items {
			if kept, err := slim(&list.Items[i]); err == nil {
				list.Items[i] = *kept.(*backupsv1alpha1.BackupJob) //nolint:errcheck,forcetypeassert // slim gives back what it gets
			}
		}
	case *etcdv1alpha2.EtcdSnapshotList:
		list.Items = slices.DeleteFunc(list.Items, func(s etcdv1alpha2.EtcdSnapshot) bool { return !c.done.Load() && c.stored(&s) })
	}
}

// stored tells that the snapshot of a BackupJob was complete long ago. Its job is over, or looks for it on the API server.
func (c *Clearing) stored(s *etcdv1alpha2.EtcdSnapshot) bool {
	owner := metav1.GetControllerOf(s)
	return owner != nil && owner.Kind == jobs.Kind && s.Status.Phase == etcdv1alpha2.SnapshotComplete && c.started.Sub(s.CreationTimestamp.Time) > rest
}
