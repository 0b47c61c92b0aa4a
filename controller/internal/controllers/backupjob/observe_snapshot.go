package backupjob

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

func snapshotKey(job *backupsv1alpha1.BackupJob, o *observation) types.NamespacedName {
	return types.NamespacedName{Namespace: job.Namespace, Name: o.state.Snapshot.Name}
}

// snapshotWasRequested reports whether a job's status says that its snapshot was created. The condition SnapshotStored
// is first set, to False, after that creation.
func snapshotWasRequested(job *backupsv1alpha1.BackupJob) bool {
	return meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored) != nil
}

// observeSnapshot reads the job's snapshot, and diagnoses it if it is slow or has failed.
func (r *Reconciler) observeSnapshot(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	facts := &o.state.Snapshot
	facts.Requested = snapshotWasRequested(job)
	jobIsRunning := !job.Status.Phase.Terminal()

	key := snapshotKey(job, o)
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := r.Get(ctx, key, snapshot)
	// A missing snapshot fails the job, and the cache of snapshots may be behind the cache of jobs. So a cache miss is
	// confirmed with the API server.
	mustExist := facts.Requested && jobIsRunning
	if apierrors.IsNotFound(err) && mustExist {
		err = r.Uncached.Get(ctx, key, snapshot)
	}
	if err != nil {
		return wrapUnlessNotFound(err, "read EtcdSnapshot %s", key)
	}
	o.snapshot = snapshot
	setSnapshotFacts(facts, job, snapshot)

	awaited := facts.Owned && jobIsRunning
	if awaited && snapshots.NeedsDiagnosis(snapshot, o.state.Now) {
		return r.diagnoseSnapshot(ctx, job, o)
	}
	return nil
}

func setSnapshotFacts(facts *SnapshotFacts, job *backupsv1alpha1.BackupJob, snapshot *etcdv1alpha2.EtcdSnapshot) {
	facts.Exists = true
	facts.Owned = metav1.IsControlledBy(snapshot, job)
	facts.Held = snapshots.IsHeld(snapshot)
	facts.Deleting = !snapshot.DeletionTimestamp.IsZero()
	facts.CreatedAt = snapshot.CreationTimestamp.Time
	facts.Phase = snapshot.Status.Phase
	ready := meta.FindStatusCondition(snapshot.Status.Conditions, etcdv1alpha2.ConditionReady)
	if ready != nil {
		facts.Detail = ready.Reason + ": " + ready.Message
	}
	if snapshot.Status.Phase != etcdv1alpha2.SnapshotComplete {
		return
	}

	if ready != nil {
		facts.FinishedAt = ready.LastTransitionTime.Time
	}
	if destination, ok := backupstrategy.DestinationOf(snapshot.Spec); ok {
		facts.URI = destination.URI(snapshot.Name)
	}
	if _, err := backupstrategy.Artifact(snapshot); err != nil {
		facts.Invalid = err.Error()
	}
}

// diagnoseSnapshot finds out why the job's snapshot is slow or has failed, and whether its cluster can still serve it.
func (r *Reconciler) diagnoseSnapshot(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	destination := r.currentDestination(ctx, job)
	o.state.Snapshot.Detail += r.snapshotManager(o).Diagnose(ctx, o.snapshot, destination, o.state.Now)
	// Diagnose sets the phase to Failed, in memory, if the snapshot can never complete.
	o.state.Snapshot.Phase = o.snapshot.Status.Phase

	clusterKey := client.ObjectKey{Namespace: job.Namespace, Name: o.snapshot.Spec.ClusterRef.Name}
	if err := r.observeCluster(ctx, clusterKey, o); err != nil {
		return err
	}
	if o.cluster == nil {
		return nil
	}
	return r.observeMembers(ctx, o)
}

// currentDestination returns the destination that the job's class yields now. If there is none, or if it cannot be
// read, the result is empty and matches no snapshot.
func (r *Reconciler) currentDestination(
	ctx context.Context, job *backupsv1alpha1.BackupJob,
) backupstrategy.Destination {
	var current observation
	if err := r.observeClass(ctx, job, &current); err != nil {
		return backupstrategy.Destination{}
	}
	if current.state.Resolution.State != Resolved {
		return backupstrategy.Destination{}
	}
	if err := r.observeApplication(ctx, job, &current); err != nil {
		return backupstrategy.Destination{}
	}
	if problem := current.state.Destination; problem != nil {
		return backupstrategy.Destination{}
	}
	return current.destination
}

// observeBackup reads the Backup that has the job's name.
func (r *Reconciler) observeBackup(ctx context.Context, job *backupsv1alpha1.BackupJob, o *observation) error {
	backup, err := r.getBackup(ctx, client.ObjectKeyFromObject(job))
	if err != nil {
		return wrapUnlessNotFound(err, "read Backup %s/%s", job.Namespace, job.Name)
	}
	o.state.Backup.Exists = true
	o.state.Backup.Owned = snapshots.IsBackupOf(backup, o.state.Snapshot.Name)
	o.state.Backup.Ready = backup.Status.Phase == backupsv1alpha1.BackupReady
	return nil
}

// getBackup reads a Backup. It checks the metadata cache first, so that a missing Backup costs no API call.
func (r *Reconciler) getBackup(ctx context.Context, key client.ObjectKey) (*backupsv1alpha1.Backup, error) {
	metadata := apis.Metadata(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	if err := r.Cached.Get(ctx, key, metadata); err != nil {
		return nil, err
	}
	backup := &backupsv1alpha1.Backup{}
	if err := r.Uncached.Get(ctx, key, backup); err != nil {
		return nil, err
	}
	return backup, nil
}
