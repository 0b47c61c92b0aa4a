package importer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

func TestImportSuggestsAnEndpointWhenTheStoreIsUnreachable(t *testing.T) {
	unreachable := store.Failed("list", store.ErrUnavailable, "no such host")
	require.ErrorContains(t, (&Source{}).Explain(unreachable), "--endpoint")
	require.Equal(t, unreachable, (&Source{endpoint: "http://127.0.0.1:9000"}).Explain(unreachable))
	require.NotContains(t, (&Source{}).Explain(store.Failed("list", store.ErrForbidden, "status 403")).Error(), "--endpoint")
}
