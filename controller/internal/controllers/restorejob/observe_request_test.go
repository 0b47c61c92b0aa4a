package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestRestoreTriesABackupThatFailedVerificationButNotItsTestRestore(t *testing.T) {
	b := &backupsv1alpha1.Backup{Status: backupsv1alpha1.BackupStatus{Phase: backupsv1alpha1.BackupFailed}}
	require.False(t, retryable(b), "it failed for another reason")
	b.Labels = map[string]string{backupsv1alpha1.LabelProof: backupsv1alpha1.ProofFailed}
	require.True(t, retryable(b))
	b.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionRestorable, Reason: backupsv1alpha1.ReasonBootstrapFailed}}
	require.False(t, retryable(b))
}
