package verification

import (
	"context"
	"maps"
	"time"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

const (
	// cacheLag is how long the cache may take to show a write.
	cacheLag = 5 * time.Second
	// errorPause is how long a Backup is postponed, at least, if its reconcile returns an error.
	errorPause = time.Minute
	// namespacesAtOnce is how many namespaces may have a verification that runs or waits for a worker. It can be high,
	// because the workers' queue limits the load.
	namespacesAtOnce = 128
	// backfillNamespace marks the request for the backfill. The backfill starts the verification of Backups from
	// releases that did not verify Backups.
	backfillNamespace = ""
)

// queueState is what the controller remembers about the queue of a namespace. Only one reconcile uses it at a time.
type queueState struct {
	// postponedUntil has the Backups that were just reconciled, and the time at which each may be dequeued again.
	postponedUntil map[types.UID]time.Time
	damaged        damagedGauge
	awaiting       awaitingGauge
}

// setupQueues adds the controller that downloads snapshots. Its requests name only a namespace.
func (r *Reconciler) setupQueues(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).
		Named("verify-turns").
		WatchesMetadata(&backupsv1alpha1.Backup{}, handler.EnqueueRequestsFromMapFunc(queueRequestsFor))
	options := controller.Options{MaxConcurrentReconciles: namespacesAtOnce}
	return ratelimit.Complete(b, options, reconcile.Func(r.verifyNext), guard)
}

// queueRequestsFor returns the requests for verifyNext that a change of a Backup causes.
func queueRequestsFor(_ context.Context, backup client.Object) []reconcile.Request {
	verification := backupsv1alpha1.VerificationOf(backup)
	// A pending Backup is not in the queue yet, but counts in the metric of Backups that await their verification.
	if verification.Scheduled() || verification.Pending() {
		return []reconcile.Request{namespaceRequest(backup.GetNamespace())}
	}
	if predatesVerification(backup) {
		return []reconcile.Request{namespaceRequest(backfillNamespace)}
	}
	return nil
}

func namespaceRequest(namespace string) reconcile.Request {
	return reconcile.Request{Namespace: namespace}
}

// verifyNext verifies the next Backup of a namespace, and updates the namespace's metrics.
func (r *Reconciler) verifyNext(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.initOnce.Do(r.initOperations)
	if request.Namespace == backfillNamespace {
		requeueAfter, err := r.backfillNext(ctx)
		return reconcile.Result{RequeueAfter: requeueAfter}, err
	}

	all, err := r.listSummaries(ctx, request.Namespace)
	if err != nil {
		return reconcile.Result{}, err
	}
	queue := r.queueStateOf(request.Namespace)
	queue.awaiting.update(all, r.Now())
	queue.damaged.update(all)
	if len(all) == 0 {
		r.queueStates.Delete(request.Namespace)
		return reconcile.Result{}, nil
	}

	now := r.Now()
	maps.DeleteFunc(queue.postponedUntil, func(_ types.UID, until time.Time) bool { return !until.After(now) })
	next, wait := nextInQueue(all, queue.postponedUntil, now)
	if next == nil {
		return reconcile.Result{RequeueAfter: wait}, nil
	}

	// The error of one Backup is not returned. Only that Backup is postponed, so that it does not block the others.
	result, err := r.verification.Reconcile(ctx, reconcile.Request{NamespacedName: next.key})
	// Until the cache shows the result, the Backup still appears to be due.
	pause := max(result.RequeueAfter, cacheLag)
	if err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "cannot verify a Backup yet", "backup", next.key)
		pause = max(pause, errorPause)
	}
	queue.postponedUntil[next.uid] = r.Now().Add(pause)

	// The next Backup of the namespace follows at once.
	return reconcile.Result{RequeueAfter: time.Millisecond}, nil
}

func (r *Reconciler) queueStateOf(namespace string) *queueState {
	value, _ := r.queueStates.LoadOrStore(namespace, &queueState{postponedUntil: map[types.UID]time.Time{}})
	state, _ := value.(*queueState)
	return state
}
