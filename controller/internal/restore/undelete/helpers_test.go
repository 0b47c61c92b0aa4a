package undelete

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	. "github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube/kubetest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

var (
	theShop  = checkpoint.Object{Type: "ns", Name: "shop"}
	settings = checkpoint.Object{Type: "cm", Namespace: "shop", Name: "settings"}
)

func resolveFilter(t *testing.T, selected checkpoint.Selection, snapshot Keys) *selection.Filter {
	t.Helper()
	filter, refusal, err := selection.Resolve(selected, snapshot, Prefix)
	require.NoError(t, err)
	require.Nil(t, refusal)
	return filter
}

// inspectRestore returns the findings of a partial restore.
func inspectRestore(t *testing.T, selected checkpoint.Selection, snapshot, live Keys) selection.Findings {
	t.Helper()
	filter := resolveFilter(t, selected, snapshot)
	found, err := filter.Inspect(snapshot.Range(nil, nil), live.Range(nil, nil), filter.Writes)
	require.NoError(t, err)
	return found
}

// createdBy returns the names of the objects that a partial restore creates.
func createdBy(t *testing.T, selected checkpoint.Selection, snapshot, live Keys) string {
	t.Helper()
	filter := resolveFilter(t, selected, snapshot)
	found := inspectRestore(t, selected, snapshot, live)
	require.Nil(t, found.Refusal)

	var names []string
	for entry, err := range snapshot.Range(nil, nil) {
		require.NoError(t, err)
		key := string(entry.Key)
		creation := keyspace.Change{Key: entry.Key, Then: entry, Verdict: keyspace.Appears}
		if live[key] == nil && !found.Left[key] && filter.Writes(creation) {
			names = append(names, key[strings.LastIndexByte(key, '/')+1:])
		}
	}
	return strings.Join(names, " ")
}
