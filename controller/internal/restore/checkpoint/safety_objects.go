package checkpoint

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// NewSafetyEtcdSnapshot returns the EtcdSnapshot that a restore requests before it changes any data.
func NewSafetyEtcdSnapshot(
	job *backupsv1alpha1.RestoreJob, cp *Checkpoint, facts backupstrategy.Facts,
) (*etcdv1alpha2.EtcdSnapshot, error) {
	snapshot, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{
		Job:         job,
		Cluster:     cp.Application,
		Strategy:    cp.Safety.Strategy,
		Parameters:  cp.Safety.Parameters,
		Destination: cp.Safety.Source.Folder(),
		Facts:       facts,
	})
	if err != nil {
		return nil, err
	}

	// A restore may take several safety snapshots, so the name comes from the checkpoint and not from the job.
	snapshot.Name = cp.Safety.Snapshot
	return snapshot, nil
}

// NewSafetyBackupRequest returns the request for the Backup of a complete safety snapshot.
func NewSafetyBackupRequest(
	job *backupsv1alpha1.RestoreJob, cp *Checkpoint, snapshot *etcdv1alpha2.EtcdSnapshot,
) (backupstrategy.BackupRequest, error) {
	return backupstrategy.FromSnapshot(safetyBackupRequest(job, cp), snapshot)
}

// NewTakenBackupRequest is NewSafetyBackupRequest for a snapshot that the controller has taken.
func NewTakenBackupRequest(job *backupsv1alpha1.RestoreJob, cp *Checkpoint) backupstrategy.BackupRequest {
	safety := cp.Safety
	request := safetyBackupRequest(job, cp)
	request.Strategy = safety.Strategy
	request.Parameters = safety.Parameters
	request.Destination = safety.Source.Folder()
	request.Snapshot = safety.Snapshot
	request.Artifact = backupsv1alpha1.BackupArtifact{
		URI: safety.Source.URI(), SizeBytes: safety.Source.SizeBytes, Checksum: safety.Source.Checksum,
	}
	request.Facts = backupstrategy.FactsOf(safety.Taken.Metadata)
	request.TakenAt = safety.TakenAt
	request.StoredAt = safety.CompletedAt
	return request
}

func safetyBackupRequest(job *backupsv1alpha1.RestoreJob, cp *Checkpoint) backupstrategy.BackupRequest {
	group := backupsv1alpha1.DefaultApplicationGroup
	return backupstrategy.BackupRequest{
		Name:      cp.Safety.Backup,
		Namespace: job.Namespace,
		Labels:    backupstrategy.OwnerLabels(job),
		ApplicationRef: corev1.TypedLocalObjectReference{
			APIGroup: &group,
			Kind:     backupsv1alpha1.EtcdApplicationKind,
			Name:     cp.Application,
		},
	}
}
