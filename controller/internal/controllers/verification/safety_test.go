package verification

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestALargeSafetyBackupIsNotReadBesideItsRestore(t *testing.T) {
	w := newFixture(t)
	b := w.backup("safety", nil)
	b.Labels[backupsv1alpha1.LabelRestoreJobName] = "restore"
	b.Status.Artifact.SizeBytes = 72 << 20
	require.NoError(t, w.r.Update(t.Context(), b))
	_, err := w.reconcile(b)
	require.NoError(t, err)

	w.dequeue(b)
	require.Zero(t, w.reads)

	w.now = w.now.Add(safetyDelay)
	w.dequeue(b)
	require.Equal(t, 1, w.reads)
}
