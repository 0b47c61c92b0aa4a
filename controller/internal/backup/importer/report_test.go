package importer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
)

func TestAControlPlaneIsBackOnlyWithItsSchema(t *testing.T) {
	listed := backupstrategy.ControlPlanes{{Namespace: "a", Name: "kube", DataStoreSchema: "old"}}
	report := Report{Items: []*Item{{ControlPlanes: listed}}}

	report.existingSchemas = map[string]backupstrategy.Schema{"a/kube": "old"}
	require.True(t, report.allControlPlanesExist())
	report.existingSchemas = map[string]backupstrategy.Schema{"a/kube": "new"}
	require.False(t, report.allControlPlanesExist())
}
