package builder

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
)

// ControlPlaneFile writes a snapshot of one control plane, and returns its path. The keys are relative to its prefix.
func ControlPlaneFile(t testing.TB, controlPlane database.ControlPlane, revision int64, keys map[string]string) string {
	t.Helper()
	state := artifact.ControlPlaneState{ControlPlane: controlPlane, Minor: "3.6", Revision: revision}
	state.Keys = func(yield func(artifact.Key, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(keys)) {
			entry := artifact.Key{
				Key: []byte(controlPlane.Prefix + key), Value: []byte(keys[key]), Created: revision, Modified: revision, Version: 1,
			}
			if !yield(entry, nil) {
				return
			}
		}
	}

	out, err := os.Create(filepath.Join(t.TempDir(), controlPlane.Name+".control-plane"))
	require.NoError(t, err)
	_, err = artifact.WriteControlPlane(t.Context(), out, state, func(int64) error { return nil })
	require.NoError(t, err)
	require.NoError(t, out.Close())
	return out.Name()
}
