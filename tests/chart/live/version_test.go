package live

import (
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// Only the version that a member reports counts: an upgrade that it never started can be reverted.
func checksRunningVersions(t *testing.T, f *fixture) {
	const ns = "versions"
	f.install(t, ns, ecdsa(nil))
	member := &etcdv1alpha2.EtcdMember{Namespace: ns, Name: "etcd-a"}
	member.Spec.ClusterName = "etcd"
	member.Spec.ClusterToken = "t"
	member.Spec.InitialCluster = "i"
	member.Spec.Version = "3.7.0"
	require.NoError(t, f.Client.Create(t.Context(), member))
	runs := func(version string) {
		member.Status.Version = version
		require.NoError(t, f.Client.Status().Update(t.Context(), member))
	}
	next := ecdsa(values{"version": "3.7.0"})

	runs("3.6.5")
	require.ErrorContains(t, f.upgrade(t, ns, next), "members run 3.6.5, these values give 3.7.0, and etcd 3.7 requires 3.6.11")
	runs("3.6.11")
	require.NoError(t, f.upgrade(t, ns, next))
	require.NoError(t, f.upgrade(t, ns, ecdsa(nil)), "revert before the member has started 3.7")
	require.NoError(t, f.upgrade(t, ns, next))
	runs("3.7.0")
	require.ErrorContains(t, f.upgrade(t, ns, ecdsa(nil)), "does not start on data of a newer minor")
}
