package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestAReferenceIsNotReadyWhileItsSourceMayBeDeleted(t *testing.T) {
	reference := &backupsv1alpha1.Backup{}

	setVerification(reference, backupsv1alpha1.VerificationDeletionBegun)
	require.Equal(t, backupsv1alpha1.BackupPending, reference.Status.Phase)

	setVerification(reference, backupsv1alpha1.VerificationVerified)
	require.Equal(t, backupsv1alpha1.BackupReady, reference.Status.Phase)
}
