package restorejob

import (
	"context"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs/status,verbs=patch
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get
// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backupclasses,verbs=get;list;watch
// +kubebuilder:rbac:groups=strategy.backups.cozystack.io,resources=etcds,verbs=get;list;watch
// +kubebuilder:rbac:groups=apps.cozystack.io,resources=etcds,verbs=get
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get;list;watch;create;patch;delete
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=get;list;watch
// +kubebuilder:rbac:groups=helm.toolkit.fluxcd.io,resources=helmreleases,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups="",resources=pods;persistentvolumeclaims;services,verbs=get;list;watch
// +kubebuilder:rbac:groups=policy,resources=poddisruptionbudgets,verbs=get;list;watch
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get

// The events of these kinds requeue the unfinished restores in their namespace.
var (
	watchedKinds = []client.Object{
		etcdv1alpha2.WholeCluster(),
		&etcdv1alpha2.EtcdMember{},
		&etcdv1alpha2.EtcdSnapshot{},
		fluxv2.WholeRelease(),
	}
	// Only the metadata of these kinds is cached, since a reconcile reads them from the API server anyway.
	watchedMetadataKinds = []client.Object{
		&corev1.Pod{},
		&corev1.PersistentVolumeClaim{},
		&corev1.Service{},
		&policyv1.PodDisruptionBudget{},
	}
)

// CacheSelectors limits the cached Pods, claims, Services and PodDisruptionBudgets to the etcd operator's objects.
func CacheSelectors() map[client.Object]cache.ByObject {
	selector := labels.SelectorFromSet(labels.Set{etcdv1alpha2.LabelManagedBy: etcdv1alpha2.ManagedByOperator})
	selectors := map[client.Object]cache.ByObject{}
	for _, kind := range watchedMetadataKinds {
		selectors[kind] = cache.ByObject{Label: selector}
	}
	return selectors
}

// SetupWithManager starts the watches. It skips kinds that are not served, such as Flux's in a cluster without Flux.
// The state of each change log is in a ConfigMap, and the manager's cache must include these ConfigMaps.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	jobsInNamespace := handler.EnqueueRequestsFromMapFunc(r.unfinishedJobsIn)
	b := ctrl.NewControllerManagedBy(mgr).
		Named("restorejob").
		For(&backupsv1alpha1.RestoreJob{}, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Watches(&backupsv1alpha1.RestoreJob{}, jobsInNamespace, builder.WithPredicates(restoreJobEnded()))

	for _, kind := range watchedKinds {
		served, err := apis.Served(mgr.GetClient(), kind)
		if err != nil {
			return err
		}
		if served {
			b = b.Watches(kind, jobsInNamespace)
		}
	}
	for _, kind := range watchedMetadataKinds {
		b = b.WatchesMetadata(kind, jobsInNamespace)
	}

	b = b.Watches(&backupsv1alpha1.BackupJob{}, jobsInNamespace, builder.WithPredicates(backupJobEnded()))
	b = b.Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(r.jobsAwaitingLog))
	if r.Leases != nil {
		jobsAwaitingLock := handler.TypedEnqueueRequestsFromMapFunc(r.jobsAwaitingLock)
		b = b.WatchesRawSource(source.Kind(r.Leases, &coordinationv1.Lease{}, jobsAwaitingLock))
	}
	b = b.WatchesRawSource(source.Channel(r.Background.Events, &handler.EnqueueRequestForObject{}))

	if err := mgr.Add(r.Background); err != nil {
		return err
	}
	if err := mgr.Add(manager.RunnableFunc(r.RecordShutdown)); err != nil {
		return err
	}
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: max(1, r.Concurrency)}, r, guard)
}

// restoreJobEnded selects the events that unblock the next RestoreJob.
func restoreJobEnded() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		UpdateFunc:  reachedFinalPhase,
		GenericFunc: func(event.GenericEvent) bool { return false },
	}
}

// reachedFinalPhase reports whether an update gives a RestoreJob its final phase.
func reachedFinalPhase(e event.UpdateEvent) bool {
	before, ok := e.ObjectOld.(*backupsv1alpha1.RestoreJob)
	if !ok {
		return false
	}
	after, ok := e.ObjectNew.(*backupsv1alpha1.RestoreJob)
	if !ok {
		return false
	}
	return !before.Status.Phase.Terminal() && after.Status.Phase.Terminal()
}

// backupJobEnded selects the events after which a BackupJob no longer holds the lock.
func backupJobEnded() predicate.Predicate {
	return predicate.Funcs{
		CreateFunc:  func(event.CreateEvent) bool { return false },
		UpdateFunc:  lock.BackupFinished,
		GenericFunc: func(event.GenericEvent) bool { return false },
	}
}

// jobsAwaitingLock returns the jobs that may be waiting for a lock: all unfinished jobs in the Lease's namespace.
func (r *Reconciler) jobsAwaitingLock(ctx context.Context, lease *coordinationv1.Lease) []reconcile.Request {
	return r.unfinishedJobsIn(ctx, lease)
}

// jobsAwaitingLog returns the jobs that may be waiting for a change log: all unfinished jobs in the namespace of its
// etcd. It does not filter by their status, because the log can advance before the cache shows that a job waits for it.
func (r *Reconciler) jobsAwaitingLog(ctx context.Context, object client.Object) []reconcile.Request {
	logState, ok := object.(*corev1.ConfigMap)
	if !ok {
		return nil
	}
	namespace := changelogstate.ApplicationOf(logState).Namespace
	if namespace == "" {
		return nil
	}
	return r.unfinishedJobsIn(ctx, &metav1.PartialObjectMetadata{Namespace: namespace})
}

// unfinishedJobsIn returns the unfinished jobs in an object's namespace.
func (r *Reconciler) unfinishedJobsIn(ctx context.Context, object client.Object) []reconcile.Request {
	unfinished := func(job *backupsv1alpha1.RestoreJob) bool { return !Finished(job) }
	inNamespace := client.InNamespace(object.GetNamespace())
	return enqueue.Matching(ctx, r.Client, &backupsv1alpha1.RestoreJobList{}, unfinished, inNamespace)
}
