package assessment

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestABackupOfOneControlPlaneProtectsNoEtcdAndIsNoSourceOfANeighbor(t *testing.T) {
	backup := builder.Backup("a", "r").OfControlPlane("a", "kube").Ready().Build()

	var summary backupSummary
	summary.add(backup, nil)
	require.Nil(t, summary.newest)
	require.Empty(t, summary.unselected, "no mirror lacks it")

	require.Equal(t, map[placement]bool{{etcd: "etcd", controlPlane: "a_kube"}: true}, placementsIn(backup))
}

func TestABackupFromAFileProtectsNothingAndIsNoSourceOfItsOwnControlPlane(t *testing.T) {
	backup := builder.Backup("a", "f").FromFile("a", "kube").Ready().Build()

	var summary backupSummary
	summary.add(backup, nil)
	require.Zero(t, summary)
	require.Empty(t, placementsIn(backup))
	require.False(t, isRegularBackup(backup), "no control plane is missing from it")
}
