package volumes

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

// The annotation is a sample of format 17. Do not update it.
func TestAStoredHoldOfADeletedClaimNamesItsCluster(t *testing.T) {
	pv := &corev1.PersistentVolume{Annotations: map[string]string{
		"cozy-etcd.io/kept-for-cluster": `{"namespace":"tenant-a","cluster":"etcd","clusterUID":"5c1f","lineage":"77ab"}`,
	}}
	require.True(t, hasClaimHold(pv))
	held, err := claimHoldOf(pv)
	require.NoError(t, err)
	require.Equal(t, claimHold{Namespace: "tenant-a", Cluster: "etcd", ClusterUID: "5c1f", Lineage: "77ab"}, held)
}
