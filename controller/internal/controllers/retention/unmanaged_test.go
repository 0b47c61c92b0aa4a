package retention

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestNoPlanAsksToAdoptABackupFromAFile(t *testing.T) {
	backup := builder.Backup("a", "f").FromFile("a", "kube").Ready().Build()
	counts := unmanagedCounts{}

	counts.add(backup, retentionpolicy.Scope{}.ExemptionOf(backup))

	require.Empty(t, counts)
}
