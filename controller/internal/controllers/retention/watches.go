package retention

import (
	"context"
	"maps"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
)

// debounce merges changes that happen together into one reconcile.
const debounce = 5 * time.Second

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// coverageWatches enqueues requests when Backups, Plans, RestoreJobs or EtcdClusters change in a way that affects which
// retention rules apply to which Backup.
type coverageWatches struct {
	// requests maps the object that has changed to the requests to enqueue.
	requests handler.MapFunc
	// includeInitial also enqueues requests for the objects that exist at startup.
	includeInitial bool
}

// addTo adds the watches to a controller.
func (w coverageWatches) addTo(b *builder.Builder) {
	b.WatchesMetadata(&backupsv1alpha1.Backup{}, w.handler(backupProtectionChanged))
	b.Watches(&backupsv1alpha1.Plan{}, w.handler(planEdited))
	b.Watches(&backupsv1alpha1.RestoreJob{}, w.handler(restoreProgressChanged))
	b.Watches(etcdv1alpha2.WholeCluster(), w.handler(lineageMayDiffer))
}

// handler enqueues requests for creations, for deletions, and for the updates for which isRelevant returns true.
func (w coverageWatches) handler(isRelevant func(before, after client.Object) bool) handler.Funcs {
	return handler.Funcs{
		CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) {
			if w.includeInitial || !e.IsInInitialList {
				w.enqueueLater(ctx, e.Object, q)
			}
		},
		UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
			if isRelevant(e.ObjectOld, e.ObjectNew) {
				w.enqueueLater(ctx, e.ObjectNew, q)
			}
		},
		DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) {
			w.enqueueLater(ctx, e.Object, q)
		},
	}
}

func (w coverageWatches) enqueueLater(ctx context.Context, object client.Object, q queue) {
	for _, request := range w.requests(ctx, object) {
		q.AddAfter(request, debounce)
	}
}

// backupProtectionChanged reports whether a Backup has gained or lost a reason to be kept.
func backupProtectionChanged(before, after client.Object) bool {
	importChanged := backupsv1alpha1.IsImported(before) != backupsv1alpha1.IsImported(after)
	pinChanged := backupsv1alpha1.ToKeep(before) != backupsv1alpha1.ToKeep(after)
	deletedBefore, _ := backupsv1alpha1.DeletedOf(before)
	deletedAfter, _ := backupsv1alpha1.DeletedOf(after)
	if importChanged || pinChanged || deletedBefore != deletedAfter {
		return true
	}
	if retentionpolicy.RetainedByLog(before) != retentionpolicy.RetainedByLog(after) {
		return true
	}
	return !mirroring.HoldUntil(before).Equal(mirroring.HoldUntil(after))
}

// planEdited reports whether a Plan's spec or annotations have changed. An edit can affect the other Plans too, for
// example if it releases a lineage or changes the settings of the change log.
func planEdited(before, after client.Object) bool {
	specChanged := before.GetGeneration() != after.GetGeneration()
	return specChanged || !maps.Equal(before.GetAnnotations(), after.GetAnnotations())
}

func restoreProgressChanged(before, after client.Object) bool {
	wasInProgress := deletionmark.RestoreInProgress(before.(*backupsv1alpha1.RestoreJob))
	isInProgress := deletionmark.RestoreInProgress(after.(*backupsv1alpha1.RestoreJob))
	return wasInProgress != isInProgress
}

// lineageMayDiffer reports whether an EtcdCluster has started a new lineage, or was deleted and created again, which a
// watch may deliver as an update.
func lineageMayDiffer(before, after client.Object) bool {
	const stamp = backupsv1alpha1.AnnotationLineage
	return before.GetUID() != after.GetUID() || before.GetAnnotations()[stamp] != after.GetAnnotations()[stamp]
}
