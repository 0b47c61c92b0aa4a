package backuprestore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestReplaceAcceptsAuthenticationByCertificatesAlone(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, "certificates-alone", time.Hour, harness.Quick(3))
	c := stage.Login(t, tenant)
	stage.EnableAuthentication(t, c)
	require.NoError(t, harness.Write(ctx, c, "/registry", "good", 20))
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	stage.Backup(t, tenant, "b1")
	require.NoError(t, harness.Write(ctx, c, "/registry", "bad", 30))

	_, err = tenant.Restore(ctx, "r1", "b1", nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "r1", 5*time.Minute)
	require.NoError(t, err)

	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	stage.RequireAuthentication(t, c)
}
