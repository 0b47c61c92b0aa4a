package changelogs

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// SetupWithManager adds the controllers of this package. The manager's cache must select the state ConfigMaps.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	byEtcd, planned := handler.EnqueueRequestsFromMapFunc(requestFor), handler.EnqueueRequestsFromMapFunc(r.planned)
	edited := builder.WithPredicates(predicate.GenerationChangedPredicate{})
	jobEnded := builder.WithPredicates(enqueue.OnUpdateOrDelete(enqueue.Update(func(_, job *backupsv1alpha1.BackupJob) bool {
		return job.Status.Phase.Terminal()
	})))
	replaced := builder.WithPredicates(predicate.Or(predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{},
		predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool { return e.ObjectOld.GetUID() != e.ObjectNew.GetUID() }}))
	main := ctrl.NewControllerManagedBy(mgr).Named("change-log").
		Watches(&backupsv1alpha1.Plan{}, byEtcd).
		Watches(&corev1.ConfigMap{}, byEtcd).
		WatchesMetadata(&backupsv1alpha1.Backup{}, byEtcd).
		Watches(&backupsv1alpha1.BackupJob{}, byEtcd, jobEnded).
		Watches(etcdv1alpha2.WholeCluster(), byEtcd, replaced).
		Watches(&backupsv1alpha1.BackupClass{}, planned, edited).
		Watches(&strategyv1alpha1.Etcd{}, planned, edited)
	worker := ctrl.NewControllerManagedBy(mgr).Named("change-log-audit").
		Watches(&corev1.ConfigMap{}, byEtcd, builder.WithPredicates(predicate.Funcs{UpdateFunc: logEnded})).
		WatchesMetadata(&backupsv1alpha1.Backup{}, byEtcd, builder.WithPredicates(predicate.Funcs{UpdateFunc: baseChanged}))
	holes := ctrl.NewControllerManagedBy(mgr).Named("change-log-segments").
		Watches(&corev1.ConfigMap{}, byEtcd, builder.WithPredicates(predicate.Funcs{UpdateFunc: logEnded})).
		Watches(&backupsv1alpha1.RestoreJob{}, handler.EnqueueRequestsFromMapFunc(r.afterRestore),
			builder.WithPredicates(enqueue.OnUpdateOrDelete(enqueue.Update(restoreEnded))))
	retention := ctrl.NewControllerManagedBy(mgr).Named("change-log-retention").
		Watches(&backupsv1alpha1.Plan{}, byEtcd, replaced).
		Watches(&corev1.ConfigMap{}, byEtcd, builder.WithPredicates(predicate.Funcs{UpdateFunc: enqueue.Update(logstate.SettingsChanged)})).
		WatchesMetadata(&backupsv1alpha1.Backup{}, byEtcd, builder.WithPredicates(predicate.Funcs{UpdateFunc: retentionChanged})).
		Watches(&backupsv1alpha1.BackupClass{}, planned, edited)
	if r.Kamaji {
		keys := ctrl.NewControllerManagedBy(mgr).Named("change-log-keys").
			For(&kamajiv1alpha1.TenantControlPlane{}, builder.WithPredicates(predicate.Funcs{UpdateFunc: keysChanged}))
		if err := ratelimit.Complete(keys, controller.Options{MaxConcurrentReconciles: 1}, reconcile.Func(r.noteKeys), r.Wrap); err != nil {
			return err
		}
	}
	return errors.Join(
		ratelimit.Complete(holes, controller.Options{MaxConcurrentReconciles: 2}, reconcile.Func(r.findHoles), r.Wrap),
		ratelimit.Complete(retention, controller.Options{MaxConcurrentReconciles: 4}, reconcile.Func(r.applyRetention), r.Wrap),
		ratelimit.Complete(main, controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}, r, r.Wrap),
		ratelimit.Complete(worker, controller.Options{MaxConcurrentReconciles: auditsAtOnce}, reconcile.Func(r.work), r.Wrap),
	)
}

