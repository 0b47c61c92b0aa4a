package retention

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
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

func TestNothingIsDeletedWhileTheDeletionOfAnApplicationHangs(t *testing.T) {
	s := newFixture(t, keepOne)
	s.replaceCluster(func(cluster *unstructured.Unstructured) { cluster.SetName("kubernetes-prod-etcd") })
	s.plan.Spec.ApplicationRef.Name = "kubernetes-prod-etcd"
	require.NoError(t, s.Update(t.Context(), s.plan))
	release := fluxv2.WholeRelease()
	release.SetNamespace(s.namespace)
	release.SetName("kubernetes-prod")
	release.SetFinalizers([]string{"example.com/hook"})
	release.Object["spec"] = map[string]any{"interval": "1h", "chartRef": map[string]any{"kind": "HelmChart", "name": "kubernetes"}}
	require.NoError(t, s.Create(t.Context(), release))
	s.backups(2)
	require.Equal(t, []string{"b1"}, s.enforce())

	require.NoError(t, s.Delete(t.Context(), release))
	s.run("during", s.now)
	require.Empty(t, s.enforce())
}
