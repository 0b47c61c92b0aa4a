package importer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

func TestImportSuggestsAnEndpointWhenTheStoreIsUnreachable(t *testing.T) {
	unreachable := store.Failed("list", store.ErrUnavailable, "no such host")
	require.ErrorContains(t, (&Options{}).explain(unreachable), "--endpoint")
	require.Equal(t, unreachable, (&Options{endpoint: "http://127.0.0.1:9000"}).explain(unreachable))
	require.NotContains(t, (&Options{}).explain(store.Failed("list", store.ErrForbidden, "status 403")).Error(), "--endpoint")
}
