package rollout

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

func TestAScaleInContinuesAfterTheDeadlineOnlyIfAllMembersAreReady(t *testing.T) {
	for name, c := range map[string]struct {
		replicas     int32
		crashing     []string
		deadlineIn   time.Duration
		wantExtended bool
	}{
		"all are ready":               {replicas: 1, deadlineIn: -time.Hour, wantExtended: true},
		"two of three crash":          {replicas: 1, deadlineIn: -time.Hour, crashing: []string{"a-a", "a-b"}},
		"one of three crashes":        {replicas: 1, deadlineIn: -time.Hour, crashing: []string{"a-a"}},
		"the deadline has not passed": {replicas: 1, deadlineIn: time.Minute},
		"no member is left to remove": {replicas: 3, deadlineIn: -time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlatform(t)
			cluster := p.cluster("a", "Manual", func(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Replicas = &c.replicas })
			for _, member := range []string{"a-b", "a-c"} {
				p.addMember(cluster, &etcdv1alpha2.EtcdMember{
					Name: member,
					Spec: etcdv1alpha2.EtcdMemberSpec{Version: cluster.Spec.Version, Resources: cluster.Spec.Resources},
				})
			}
			for _, member := range c.crashing {
				update(p, "a", member, &corev1.Pod{}, func(pod *corev1.Pod) {
					pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
				})
			}
			deadline := p.now.Add(c.deadlineIn)
			p.editStuckCluster(func(cluster *etcdv1alpha2.EtcdCluster) {
				cluster.Status.ProgressDeadline = &metav1.Time{Time: deadline}
			})

			p.reconcileCluster("a")

			if c.wantExtended {
				deadline = p.now.Add(deadlineExtension)
			}
			require.NoError(t, p.Get(t.Context(), keyOf("a"), cluster))
			require.Equal(t, deadline, cluster.Status.ProgressDeadline.UTC())
		})
	}
}
