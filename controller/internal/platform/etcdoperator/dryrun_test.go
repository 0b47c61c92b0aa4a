package etcdoperator

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// A JSON patch that appends to a list fails if the list is missing. The operator's Pods have these lists.
func TestAPolicyCanAppendAProxyToThePodsOfDryRuns(t *testing.T) {
	member := NewMember(&etcdv1alpha2.EtcdCluster{})
	member.Spec.Restore = &etcdv1alpha2.RestoreSpec{}

	for name, pod := range map[string]*corev1.Pod{
		"member without a source": MemberPod(member, Images{}),
		"agent":                   RestoreAgent.Pod("a", "https://store"),
	} {
		t.Run(name, func(t *testing.T) {
			restore := RestoreAgent.ContainerOf(pod)
			require.NotEmpty(t, restore.Env)
			require.NotEmpty(t, restore.VolumeMounts)
			require.NotEmpty(t, pod.Spec.Volumes)
		})
	}
}
