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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

const (
	// cacheLag is how long the cache may take to show a write.
	cacheLag = 5 * time.Second
	// namespacesAtOnce is how many namespaces may have a verification running or waiting for a worker. The workers' queue limits the load.
	namespacesAtOnce = 128
)

// tenant is what the controller remembers about a namespace. One reconcile uses it at a time.
type tenant struct {
	postponed map[types.UID]time.Time
	damaged   damagedGauge
	awaiting  awaitingGauge
}

// setupQueues adds the controller that downloads snapshots. Its requests name a namespace, and the empty one is for the backfill.
func (r *Reconciler) setupQueues(mgr ctrl.Manager) error {
	enqueue := handler.EnqueueRequestsFromMapFunc(func(_ context.Context, o client.Object) []reconcile.Request {
		switch level := o.GetLabels()[backupsv1alpha1.LabelProof]; {
		case o.GetAnnotations()[backupsv1alpha1.AnnotationNextProof] != "" || level == backupsv1alpha1.ProofFailed:
			return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace()}}}
		case level == backupsv1alpha1.ProofPending: // for the metric of Backups that await their verification
			return []reconcile.Request{{NamespacedName: client.ObjectKey{Namespace: o.GetNamespace()}}}
		case level == "" && o.GetLabels()[backupsv1alpha1.LabelBackupJobNamespace] != "":
			return []reconcile.Request{{}}
		}
		return nil
	})
	b := ctrl.NewControllerManagedBy(mgr).Named("verify-turns").WatchesMetadata(&backupsv1alpha1.Backup{}, enqueue)
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: namespacesAtOnce}, reconcile.Func(r.verifyNext), r.Wrap)
}

// verifyNext verifies the next Backup of a namespace. One that returns an error is postponed, so that it does not block the others.
func (r *Reconciler) verifyNext(ctx context.Context, request reconcile.Request) (reconcile.Result, error) {
	r.once.Do(r.initOperations)
	if request.Namespace == "" {
		again, err := r.backfillNext(ctx)
		return reconcile.Result{RequeueAfter: again}, err
	}
	all, err := r.entries(ctx, request.Namespace)
	if err != nil {
		return reconcile.Result{}, err
	}
	known, _ := r.tenants.LoadOrStore(request.Namespace, &tenant{postponed: map[types.UID]time.Time{}})
	t, _ := known.(*tenant)
	t.awaiting.update(all, r.Now())
	if t.damaged.update(all); len(all) == 0 {
		r.tenants.Delete(request.Namespace)
		return reconcile.Result{}, nil
	}
	now := r.Now()
	maps.DeleteFunc(t.postponed, func(_ types.UID, until time.Time) bool { return !until.After(now) })
	k, wait := nextInQueue(all, t.postponed, now)
	if k == nil {
		return reconcile.Result{RequeueAfter: wait}, nil
	}
	result, err := r.verification.Reconcile(ctx, reconcile.Request{NamespacedName: k.key})
	if err != nil && ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "cannot verify a Backup yet", "backup", k.key)
		result.RequeueAfter = max(result.RequeueAfter, time.Minute)
	}
	t.postponed[k.uid] = r.Now().Add(max(result.RequeueAfter, cacheLag))
	return reconcile.Result{RequeueAfter: time.Millisecond}, nil
}
