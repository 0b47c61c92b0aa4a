package retention

import (
	"context"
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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
)

// debounce merges changes that happen together into one reconcile.
const debounce = 5 * time.Second

type queue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// watchScope enqueues requests when Backups, Plans, RestoreJobs or EtcdClusters change in a way that affects which rules apply to which
// Backup. With initial, it also does so for the objects that exist at startup.
func watchScope(b *builder.Builder, initial bool, requests handler.MapFunc) {
	later := func(ctx context.Context, o client.Object, q queue) {
		for _, request := range requests(ctx, o) {
			q.AddAfter(request, debounce)
		}
	}
	on := func(changed func(before, after client.Object) bool) handler.Funcs {
		return handler.Funcs{
			CreateFunc: func(ctx context.Context, e event.CreateEvent, q queue) {
				if initial || !e.IsInInitialList {
					later(ctx, e.Object, q)
				}
			},
			UpdateFunc: func(ctx context.Context, e event.UpdateEvent, q queue) {
				if changed(e.ObjectOld, e.ObjectNew) {
					later(ctx, e.ObjectNew, q)
				}
			},
			DeleteFunc: func(ctx context.Context, e event.DeleteEvent, q queue) { later(ctx, e.Object, q) },
		}
	}
	b.WatchesMetadata(&backupsv1alpha1.Backup{}, on(func(before, after client.Object) bool {
		return backupsv1alpha1.IsImported(before) != backupsv1alpha1.IsImported(after) ||
			expiry.RetainedByLog(before) != expiry.RetainedByLog(after) ||
			backupsv1alpha1.ToKeep(before) != backupsv1alpha1.ToKeep(after) || !offsite.HoldUntil(before).Equal(offsite.HoldUntil(after))
	}))
	b.Watches(&backupsv1alpha1.Plan{}, on(func(before, after client.Object) bool {
		const release = backupsv1alpha1.AnnotationReleaseLineages
		return before.GetGeneration() != after.GetGeneration() || before.GetAnnotations()[release] != after.GetAnnotations()[release]
	}))
	b.Watches(&backupsv1alpha1.RestoreJob{}, on(func(before, after client.Object) bool {
		return deletionmark.RestoreInProgress(before.(*backupsv1alpha1.RestoreJob)) !=
			deletionmark.RestoreInProgress(after.(*backupsv1alpha1.RestoreJob))
	}))
	b.Watches(etcdv1alpha2.WholeCluster(), on(func(before, after client.Object) bool { return before.GetUID() != after.GetUID() }))
}
