package backupdeletion

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// storedRemoveBy is the value of remove-by in format 17. Do not update the literal.
const storedRemoveBy = "(deleted application)"

func TestTheLastCopyIsDeletedOnlyIfItExpiresWithItsApplication(t *testing.T) {
	s := newFixture(t)
	removed := func(name, deletedAt, expiresAt string) bool {
		backup := s.stored(name)
		mark := deletionmark.Marked(storedRemoveBy, "")
		mark[backupsv1alpha1.AnnotationDeletedAt] = deletedAt
		mark[backupsv1alpha1.AnnotationExpiresAt] = expiresAt
		s.mark(backup, mark)
		_, err := s.reconcile(backup)
		require.NoError(t, err)
		return s.gone(backup)
	}
	const date = "2026-03-01T12:00:00Z"
	require.False(t, removed("undated", date, ""))
	require.False(t, removed("unseen", backupsv1alpha1.DeletedUnseen, date))
	require.True(t, removed("expired", date, date))
	require.Len(t, s.keys(s.namespace+"/"), 4, "two snapshots with their manifests")
}
