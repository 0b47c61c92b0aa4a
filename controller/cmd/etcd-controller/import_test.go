package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

func TestImportSuggestsAnEndpointWhenTheStoreIsUnreachable(t *testing.T) {
	unreachable := store.Failed("list", store.ErrUnavailable, "no such host")
	require.ErrorContains(t, (&importOptions{}).explain(unreachable), "--endpoint")
	require.Equal(t, unreachable, (&importOptions{endpoint: "http://127.0.0.1:9000"}).explain(unreachable))
	require.NotContains(t, (&importOptions{}).explain(store.Failed("list", store.ErrForbidden, "status 403")).Error(), "--endpoint")
}
