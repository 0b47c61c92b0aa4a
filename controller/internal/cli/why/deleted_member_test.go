package why

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestABrokenMemberIsDeletedOnlyBesideAQuorumAndAMemberThatStays(t *testing.T) {
	type state struct{ metadata, ready string }
	const deletion = `deletionTimestamp: "2030-01-01T11:00:00Z", finalizers: [example.com/operator]`
	healthy, broken := state{"", "True"}, state{"", "False"}
	deleted, deletedAndDown := state{deletion, "True"}, state{deletion, "False"}
	ownedBy := func(uid string) string {
		return fmt.Sprintf(`labels: {%s: etcd}, ownerReferences: [{uid: %s, controller: true}]`,
			etcdv1alpha2.LabelCluster, uid)
	}

	for name, c := range map[string]struct {
		members []state
		advised bool
	}{
		"the deleted member serves":   {[]state{broken, healthy, deleted}, true},
		"the deleted member is down":  {[]state{broken, healthy, deletedAndDown}, false},
		"no ready member stays":       {[]state{broken, deleted, deleted}, false},
		"the third member is gone":    {[]state{broken, deleted}, false},
		"too few members have a vote": {[]state{broken, broken, broken, healthy, deleted}, false},
	} {
		t.Run(name, func(t *testing.T) {
			objects := []string{cluster(1, "True", "QuorumAvailable")}
			for i, m := range c.members {
				member := fmt.Sprint("m", i)
				conditions := fmt.Sprintf(`conditions: [{type: Ready, status: %q}]`, m.ready)
				objects = append(objects,
					fmt.Sprintf(`EtcdMember %s {metadata: {%s, %s}, spec: {clusterName: etcd}, `+
						`status: {memberID: a, isVoter: true, %s}}`, member, ownedBy("etcd"), m.metadata, conditions),
					fmt.Sprintf(`Pod %s {metadata: {%s}, status: {%s}}`, member, ownedBy(member), conditions))
			}

			_, output := scene{objects: objects}.explain(t, "etcdcluster/etcd")

			if !c.advised {
				require.NotContains(t, output, "delete etcdmember")
				return
			}
			require.Contains(t, output, "kubectl delete etcdmember m0 -n ns")
			require.NotContains(t, output, "RecoverFromQuorumLoss")
		})
	}
}
