package backupjob

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// abandonedWorkers keeps one tenant's unresponsive store from delaying the cancellation of other snapshots.
const abandonedWorkers = 4

// watchAbandoned adds the controller for the EtcdSnapshots of deleted jobs.
func (c *OrphanCleaner) watchAbandoned(mgr ctrl.Manager) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("abandoned-snapshots").
		For(&etcdv1alpha2.EtcdSnapshot{}, builder.WithPredicates(predicate.NewPredicateFuncs(isAbandoned)))
	options := controller.Options{MaxConcurrentReconciles: abandonedWorkers}
	return ratelimit.Complete(b, options, reconcile.Func(c.reconcileAbandoned), c.Wrap)
}

// isAbandoned reports whether an EtcdSnapshot has outlived its BackupJob. The garbage collector has then removed the
// reference to the job, and only the EtcdCluster holds the snapshot.
func isAbandoned(snapshot client.Object) bool {
	_, ofBackupJob := snapshot.GetLabels()[backupsv1alpha1.LabelBackupJobNamespace]
	lostItsJob := ofBackupJob && metav1.GetControllerOf(snapshot) == nil
	return lostItsJob && snapshots.IsHeld(snapshot) && snapshot.GetDeletionTimestamp().IsZero()
}

// reconcileAbandoned records an abandoned EtcdSnapshot and then deletes it, which also stops its upload.
func (c *OrphanCleaner) reconcileAbandoned(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	if err := c.Client.Get(ctx, req.NamespacedName, snapshot); err != nil {
		return reconcile.Result{}, client.IgnoreNotFound(err)
	}
	if !isAbandoned(snapshot) {
		return reconcile.Result{}, nil
	}

	ctx = actionlog.WithCause(ctx, "the BackupJob of the snapshot was deleted")
	record := cancelledSnapshot{
		Namespace:   snapshot.Namespace,
		Name:        snapshot.Name,
		Application: snapshot.Spec.ClusterRef.Name,
		Class:       snapshot.Annotations[backupsv1alpha1.AnnotationBackupClass],
		RequestedAt: snapshot.CreationTimestamp.Time,
		CancelledAt: c.Now(),
	}
	if !c.mayLeaveOrphan(ctx, snapshot, record) {
		return reconcile.Result{}, deleteSnapshot(ctx, c.Client, snapshot, actionlog.Quiet)
	}
	if err := c.Records.add(ctx, record); err != nil {
		return reconcile.Result{}, err
	}
	return reconcile.Result{}, deleteSnapshot(ctx, c.Client, snapshot)
}

// mayLeaveOrphan reports whether an abandoned snapshot needs a record. The snapshot of a job that had succeeded needs
// none. Such a snapshot is abandoned if its job is deleted before package jobcache has released the snapshot.
func (c *OrphanCleaner) mayLeaveOrphan(
	ctx context.Context, snapshot *etcdv1alpha2.EtcdSnapshot, record cancelledSnapshot,
) bool {
	if snapshot.Status.Phase != etcdv1alpha2.SnapshotComplete {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, orphanTimeout)
	defer cancel()
	found, err := c.findOrphan(ctx, record)
	if err != nil {
		// With a record, the check is repeated later.
		return true
	}
	return found != nil
}

// deleteSnapshot deletes an EtcdSnapshot. The garbage collector then deletes the operator's Job and its Pod.
func deleteSnapshot(
	ctx context.Context, c client.Client, snapshot *etcdv1alpha2.EtcdSnapshot, options ...client.DeleteOption,
) error {
	options = append(options,
		client.Preconditions{UID: &snapshot.UID}, client.PropagationPolicy(metav1.DeletePropagationBackground))
	return client.IgnoreNotFound(c.Delete(ctx, snapshot, options...))
}
