package replay

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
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
			if d.name == restore.name && !points.All() { // or else they have run
				p.disturb(t, d, want, killsAtClaims(want.writes))
			}
		})
	}
}

// killsAtClaims returns a kill after each write to a temporary claim or to its Pod.
func killsAtClaims(writes []string) (kills []disturbance) {
	for _, at := range points.Of(writes) {
		if strings.Contains(at.Write, " persistentvolumeclaims") || strings.Contains(at.Write, backupsv1alpha1.StagingClaimPrefix) {
			kills = append(kills, disturbance{mode: crash.Kill, at: at})
		}
	}
	return kills
}
