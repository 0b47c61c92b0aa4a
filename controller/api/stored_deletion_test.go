package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestAStoredBackupShowsThatItsDeletionHasBegun(t *testing.T) {
	backup := readSample[backupsv1alpha1.Backup](t, "format-13/backup-deletion-begun")
	assert.Equal(t, backupsv1alpha1.VerificationDeletionBegun, backup.Labels[backupsv1alpha1.LabelVerification])
}

func TestAStoredResourceVersionRequestsAVerification(t *testing.T) {
	backup := readSample[backupsv1alpha1.Backup](t, "format-13/backup-verification-requested")
	verification := backupsv1alpha1.VerificationOf(backup)
	assert.True(t, verification.Requested())
	assert.True(t, verification.Scheduled())
	assert.Zero(t, verification.DueAt())
}
