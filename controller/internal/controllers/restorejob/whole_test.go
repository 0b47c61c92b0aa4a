package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoMethodReplacesAWholeControlPlaneWithAStateThatIsNot(t *testing.T) {
	t.Parallel()
	r := newReviewFixture(t)
	r.artifacts = r
	ns, _ := r.createKube("a", 0)
	r.put(`{"metadata":{"uid":"1"}}`, "/a_kube/namespaces/kube-system", "/a_kube/configmaps/kube-system/kubeadm-config",
		"/a_kube/configmaps/kube-system/cluster-autoscaler-status")
	r.backUp(nil, ns)
	r.put(`{"metadata":{"uid":"2"}}`, adminRoleOf("a_kube"), "/a_kube/secrets/shop/password")
	before := r.values()

	for options, ready := range map[string]string{
		`"controlPlane":"kube"`: "False/PrefixNotFound",
		`"method":"Live"`:       "False/PrefixNotFound",
		dryReplace:              "False/ControlPlaneAtRisk",
	} {
		job, _ := r.restore(options)
		require.Equal(t, ready, condition(job, "Ready"), "%s: %s", options, job.Status.Message)
	}
	require.Equal(t, before, r.values())
}
