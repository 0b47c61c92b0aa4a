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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
)

// NewInformer returns an informer for the manager's cache. For BackupJobs and EtcdSnapshots, the informer lists in
// pages and drops the old objects from each page, so that they are never all in memory at once.
func (b *Backfill) NewInformer(
	lw toolscache.ListerWatcher, o runtime.Object, resync time.Duration, indexers toolscache.Indexers,
) toolscache.SharedIndexInformer {
	switch o.(type) {
	case *backupsv1alpha1.BackupJob, *etcdv1alpha2.EtcdSnapshot:
		lw = b.withFilteredPages(toolscache.ToListerWatcherWithContext(lw))
	}
	return toolscache.NewSharedIndexInformer(lw, o, resync, indexers)
}

// withFilteredPages wraps a ListerWatcher so that it lists in pages, and filters each page.
func (b *Backfill) withFilteredPages(unfiltered toolscache.ListerWatcherWithContext) pagedListWatch {
	listPage := func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
		// The API server paginates only lists of the latest state, which are those without a resource version.
		options.ResourceVersion = ""
		options.ResourceVersionMatch = ""
		options.Limit = pageSize
		page, err := unfiltered.ListWithContext(ctx, options)
		if err != nil {
			return page, err
		}
		b.filterPage(page)
		return page, nil
	}
	return pagedListWatch{ListWatch: &toolscache.ListWatch{
		ListWithContextFunc:  listPage,
		WatchFuncWithContext: unfiltered.WatchWithContext,
	}}
}

// pagedListWatch opts out of streaming lists, which would load everything into the cache.
type pagedListWatch struct{ *toolscache.ListWatch }

// IsWatchListSemanticsUnSupported tells client-go not to use a streaming list.
func (pagedListWatch) IsWatchListSemanticsUnSupported() bool { return true }

// filterPage drops the objects that the backfill is about to label as finished, and strips the remaining jobs to what
// the cache keeps. Callers read a dropped object from the API server, as they do once it is labelled.
func (b *Backfill) filterPage(page runtime.Object) {
	switch page := page.(type) {
	case *backupsv1alpha1.BackupJobList:
		page.Items = slices.DeleteFunc(page.Items, func(job backupsv1alpha1.BackupJob) bool {
			return !b.done.Load() && b.isOldJob(&job)
		})
		for i := range page.Items {
			page.Items[i] = *trimJob(&page.Items[i])
		}
	case *etcdv1alpha2.EtcdSnapshotList:
		page.Items = slices.DeleteFunc(page.Items, func(snapshot etcdv1alpha2.EtcdSnapshot) bool {
			return !b.done.Load() && b.isOldSnapshot(&snapshot)
		})
	}
}

// isOldSnapshot reports whether a snapshot of a BackupJob is complete, and was older than the grace period when the
// controller started. Dropping it is safe: if its job has not finished, that job reads it from the API server.
func (b *Backfill) isOldSnapshot(snapshot *etcdv1alpha2.EtcdSnapshot) bool {
	owner := metav1.GetControllerOf(snapshot)
	if owner == nil || owner.Kind != jobKind.Kind {
		return false
	}
	// A failed job finds the snapshot that it has to release only in the cache. Few snapshots are held at a time.
	if snapshots.IsHeld(snapshot) {
		return false
	}
	age := b.started.Sub(snapshot.CreationTimestamp.Time)
	return snapshot.Status.Phase == etcdv1alpha2.SnapshotComplete && age > gracePeriod
}
