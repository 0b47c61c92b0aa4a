package verification

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestCozystacksBackupsAreNeverVerified(t *testing.T) {
	w := newFixture(t)
	theirs := builder.Backup(w.namespace, "theirs").ByCozystack("prod").
		WithAnnotation(backupsv1alpha1.AnnotationNextVerification, "now").Build()
	require.NoError(t, w.r.Create(t.Context(), theirs))
	before := theirs.ResourceVersion

	_, err := w.reconcile(theirs)
	require.NoError(t, err)
	w.dequeue(theirs)
	require.Equal(t, backupsv1alpha1.BackupReady, theirs.Status.Phase)
	require.Equal(t, before, theirs.ResourceVersion)
}
