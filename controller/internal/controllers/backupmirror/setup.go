package backupmirror

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

const (
	// concurrency is the number of workers of the controllers that handle a whole mirror. Unreachable mirrors delay the
	// other mirrors only once they occupy all of these workers.
	concurrency = 4
	// copiesAtOnce is how many copies may run or wait for a worker. The workers' queue limits the load.
	copiesAtOnce = 8 * copiesPerMirror
	// logWorkers is the number of namespaces whose change logs are copied at once.
	logWorkers = 8
	// debounce merges the changes of many Backups into one reconcile of their mirror.
	debounce = time.Second
	// wholeMirror is the namespace of a request that concerns all namespaces of a mirror.
	wholeMirror = ""
)

// Reconciler copies Backups to BackupMirrors, and maintains the copies.
type Reconciler struct {
	deps.Common
	Opener   mirroring.Opener
	Verifier *verifier.Verifier
	// Sources and Logs find snapshots and segments in the primary store.
	Sources location.Resolver
	Logs    Logs
	// RetentionNow is the clock by which copies expire.
	RetentionNow func() time.Time

	trackers trackers
	// listings holds a *listing for each mirror's name. Only the maintenance controller uses it.
	listings sync.Map
	// tenants holds a *tenantLogs for each request of copyLogs.
	tenants  sync.Map
	exported gauges

	// These triggers enqueue requests from within this package.
	copies       trigger // for copyNext
	reconciles   trigger // for Reconcile
	maintenances trigger // for maintain
}

type workQueue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// trigger is a source of requests that never blocks. It drops the requests that are sent before its controller has
// started.
type trigger struct {
	queue atomic.Pointer[workQueue]
}

// Start implements source.Source.
func (t *trigger) Start(_ context.Context, q workQueue) error {
	t.queue.Store(&q)
	return nil
}

func (t *trigger) started() bool { return t.queue.Load() != nil }

func (t *trigger) send(namespace, name string) { t.sendAfter(namespace, name, 0) }

func (t *trigger) sendAfter(namespace, name string, delay time.Duration) {
	if q := t.queue.Load(); q != nil {
		(*q).AddAfter(requestFor(namespace, name), delay)
	}
}

// requestFor returns the request for one namespace of a mirror, or with wholeMirror for all its namespaces.
func requestFor(namespace, mirrorName string) reconcile.Request {
	return reconcile.Request{Namespace: namespace, Name: mirrorName}
}

// SetupWithManager adds five controllers. They are separate so that none waits for another: for example, a slow copy
// does not delay a mirror's status.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	edited := builder.WithPredicates(predicate.GenerationChangedPredicate{})
	relabeled := builder.WithPredicates(predicate.LabelChangedPredicate{})
	allNamespaces := func(client.Object) string { return "" }

	// This controller records on each Backup which mirrors select it.
	selection := ctrl.NewControllerManagedBy(mgr).Named("mirror-selection").
		WatchesMetadata(&backupsv1alpha1.Backup{}, handler.EnqueueRequestsFromMapFunc(r.requestIfUnsettled)).
		Watches(&mirrorv1alpha1.BackupMirror{}, r.backupsIn(allNamespaces), edited).
		Watches(&backupsv1alpha1.BackupClass{}, r.backupsIn(allNamespaces), edited).
		WatchesMetadata(&corev1.Namespace{}, r.backupsIn(client.Object.GetName), relabeled)
	selectBackup := func(ctx context.Context, request reconcile.Request) (ctrl.Result, error) {
		return ctrl.Result{}, r.Select(ctx, request.NamespacedName)
	}

	// The metrics follow the status, which changes with each copy.
	refreshMetrics := func(_ context.Context, e event.UpdateEvent, _ workQueue) {
		r.reconciles.sendAfter(wholeMirror, e.ObjectNew.GetName(), debounce)
	}
	// This controller runs Reconcile, which writes a mirror's status and chooses the next Backups to copy.
	reporting := ctrl.NewControllerManagedBy(mgr).Named("mirror").
		For(&mirrorv1alpha1.BackupMirror{}, edited).
		Watches(&mirrorv1alpha1.BackupMirror{}, handler.Funcs{UpdateFunc: refreshMetrics}).
		WatchesMetadata(&backupsv1alpha1.Backup{}, mirrorsOfBackup()).
		WatchesRawSource(&r.reconciles)

	// This controller runs copyNext, which copies one chosen Backup.
	copying := ctrl.NewControllerManagedBy(mgr).Named("mirror-copy").
		WatchesRawSource(&r.copies)
	// This controller runs maintain, which lists a mirror, applies its retention and checks its copies.
	maintenance := ctrl.NewControllerManagedBy(mgr).Named("mirror-maintenance").
		For(&mirrorv1alpha1.BackupMirror{}, edited).
		WatchesRawSource(&r.maintenances)
	// This controller runs copyLogs, which copies the new segments of a namespace's change logs.
	logs := ctrl.NewControllerManagedBy(mgr).Named("mirror-change-log").
		WatchesMetadata(&backupsv1alpha1.Backup{}, logsOfBackup())

	options := controller.Options{MaxConcurrentReconciles: concurrency}
	copyOptions := controller.Options{MaxConcurrentReconciles: copiesAtOnce}
	logOptions := controller.Options{MaxConcurrentReconciles: logWorkers}
	return errors.Join(
		ratelimit.Complete(selection, options, reconcile.Func(selectBackup), guard),
		ratelimit.Complete(reporting, options, r, guard),
		ratelimit.Complete(copying, copyOptions, reconcile.Func(r.copyNext), guard),
		ratelimit.Complete(maintenance, options, reconcile.Func(r.maintain), guard),
		ratelimit.Complete(logs, logOptions, reconcile.Func(r.copyLogs), guard),
	)
}

