package changelogstate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestAnEditedBackupOfOneControlPlaneBecomesNoBase(t *testing.T) {
	backup := builder.Backup("a", "r").OfControlPlane("a", "kube").Ready().Build()
	delete(backup.Spec.DriverMetadata, backupsv1alpha1.MetadataSafetyFor)
	backup.Spec.PlanRef = &corev1.LocalObjectReference{Name: "plan"}
	var state State
	state.Ledger.Plans = []string{"plan"}
	state.Logs.Open = &Log{Head: changelog.Head{Namespace: "a", Application: "etcd", ClusterID: "a"}}
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterID] = "a"
	backup.CreationTimestamp = metav1.NewTime(time.Unix(100, 0))
	imported := backup.DeepCopy()
	imported.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}

	require.False(t, state.IsCandidate(backup))
	_, mayBeBase := SnapshotOf(imported)
	require.False(t, mayBeBase)

	delete(backup.Spec.DriverMetadata, backupsv1alpha1.MetadataOnlyPrefix)
	require.True(t, state.IsCandidate(backup), "a whole one does")
}

func TestABackupFromAFileIsNoBase(t *testing.T) {
	backup := builder.Backup("a", "f").FromFile("a", "kube").Ready().Build()
	backup.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}

	_, mayBeBase := SnapshotOf(backup)
	require.False(t, mayBeBase)
}
