package assessment

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func readSample(t *testing.T, name string, into any) {
	t.Helper()
	raw, err := os.ReadFile("../../api/testdata/format-7/" + name)
	require.NoError(t, err)
	require.NoError(t, yaml.UnmarshalStrict(raw, into))
}

func TestAStoredEditOfTheScheduleIsRead(t *testing.T) {
	plan := &backupsv1alpha1.Plan{}
	readSample(t, "plan.yaml", plan)

	runs := dueRunsOf(plan)
	require.Equal(t, "2026-11-18T09:30:00Z", runs.scheduleSince.UTC().Format(time.RFC3339))
	require.Equal(t, "2026-11-18T02:00:00Z", runs.earlierRun.UTC().Format(time.RFC3339))
}
