package retention

import (
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// ofDeletedApplication leaves the Backup b0 in an earlier lineage, with one more annotation, and a newer Backup.
func ofDeletedApplication(t *testing.T, name, value string) (s *fixture, earlierLineage string) {
	t.Helper()
	s = newFixture(t, keepOne)
	s.backups(1)
	earlierLineage = s.lineage
	old := s.get("b0")
	old.Annotations = map[string]string{backupsv1alpha1.AnnotationDeletedAt: "2026-03-01T12:00:00Z", name: value}
	require.NoError(t, s.Update(t.Context(), old))
	s.replaceCluster(nil)
	s.run("newer", s.now)
	return s, earlierLineage
}

func TestNoPlanShortensTheDateOfADeletedApplication(t *testing.T) {
	s, earlier := ofDeletedApplication(t, backupsv1alpha1.AnnotationExpiresAt, "2026-03-15T12:00:00Z")
	require.Empty(t, s.enforce())
	require.Empty(t, s.unmanaged())
	s.annotate(backupsv1alpha1.AnnotationReleaseLineages, earlier)
	require.Empty(t, s.enforce())
}

func TestTheRulesApplyToADeletedApplicationOnceItsSuccessorHasItsData(t *testing.T) {
	s, _ := ofDeletedApplication(t, backupsv1alpha1.AnnotationReplaced, "true")
	require.Equal(t, []string{"b0"}, s.enforce())
}
