package clusterspec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func clusterWithSpec(t *testing.T, spec string) map[string]any {
	t.Helper()
	const header = "apiVersion: etcd-operator.cozystack.io/v1alpha2\nkind: EtcdCluster\nmetadata: {name: etcd}\n"
	cluster, err := FromManifest(header+"spec: "+spec, "etcd")
	require.NoError(t, err)
	return cluster
}

func TestAReleaseOnlyRaisesTheCapacity(t *testing.T) {
	const (
		small = `{storage: {size: 900Mi}, options: {quotaBackendBytes: 500000000},
  resources: {limits: {memory: 512Mi}, requests: {memory: 512Mi}}}`
		large = `{storage: {size: 8Gi}, options: {quotaBackendBytes: 6000000000},
  resources: {limits: {memory: 1Gi}, requests: {memory: 1Gi}}}`
	)
	for name, c := range map[string]struct{ backup, release, want string }{
		"raised after the Backup":       {backup: small, release: large, want: large},
		"raised by an autoscaler":       {backup: large, release: small, want: large},
		"no limit is added":             {backup: `{}`, release: `{resources: {limits: {memory: 1Gi}}}`, want: `{}`},
		"no request exceeds its limit":  {backup: small, release: `{resources: {requests: {memory: 1Gi}}}`, want: small},
		"an invalid quantity is unused": {backup: small, release: `{storage: {size: huge}}`, want: small},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := clusterWithSpec(t, c.backup)
			RaiseCapacity(cluster, clusterWithSpec(t, c.release))
			require.Equal(t, clusterWithSpec(t, c.want), cluster)
		})
	}
}

func TestDefaultsAndSpellingsAreNoDifferences(t *testing.T) {
	stored := clusterWithSpec(t, `{version: 3.6.11, replicas: 3, progressDeadlineSeconds: 600,
  storage: {size: 1Gi, medium: ""}, resources: {limits: {cpu: "1"}}, imagePullSecrets: [{name: old}]}`)
	rendered := clusterWithSpec(t, `{version: 3.6.18, storage: {size: 1024Mi}, resources: {limits: {cpu: 1000m}}}`)

	require.Equal(t, []string{"spec.imagePullSecrets", "spec.version"}, Differences(stored, rendered))
}
