package kamaji

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

func TestANetworkConflictsOnlyIfItCannotServeTheData(t *testing.T) {
	written, found := NetworkInKubeadmConfig(map[string]string{"ClusterConfiguration": `
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
networking:
  dnsDomain: cluster.local
  podSubnet: 10.244.0.0/16
  serviceSubnet: 10.97.0.0/16
`})
	require.True(t, found)

	type profile = map[string]any
	for _, c := range []struct {
		profile profile
		want    string
	}{
		{profile{}, ""},
		{profile{"serviceCidr": "10.97.0.0/16", "podCidr": "10.240.0.0/12", "clusterDomain": "cluster.local"}, ""},
		{profile{"serviceCidr": "10.96.0.0/16", "serviceCidrs": []any{"10.97.0.0/16", "fd00::/108"}}, ""},
		{profile{"serviceCidr": "10.96.0.0/12"}, "serviceCidr is 10.96.0.0/12, but the data need 10.97.0.0/16"},
		{profile{"serviceCidr": "10.97.0.0/24"}, "serviceCidr is 10.97.0.0/24, but the data need 10.97.0.0/16"},
		{profile{"podCidrs": []any{"10.243.0.0/16"}}, "podCidr is 10.243.0.0/16, but the data need 10.244.0.0/16"},
		{profile{"clusterDomain": "cozy.local"}, "clusterDomain is cozy.local, but the data need cluster.local"},
	} {
		tcp := object("kamaji.clastix.io/v1alpha1", "TenantControlPlane", "kube", map[string]any{"networkProfile": c.profile})
		cluster := fake.NewClientBuilder().WithObjects(tcp).Build()
		now, err := NetworkOf(t.Context(), cluster, &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kube"})
		require.NoError(t, err)
		require.Equal(t, c.want, strings.TrimPrefix(strings.Join(now.Conflicts(written), "; "), "spec.networkProfile."), c.profile)
	}
}
