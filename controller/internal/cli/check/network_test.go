package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
)

func TestAnOwnEtcdNeedsTheSystemLabelOnTheControllersNamespace(t *testing.T) {
	rowsWith := func(release string, labels map[string]string) []result {
		i := newInstallation(t)
		i.Others = append(i.Others, &corev1.Namespace{Name: "system", Labels: labels}, &etcdv1alpha2.EtcdCluster{
			Namespace: "a", Name: release + "-etcd", Labels: map[string]string{fluxv2.LabelName: release},
		})
		return slices.DeleteFunc(i.check(t), func(r result) bool { return r.Name != "Network" })
	}

	rows := rowsWith("kubernetes-prod", nil)
	require.Len(t, rows, 1)
	require.Equal(t, failed, rows[0].Outcome)
	require.Contains(t, rows[0].Failures[0], "kubectl label namespace system cozystack.io/system=true")

	require.Equal(t, passed, rowsWith("kubernetes-prod", map[string]string{"cozystack.io/system": "true"})[0].Outcome)
	require.Empty(t, rowsWith("other", nil))
}
