package retentionpolicy

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestRunsForDescendantsExpireAfterAWeekAndDisplaceNothing(t *testing.T) {
	var shared []Candidate
	for _, night := range nightly(30) {
		b := threeNights()[0]
		b.Spec.PlanRef = &corev1.LocalObjectReference{Name: "nightly"}
		b.Spec.TakenAt = metav1.NewTime(night.TakenAt.Add(day / 48))
		b.Name = SharedRunName("nightly", b.Spec.TakenAt.Time)
		b.CreationTimestamp = b.Spec.TakenAt
		c, _ := Scope{}.CandidateOf(&b, nil)
		// As if its etcd were running.
		c.Protected = ""
		c.Good = true
		shared = append(shared, c)
	}
	all := append(nightly(30), shared...)
	require.Equal(t, names(append(nightly(20), shared[:7]...)), kept(backupstrategy.Retention{MaxCount: 20}, all))
	require.Len(t, kept(backupstrategy.Retention{}, all), 60)
}

func TestAFailedDelegateKeepsItsBackupOnlyAfterItWrote(t *testing.T) {
	for reason, keeps := range map[string]bool{backupsv1alpha1.ReasonWriteUnfinished: true, backupsv1alpha1.ReasonNotDeleted: false} {
		b := threeNights()[0]
		job := &backupsv1alpha1.RestoreJob{}
		job.Name = backupsv1alpha1.DelegateName("child/r")
		job.Spec.BackupRef.Name = b.Name
		job.Status.Phase = backupsv1alpha1.RestoreJobFailed
		job.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionReady, Reason: reason}}
		require.Equal(t, keeps, restoreMayNeed(job, &b), reason)
	}
}