// needsSelection keeps the Backups whose records need no change out of the queue. After a start, that is almost all.
func (r *Reconciler) needsSelection(ctx context.Context, b client.Object) bool {
	settled, err := r.settled(ctx, b)
	// An event handler cannot be retried, so an error is left to the reconcile.
	return err != nil || !settled
}

func (r *Reconciler) requestIfUnsettled(ctx context.Context, b client.Object) []reconcile.Request {
	if !r.needsSelection(ctx, b) {
		return nil
	}
	return []reconcile.Request{{NamespacedName: client.ObjectKeyFromObject(b)}}
}

// backupsIn returns a handler that enqueues those Backups of one namespace whose records may have to change. The
// argument maps the event's object to that namespace, or to "" for all namespaces.
func (r *Reconciler) backupsIn(namespace func(client.Object) string) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, o client.Object) []reconcile.Request {
		unsettled := func(b client.Object) bool { return r.needsSelection(ctx, b) }
		return enqueue.Matching(ctx, r.Cached, apis.MetadataList(backupKind), unsettled, client.InNamespace(namespace(o)))
	})
}

// mirrorsOfBackup enqueues the mirrors that a Backup had or has a record of.
func mirrorsOfBackup() handler.EventHandler {
	later := func(q workQueue, backups ...client.Object) {
		for _, b := range backups {
			for _, record := range mirroring.RecordsOf(b) {
				q.AddAfter(requestFor(wholeMirror, record.Mirror), debounce)
			}
		}
	}
	return handler.Funcs{
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q workQueue) { later(q, e.ObjectOld, e.ObjectNew) },
		DeleteFunc: func(_ context.Context, e event.DeleteEvent, q workQueue) { later(q, e.Object) },
	}
}

// logsOfBackup enqueues a Backup's namespace for each mirror that may lack segments of the Backup's change log. The end
// of a log causes an event, because it changes the Backup. New segments cause none, so copyLogs looks for them with a
// timer.
func logsOfBackup() handler.EventHandler {
	later := func(q workQueue, b client.Object) {
		for _, record := range mirroring.RecordsOf(b) {
			mayGetSegments := record.Log.State != "" && isBaseOfOpenLog(b)
			if mirroring.Waiting(record.Log.State) || mayGetSegments {
				q.AddAfter(requestFor(b.GetNamespace(), record.Mirror), debounce)
			}
		}
	}
	return handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q workQueue) { later(q, e.Object) },
		UpdateFunc: func(_ context.Context, e event.UpdateEvent, q workQueue) { later(q, e.ObjectNew) },
	}
}

var (
	backupKind    = backupsv1alpha1.GroupVersion.WithKind("Backup")
	namespaceKind = corev1.SchemeGroupVersion.WithKind("Namespace")
)
