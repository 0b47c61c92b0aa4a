package lock

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// Another client may set a final phase during a restore. If that ended the claim, a lost Lease would let a second restore start.
func TestRunningRestoreKeepsItsClaimDespiteAFinalPhase(t *testing.T) {
	backup := builder.Backup("tenant", "b").Build()
	job := func(name string, finalizers []string, reconciling metav1.ConditionStatus) *backupsv1alpha1.RestoreJob {
		j := &backupsv1alpha1.RestoreJob{Namespace: "tenant", Name: name, Finalizers: finalizers}
		j.Spec.BackupRef.Name = "b"
		j.Status.Phase = backupsv1alpha1.RestoreJobFailed
		j.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionReconciling, Status: reconciling}}
		return j
	}
	held := []string{backupsv1alpha1.RestoreFinalizer}
	s := newStore(backup, job("running", held, metav1.ConditionTrue), job("ended", held, metav1.ConditionFalse),
		job("waited", nil, metav1.ConditionTrue))
	claims, err := RestoreClaims(t.Context(), s.Uncached, "tenant", "etcd")
	require.NoError(t, err)
	require.Len(t, claims, 1)
	require.Equal(t, "running", claims[0].Name)
}