// work does what is slow and not urgent for one etcd.
func (r *Reconciler) work(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	audit, err := r.auditNext(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	sweep, err := r.sweep(ctx, req.NamespacedName)
	if waits := slices.DeleteFunc([]time.Duration{audit, sweep}, func(d time.Duration) bool { return d == 0 }); len(waits) > 0 {
		return reconcile.Result{RequeueAfter: slices.Min(waits)}, err
	}
	return reconcile.Result{}, err
}

// requestFor maps any watched object to its application.
func requestFor(_ context.Context, o client.Object) []reconcile.Request {
	var key client.ObjectKey
	switch o := o.(type) {
	case *backupsv1alpha1.Plan:
		key = applicationOf(o)
	case *corev1.ConfigMap:
		key = logstate.ApplicationOf(o)
	case *backupsv1alpha1.BackupJob:
		if o.Spec.PlanRef != nil {
			key = client.ObjectKey{Namespace: o.Namespace, Name: o.Spec.ApplicationRef.Name}
		}
	case *metav1.PartialObjectMetadata:
		key = client.ObjectKey{Namespace: o.Namespace, Name: o.Labels[backupsv1alpha1.LabelApplication]}
	default:
		key = client.ObjectKeyFromObject(o)
	}
	if key.Name == "" {
		return nil
	}
	return []reconcile.Request{{NamespacedName: key}}
}

// planned enqueues the etcds that have a Plan in an object's namespace. For a cluster-scoped object, that is in any namespace.
func (r *Reconciler) planned(ctx context.Context, o client.Object) (requests []reconcile.Request) {
	var plans backupsv1alpha1.PlanList
	if err := r.List(ctx, &plans, client.InNamespace(o.GetNamespace()), client.UnsafeDisableDeepCopy); err != nil { // read-only
		log.FromContext(ctx).Error(err, "list Plans")
	}
	for i := range plans.Items {
		requests = append(requests, requestFor(ctx, &plans.Items[i])...)
	}
	return requests
}

// logEnded reports whether a state has changed in a way that may leave something to sweep. A head that moves does not.
func logEnded(e event.UpdateEvent) bool {
	summary := func(o client.Object) (lastEnded string, plans int) {
		cm, _ := o.(*corev1.ConfigMap)
		s, _ := logstate.Decode(cm) // the reconciler reports an invalid one
		for _, l := range s.Logs.Ended {
			lastEnded = l.ID()
		}
		return lastEnded, len(s.Ledger.Plans)
	}
	endedBefore, plansBefore := summary(e.ObjectOld)
	ended, plans := summary(e.ObjectNew)
	return ended != endedBefore || plans != plansBefore
}

// baseChanged ignores the audit's own count of attempts, or an audit that cannot finish would trigger itself.
func baseChanged(e event.UpdateEvent) bool {
	before, _ := logstate.BaseOf(e.ObjectOld)
	after, _ := logstate.BaseOf(e.ObjectNew)
	_, candidateBefore := logstate.CandidateOf(e.ObjectOld)
	_, candidate := logstate.CandidateOf(e.ObjectNew)
	return before.LogID != after.LogID || before.Audit != after.Audit || candidateBefore != candidate ||
		e.ObjectOld.GetLabels()[backupsv1alpha1.LabelProof] != e.ObjectNew.GetLabels()[backupsv1alpha1.LabelProof]
}

// retentionChanged reports whether a Backup has changed in a way that affects which bases changeLog.retention needs.
func retentionChanged(e event.UpdateEvent) bool {
	before, usableBefore := logstate.UsableBase(e.ObjectOld)
	after, usable := logstate.UsableBase(e.ObjectNew)
	return usableBefore != usable || before.LogID != after.LogID || before.Retained != after.Retained || before.Cause != after.Cause &&
		(logstate.Interrupted(before.Cause) || logstate.Interrupted(after.Cause))
}
