package backupjob

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// This file has what a failing job does with its snapshot. The object of a complete snapshot is kept. Any other
// snapshot gets a record, which leaves its object to the OrphanCleaner.

var recordCancellation = action{Name: "RecordCancelled", Do: (*reconcileContext).recordCancelled}

// keepingObject adds to a failure that the object of a complete snapshot is kept. The snapshot is released before the
// status says so, because a held snapshot would count as cancelled if the job was deleted.
func (s Observed) keepingObject(failure Decision) Decision {
	if !s.snapshotComplete() {
		return failure
	}
	if s.Snapshot.URI != "" {
		failure.Message += "; " + keptMessage(s.Snapshot.URI)
	}
	if !s.Snapshot.Held {
		return failure
	}
	return failure.WithAction(action{Name: "ReleaseSnapshot", Do: (*reconcileContext).releaseSnapshot})
}

func keptMessage(uri string) string {
	return "the snapshot's object " + uri + " is kept without a Backup"
}

// cancelSnapshot deletes the unfinished snapshot of a failed job.
func (rc *reconcileContext) cancelSnapshot(ctx context.Context) error {
	if err := rc.recordCancelled(ctx); err != nil {
		return err
	}
	return deleteSnapshot(ctx, rc.Client, rc.snapshot)
}

func (rc *reconcileContext) releaseSnapshot(ctx context.Context) error {
	return rc.snapshotManager(&rc.observation).Release(ctx, rc.snapshot)
}

// releaseAfterFailure releases the finished snapshot of a failed job. If that snapshot is complete, it may have
// completed after the job's last message was written, so a warning names its object.
func (rc *reconcileContext) releaseAfterFailure(ctx context.Context) error {
	if !rc.state.snapshotComplete() {
		if err := rc.recordCancelled(ctx); err != nil {
			return err
		}
		return rc.releaseSnapshot(ctx)
	}

	if err := rc.releaseSnapshot(ctx); err != nil {
		return err
	}
	rc.Events.Eventf(rc.job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonSnapshotStored, "Backup",
		"%s", keptMessage(rc.state.Snapshot.URI))
	return nil
}

// recordCancelled leaves the object of the job's snapshot to the OrphanCleaner.
func (rc *reconcileContext) recordCancelled(ctx context.Context) error {
	record := cancelledSnapshot{
		Namespace:   rc.job.Namespace,
		Name:        rc.state.Snapshot.Name,
		Application: rc.job.Spec.ApplicationRef.Name,
		Class:       rc.job.Spec.BackupClassName,
		RequestedAt: rc.job.CreationTimestamp.Time,
		CancelledAt: rc.state.Now,
	}
	if rc.snapshot != nil {
		// The job can be older than the EtcdCluster, if it has waited for a restore.
		record.RequestedAt = rc.snapshot.CreationTimestamp.Time
		record.ControlPlanes = controlPlanesOf(rc.snapshot)
	}
	return rc.Cancelled.add(ctx, record)
}
