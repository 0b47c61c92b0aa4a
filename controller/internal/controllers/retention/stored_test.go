package retention

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestStoredExceptionsRestartTheNoticePeriodOnlyWhenOneEnds(t *testing.T) {
	raw, err := os.ReadFile("../../../api/testdata/format-7/plan.yaml")
	require.NoError(t, err)
	stored := &backupsv1alpha1.Plan{}
	require.NoError(t, yaml.UnmarshalStrict(raw, stored))

	const annotation = "b092e81c8 s10a83084" // what 4b81cf3f adds to this Plan

	for _, c := range []struct {
		name         string
		fingerprints string
		logRetention string
		backups      int
		marked       []string
	}{
		{name: "the pinned Backup is gone", fingerprints: annotation, logRetention: "7d", backups: 4, marked: []string{"b3"}},
		{name: "it is no longer pinned", fingerprints: annotation, logRetention: "7d", backups: 5},
		{name: "the log's retention is shorter", fingerprints: annotation, logRetention: "1d", backups: 4},
		{name: "without the annotation, any change counts", logRetention: "7d", backups: 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newFixture(t, map[string]string{
				"retention.maxCount":  "3",
				"changeLog.enabled":   "true",
				"changeLog.retention": c.logRetention,
			})
			s.backups(c.backups)
			s.annotate(backupsv1alpha1.AnnotationRetentionExceptions, c.fingerprints)
			s.store(stored.DeepCopy().Status.Conditions...)

			require.ElementsMatch(t, c.marked, s.converge())
		})
	}
}

func TestTheStoredAnnotationHasTheFingerprintsOfTheStatus(t *testing.T) {
	raw, err := os.ReadFile("../../../api/testdata/format-13/plan-retention-exceptions.yaml")
	require.NoError(t, err)
	plan := &backupsv1alpha1.Plan{}
	require.NoError(t, yaml.UnmarshalStrict(raw, plan))

	pin := fingerprint(backupPrefix, "nightly-29913299")
	current := []string{pin, "rb18c5d96"}
	announced := announcedExceptionsOf(plan)
	require.Equal(t, []string{pin}, announced.fingerprints)
	require.Equal(t, plan.Annotations[backupsv1alpha1.AnnotationRetentionExceptions], announced.annotationWith(current))
}
