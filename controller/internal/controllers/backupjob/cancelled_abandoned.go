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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// watchAbandoned adds the controller for the EtcdSnapshots of deleted jobs.
func (c *OrphanCleaner) watchAbandoned(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("abandoned-snapshots").
		For(&etcdv1alpha2.EtcdSnapshot{}, builder.WithPredicates(predicate.NewPredicateFuncs(isAbandoned)))
	return ratelimit.Complete(b, controller.Options{}, reconcile.Func(c.reconcileAbandoned), guard)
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
		Namespace:     snapshot.Namespace,
		Name:          snapshot.Name,
		Application:   snapshot.Spec.ClusterRef.Name,
		Class:         snapshot.Annotations[backupsv1alpha1.AnnotationBackupClass],
		RequestedAt:   snapshot.CreationTimestamp.Time,
		CancelledAt:   c.Now(),
		ControlPlanes: controlPlanesOf(snapshot),
	}
	if err := c.Records.add(ctx, record); err != nil {
		return reconcile.Result{}, err
	}
	return reconcile.Result{}, deleteSnapshot(ctx, c.Client, snapshot)
}

// deleteSnapshot deletes an EtcdSnapshot. The garbage collector then deletes the operator's Job and its Pod.
func deleteSnapshot(ctx context.Context, c client.Client, snapshot *etcdv1alpha2.EtcdSnapshot) error {
	inBackground := client.PropagationPolicy(metav1.DeletePropagationBackground)
	return client.IgnoreNotFound(c.Delete(ctx, snapshot, client.Preconditions{UID: &snapshot.UID}, inBackground))
}
