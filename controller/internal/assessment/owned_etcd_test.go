package assessment

import (
	"testing"

	"github.com/stretchr/testify/require"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

func TestTheOwnerOfAnEtcdIsNotToldToAskTheOwner(t *testing.T) {
	problemsOf := func(ownedEtcd string) []problem {
		result, _ := Application{
			Name:         "prod",
			ControlPlane: &kamajiv1alpha1.TenantControlPlane{},
			OwnedEtcd:    ownedEtcd,
			Etcd: &protectionv1alpha1.Assessment{
				Health:    protectionv1alpha1.NoQuorum,
				Attention: []problem{{Area: protectionv1alpha1.AreaService, Reason: protectionv1alpha1.ProblemDataLost}},
			},
		}.Assess()

		var aboutEtcd []problem
		for _, p := range result.Attention {
			if p.Reason == string(protectionv1alpha1.Unavailable) || p.Reason == protectionv1alpha1.ProblemDataLost {
				aboutEtcd = append(aboutEtcd, p)
			}
		}
		require.Len(t, aboutEtcd, 2)
		return aboutEtcd
	}

	for _, p := range problemsOf("kubernetes-prod-etcd") {
		require.NotContains(t, p.Message, "owner")
		require.Equal(t, []string{"status", "--etcd=kubernetes-prod-etcd"}, p.Command)
	}
	for _, p := range problemsOf("") {
		require.Contains(t, p.Message, "Ask the etcd's owner")
		require.Empty(t, p.Command)
	}
}
