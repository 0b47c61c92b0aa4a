package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Postgres is served by somebody else, or by nobody: its RestoreJobs get no status, no event and no finalizer of ours, and keep those of others.
func TestC24RestoreJobsOfOtherKindsAreLeftAlone(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	backup := newBackup()
	backup.Spec.ApplicationRef, backup.Spec.StrategyRef.Kind = corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}, "CNPG"
	ended, gone := newJob("ended"), newJob("gone")
	ended.Finalizers, gone.Finalizers = []string{backupsv1alpha1.CozystackCleanupFinalizer}, []string{backupsv1alpha1.CozystackCleanupFinalizer}
	gone.Spec.BackupRef.Name = "expired"
	named := newJob("named")
	named.Spec.BackupRef.Name, named.Spec.TargetApplicationRef = "expired", &corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}
	g.create(backup, newJob("new"), ended, gone, named)
	g.overrule("ended", okPhase)
	require.NoError(t, g.admin.Delete(t.Context(), ended))
	require.NoError(t, g.admin.Delete(t.Context(), gone))
	for _, name := range []string{"new", "ended", "gone", "named"} {
		before := g.job(name).ResourceVersion
		result, err := g.once(name)
		require.NoError(t, err)
		require.Zero(t, result)
		require.Equal(t, before, g.job(name).ResourceVersion, name)
	}
	require.Empty(t, g.told())
}
