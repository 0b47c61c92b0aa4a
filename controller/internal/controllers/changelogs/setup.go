package changelogs

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// The number of etcds that each of the smaller controllers works on at once.
const (
	keysConcurrency      = 1
	segmentsConcurrency  = 2
	retentionConcurrency = 4
	// auditConcurrency also counts the audits that wait for a worker. It is high, because the workers' queue limits
	// the load.
	auditConcurrency = 64
)

// SetupWithManager adds the controllers of this package. The manager's cache must select the state ConfigMaps.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	if r.Kamaji {
		if err := r.setupKeys(mgr, guard); err != nil {
			return err
		}
	}
	return errors.Join(
		r.setupSegments(mgr, guard),
		r.setupRetention(mgr, guard),
		r.setupMain(mgr, guard),
		r.setupAudit(mgr, guard),
	)
}

func (r *Reconciler) setupMain(mgr ctrl.Manager, guard deps.Guard) error {
	byEtcd := handler.EnqueueRequestsFromMapFunc(requestForEtcd)
	etcdsWithPlans := handler.EnqueueRequestsFromMapFunc(r.etcdsWithPlans)
	specChanged := builder.WithPredicates(predicate.GenerationChangedPredicate{})
	jobEndedOrDeleted := builder.WithPredicates(enqueue.OnUpdateOrDelete(enqueue.Update(backupJobHasEnded)))

	b := ctrl.NewControllerManagedBy(mgr).Named("change-log").
		Watches(&backupsv1alpha1.Plan{}, byEtcd).
		Watches(&corev1.ConfigMap{}, byEtcd).
		WatchesMetadata(&backupsv1alpha1.Backup{}, byEtcd).
		Watches(&backupsv1alpha1.BackupJob{}, byEtcd, jobEndedOrDeleted).
		Watches(etcdv1alpha2.WholeCluster(), byEtcd, editedOrReplaced()).
		Watches(&backupsv1alpha1.BackupClass{}, etcdsWithPlans, specChanged).
		Watches(&strategyv1alpha1.Etcd{}, etcdsWithPlans, specChanged)
	if r.Kamaji {
		ended := builder.WithPredicates(enqueue.OnUpdateOrDelete(enqueue.Update(holdEnded)))
		b.Watches(&kamajiv1alpha1.TenantControlPlane{}, handler.EnqueueRequestsFromMapFunc(requestForOwnEtcd), ended)
	}
	options := controller.Options{MaxConcurrentReconciles: max(r.Concurrency, 1)}
	return ratelimit.Complete(b, options, r, guard)
}

func (r *Reconciler) setupAudit(mgr ctrl.Manager, guard deps.Guard) error {
	byEtcd := handler.EnqueueRequestsFromMapFunc(requestForEtcd)

	b := ctrl.NewControllerManagedBy(mgr).Named("change-log-audit").
		Watches(&corev1.ConfigMap{}, byEtcd, filterUpdates(logEndedOrPlansChanged)).
		WatchesMetadata(&backupsv1alpha1.Backup{}, byEtcd, filterUpdates(affectsAuditOrSweep))
	options := controller.Options{MaxConcurrentReconciles: auditConcurrency}
	return ratelimit.Complete(b, options, reconcile.Func(r.auditAndSweep), guard)
}

func (r *Reconciler) setupSegments(mgr ctrl.Manager, guard deps.Guard) error {
	byEtcd := handler.EnqueueRequestsFromMapFunc(requestForEtcd)
	fullListing := handler.EnqueueRequestsFromMapFunc(r.requestFullListing)
	restoreEndedOrDeleted := builder.WithPredicates(enqueue.OnUpdateOrDelete(enqueue.Update(restoreEnded)))
	movedOrDeleted := builder.WithPredicates(enqueue.OnUpdateOrDelete(enqueue.Update(storeHasMoved)))

	b := ctrl.NewControllerManagedBy(mgr).Named("change-log-segments").
		Watches(&corev1.ConfigMap{}, byEtcd, filterUpdates(logEndedOrPlansChanged)).
		Watches(&backupsv1alpha1.RestoreJob{}, fullListing, restoreEndedOrDeleted).
		Watches(&strategyv1alpha1.Etcd{}, fullListing, movedOrDeleted)
	options := controller.Options{MaxConcurrentReconciles: segmentsConcurrency}
	return ratelimit.Complete(b, options, reconcile.Func(r.findHoles), guard)
}

func (r *Reconciler) setupRetention(mgr ctrl.Manager, guard deps.Guard) error {
	byEtcd := handler.EnqueueRequestsFromMapFunc(requestForEtcd)
	etcdsWithPlans := handler.EnqueueRequestsFromMapFunc(r.etcdsWithPlans)
	specChanged := builder.WithPredicates(predicate.GenerationChangedPredicate{})

	b := ctrl.NewControllerManagedBy(mgr).Named("change-log-retention").
		Watches(&backupsv1alpha1.Plan{}, byEtcd, editedOrReplaced()).
		Watches(&corev1.ConfigMap{}, byEtcd, filterUpdates(enqueue.Update(changelogstate.SettingsChanged))).
		WatchesMetadata(&backupsv1alpha1.Backup{}, byEtcd, filterUpdates(affectsRetention)).
		Watches(&backupsv1alpha1.BackupClass{}, etcdsWithPlans, specChanged)
	options := controller.Options{MaxConcurrentReconciles: retentionConcurrency}
	return ratelimit.Complete(b, options, reconcile.Func(r.applyRetention), guard)
}

func (r *Reconciler) setupKeys(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("change-log-keys").
		For(&kamajiv1alpha1.TenantControlPlane{}, filterUpdates(keysChanged))
	options := controller.Options{MaxConcurrentReconciles: keysConcurrency}
	return ratelimit.Complete(b, options, reconcile.Func(r.noteKeys), guard)
}
