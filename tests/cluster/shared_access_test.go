package cluster

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/env/portforward"
)

// TestSharedEtcdDoesNotIsolateControlPlanes checks the warning in docs/concepts/security.md.
func TestSharedEtcdDoesNotIsolateControlPlanes(t *testing.T) {
	c := connectParallel(t)
	c.needKamaji(t)
	tn := c.install(t, map[string]any{"replicas": 1})
	first := tn.startNamedControlPlane("first")
	second := tn.startNamedControlPlane("second")
	first.put("note", "unrelated")
	second.put("note", "old value")
	require.NotEqual(t, first.schema(), second.schema())

	secret := tn.secret(first.name + "-datastore-certificate").Data
	certificateOfFirst, err := tls.X509KeyPair(secret["server.crt"], secret["server.key"])
	require.NoError(t, err)
	member := tn.members()[0].Name
	forward := func(ctx context.Context, _ string) (net.Conn, error) {
		return portforward.Dial(ctx, tn.config, tn.key(member), 2379)
	}
	etcd, err := tn.memberClient(forward, member, certificateOfFirst, secret["ca.crt"])
	require.NoError(t, err)
	defer func() { _ = etcd.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	auth, err := etcd.AuthStatus(ctx)
	require.NoError(t, err)
	require.False(t, auth.Enabled)

	keyOfSecond := "/" + second.schema() + "/configmaps/default/note"
	stored, err := etcd.Get(ctx, keyOfSecond)
	require.NoError(t, err)
	require.Len(t, stored.Kvs, 1)
	// Both values have the same length, so the protobuf stays valid.
	_, err = etcd.Put(ctx, keyOfSecond, strings.Replace(string(stored.Kvs[0].Value), "old value", "new value", 1))
	require.NoError(t, err)
	require.Equal(t, "new value", second.get("note"))
}
