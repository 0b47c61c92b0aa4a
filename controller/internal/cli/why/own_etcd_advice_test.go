package why

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

func TestTheRemediesForAnOwnEtcdNameNoChartValue(t *testing.T) {
	const name = "kubernetes-prod-etcd"
	own := func(readyMembers int, available, reason string) string {
		return strings.Replace(cluster(readyMembers, available, reason), "etcd {",
			name+" {metadata: {labels: {helm.toolkit.fluxcd.io/name: kubernetes-prod}}, ", 1)
	}
	crashing := func(pod string) []string {
		return []string{
			own(0, "False", "QuorumLost"),
			`EtcdMember m {spec: {clusterName: ` + name + `}}`,
			`Pod m {metadata: {labels: {etcd-operator.cozystack.io/cluster: ` + name + `}}, ` + pod + `}`,
		}
	}
	denied := func(reason string) []string {
		return []string{
			own(3, "True", "QuorumHealthy"),
			`EtcdOpsRequest r {spec: {clusterRef: {name: ` + name + `}, type: Defragment}, ` + status("Denied", reason, "denied") + `}`,
		}
	}
	const theCluster, theRequest = "etcdcluster/" + name, "etcdops/r"

	for incident, c := range map[string]struct {
		scene     scene
		arg, want string
	}{
		"full database": {
			scene{alarms: []remedies.Alarm{{Type: "NOSPACE"}}, objects: []string{own(3, "True", "QuorumHealthy")}},
			theCluster, manual.OwnEtcdSettings,
		},
		"out of memory": {
			scene{log: "starting", objects: crashing(strings.Replace(crashed, "exitCode: 1", "exitCode: 137, reason: OOMKilled", 1))},
			theCluster, manual.OwnEtcdSettings,
		},
		"full volume": {
			scene{log: "panic: write db: no space left on device", objects: crashing(crashed)},
			theCluster, manual.OwnEtcdSettings,
		},
		"no space to defragment": {scene{objects: denied("NotEnoughSpace")}, theRequest, manual.OwnEtcdSettings},
		"only member":            {scene{objects: denied("OnlyMember")}, theRequest, "etcd.replicas"},
	} {
		t.Run(incident, func(t *testing.T) {
			_, output := c.scene.explain(t, c.arg)
			require.Contains(t, output, c.want)
			require.NotRegexp(t, "chart value|allowDowntime", output)
		})
	}
}
