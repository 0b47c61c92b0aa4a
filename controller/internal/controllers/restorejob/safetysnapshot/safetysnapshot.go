// Package safetysnapshot builds the objects of a restore's safety snapshot, which holds the data from before the
// restore. It is a separate package so that package writes can use it.
package safetysnapshot

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// NewSnapshot returns the EtcdSnapshot that a restore requests before it changes any data. The snapshot is stored in
// the same S3 folder as the restored Backup.
func NewSnapshot(
	job *backupsv1alpha1.RestoreJob, cp *checkpoint.Checkpoint, facts backupstrategy.Facts,
) (*etcdv1alpha2.EtcdSnapshot, error) {
	snapshot, err := backupstrategy.NewSnapshot(backupstrategy.SnapshotRequest{
		Job:         job,
		Cluster:     cp.Application,
		Strategy:    cp.Strategy,
		Parameters:  cp.Parameters,
		Destination: cp.Source.Folder(),
		Facts:       facts,
	})
	if err != nil {
		return nil, err
	}

	// A restore may take several safety snapshots, so the name comes from the checkpoint and not from the job.
	snapshot.Name = cp.Safety.Snapshot
	return snapshot, nil
}

// NewBackupRequest returns the request for the Backup of a complete safety snapshot.
func NewBackupRequest(
	job *backupsv1alpha1.RestoreJob, cp *checkpoint.Checkpoint, snapshot *etcdv1alpha2.EtcdSnapshot,
) (backupstrategy.BackupRequest, error) {
	group := backupsv1alpha1.DefaultApplicationGroup
	request := backupstrategy.BackupRequest{
		Name:      cp.Safety.Backup,
		Namespace: job.Namespace,
		Labels:    backupstrategy.OwnerLabels(job),
		ApplicationRef: corev1.TypedLocalObjectReference{
			APIGroup: &group,
			Kind:     backupsv1alpha1.EtcdApplicationKind,
			Name:     cp.Application,
		},
	}
	return backupstrategy.FromSnapshot(request, snapshot)
}
