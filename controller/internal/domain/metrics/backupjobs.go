package metrics

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// EndedBefore reports whether BackupJob a ended before b. Both must have a completedAt. If they ended in the same
// second, their names decide.
func EndedBefore(a, b *backupsv1alpha1.BackupJob) bool {
	if a.Status.CompletedAt.Equal(b.Status.CompletedAt) {
		return a.Name < b.Name
	}
	return a.Status.CompletedAt.Before(b.Status.CompletedAt)
}
