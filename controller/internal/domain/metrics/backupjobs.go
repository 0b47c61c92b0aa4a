package metrics

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// EndedBefore orders two BackupJobs that have a completedAt, to find the last one of an etcd. Within one second the name decides.
func EndedBefore(a, b *backupsv1alpha1.BackupJob) bool {
	if a.Status.CompletedAt.Equal(b.Status.CompletedAt) {
		return a.Name < b.Name
	}
	return a.Status.CompletedAt.Before(b.Status.CompletedAt)
}
