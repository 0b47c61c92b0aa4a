package stage

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// EnableAuthentication enables etcd's authentication by certificates alone: root gets no password, and the EtcdCluster
// gets no spec.auth.
func EnableAuthentication(t testing.TB, c *clientv3.Client) {
	t.Helper()
	ctx := t.Context()
	_, err := c.RoleAdd(ctx, "root")
	require.NoError(t, err)
	_, err = c.UserAddWithOptions(ctx, "root", "", &clientv3.UserAddOptions{NoPassword: true})
	require.NoError(t, err)
	_, err = c.UserGrantRole(ctx, "root", "root")
	require.NoError(t, err)
	_, err = c.AuthEnable(ctx)
	require.NoError(t, err)
}

// RequireAuthentication checks that etcd's authentication is enabled.
func RequireAuthentication(t testing.TB, c *clientv3.Client) {
	t.Helper()
	status, err := c.AuthStatus(t.Context())
	require.NoError(t, err)
	require.True(t, status.Enabled, "etcd's authentication is off")
}
