package backupdeletion

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestCozystacksBackupsAreNeverDeleted(t *testing.T) {
	s := newFixture(t)
	theirs := builder.Backup(s.namespace, "theirs").ByCozystack("prod").Build()
	s.create(theirs)
	s.mark(theirs, manualMark)
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(theirs), theirs))
	before := theirs.ResourceVersion

	result, err := s.reconcile(theirs)
	require.NoError(t, err)
	require.Zero(t, result, "no deletion is pending")
	require.False(t, s.gone(theirs))
	require.Equal(t, before, theirs.ResourceVersion)
}
