package delegation

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestADescendantGetsNoDelegateWhileCozystackRestoresItsControlPlane(t *testing.T) {
	f := newFixture(t)
	f.apply(`{` + group + `, kind: Backup, metadata: {namespace: child, name: theirs},
		spec: {` + ofProd + `, strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Kubernetes, name: s}}}`)
	other := &backupsv1alpha1.RestoreJob{Namespace: "child", Name: "other"}
	other.Spec.BackupRef.Name = "theirs"
	require.NoError(t, f.Create(t.Context(), other))
	other.Status.StartedAt = new(metav1.NewTime(f.now))
	require.NoError(t, f.Status().Update(t.Context(), other))

	job := f.restore("r", "{}")
	require.Equal(t, backupsv1alpha1.ReasonWaitingForCozystackRestore, reasonOf(job))
	require.Empty(t, f.delegates())

	other.Status.Phase = backupsv1alpha1.RestoreJobFailed
	require.NoError(t, f.Status().Update(t.Context(), other))
	f.reconcile(job)
	require.Len(t, f.delegates(), 1)
}
