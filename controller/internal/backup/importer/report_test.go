package importer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

func TestNoSettingsAreListedForAControlPlaneThatIsBack(t *testing.T) {
	listed := []backupstrategy.ManifestControlPlane{{Namespace: "a", Name: "kube", DataStoreSchema: "old"}}
	report := Report{Items: []*Item{{ControlPlanes: listed}}}

	report.existingSchemas = map[string]string{"a/kube": "old"}
	require.Empty(t, report.controlPlaneRows())
	report.existingSchemas = map[string]string{"a/kube": "new"}
	require.Len(t, report.controlPlaneRows(), 1)
}
