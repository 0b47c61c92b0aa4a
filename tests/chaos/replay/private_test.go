package replay

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// With a private store, a Replace stages on claims, and the controller takes the safety snapshot.
func TestPrivateStoreDisturbedAtEachWrite(t *testing.T) {
	skipSlow(t)
	for _, d := range []scenario{restore, abort, rollback, migrate(), liveOne} {
		t.Run(d.name, func(t *testing.T) {
			p := acquire(t)
			store, err := p.SwitchToPrivateStore(t.Context(), "etcd-s3")
			require.NoError(t, err)
			defer func() { require.NoError(t, store.SwitchBack(t.Context())) }()

			want := p.replay(t, d, 1)
			require.NotContains(t, want.writes, "POST etcdsnapshots")
			if d.name != liveOne.name {
				require.Contains(t, want.writes, "POST persistentvolumeclaims")
			}
		})
	}
}
