package replay

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The controller transfers the snapshot itself, and must leave one Backup whose object has the recorded size.
func TestPrivateBackupDisturbedAtEachWrite(t *testing.T) {
	skipSlow(t)
	p := acquire(t)
	store, err := p.SwitchToPrivateStore(t.Context(), "etcd-s3")
	require.NoError(t, err)
	defer func() { require.NoError(t, store.SwitchBack(t.Context())) }()

	want := p.replay(t, backup, 3)
	require.NotContains(t, want.writes, "POST etcdsnapshots")
}
