package moves

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

func TestAPrefixThatARestoreLeftWithoutAnOwnerIsListedUntilItIsDeletedOrTaken(t *testing.T) {
	// Format 17 has added the field unowned. Do not update the literal.
	cluster := &unstructured.Unstructured{}
	cluster.SetAnnotations(map[string]string{"cozy-etcd.io/restored": `[{"job":"back","backupUID":"b","at":"2027-01-09T12:00:00Z",
		"unowned":[{"name":"acme/gone","prefix":"/gone/"}]}]`})
	move := fleettest.NewMove()
	unowned := func(keys int64) []Leftover {
		m, err := Load(t.Context(), move.Builder().Build(), oldEtcd)
		require.NoError(t, err)
		found, err := m.Unowned(t.Context(), cluster, func([]string) ([]int64, error) { return []int64{keys}, nil })
		require.NoError(t, err)
		return found
	}

	require.Equal(t, []Leftover{{Prefix: "/gone/", Keys: 7, ControlPlane: "acme/gone"}}, unowned(7))
	require.Empty(t, unowned(0))
	move.Add(fleettest.ControlPlane("successor", "gone", "old"))
	require.Empty(t, unowned(7))
}
