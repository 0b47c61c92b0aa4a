package stage

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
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

// AwaitIsolation waits until the controller reports the state of a shared etcd's authentication, with a message that
// contains the given text. The controller enables authentication some time after the second control plane is created, so
// a Backup that is taken without this wait may have either state.
func AwaitIsolation(t testing.TB, tenant *harness.Tenant, state protectionv1alpha1.Authentication, message string) {
	t.Helper()
	p := &protectionv1alpha1.EtcdProtection{}
	err := tenant.Await(t.Context(), tenant.EtcdName(), p, 2*time.Minute, func() bool {
		got := p.Status.Isolation
		return got != nil && got.Authentication == state && strings.Contains(got.Message, message)
	})
	require.NoError(t, err, "%+v", p.Status.Isolation)
}
