package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// condition reconciles a cluster and returns its MembersCurrent condition.
func (p *platform) condition(name string) *metav1.Condition {
	p.Helper()
	p.reconcileCluster(name)
	c := &etcdv1alpha2.EtcdCluster{}
	require.NoError(p, p.Get(p.Context(), keyOf(name), c))
	require.NotNil(p, meta.FindStatusCondition(c.Status.Conditions, etcdv1alpha2.ConditionAvailable), "the operator's condition is kept")
	return meta.FindStatusCondition(c.Status.Conditions, ConditionMembersCurrent)
}

func oneReplica(spec *etcdv1alpha2.EtcdClusterSpec) { spec.Replicas = ptr.To[int32](1) }

func TestTheClusterReportsWhetherItsSpecIsRolledOut(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, func(s *etcdv1alpha2.EtcdClusterSpec) {
		oneReplica(s)
		s.Version = "3.6.16"
	})
	require.Equal(t, "Pending", p.condition("etcd").Reason)
	one := p.approved()[0]
	p.end(one, opsv1alpha1.Failed)
	failed := p.condition("etcd")
	require.Equal(t, "Failed", failed.Reason)
	require.Contains(t, failed.Message, one.Name)

	m := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, p.Get(t.Context(), types.NamespacedName{Namespace: "etcd", Name: "etcd-a"}, m))
	m.Spec.Version = "3.6.16"
	require.NoError(t, p.Update(t.Context(), m))
	one = p.requests()[0]
	one.Status.StartedAt = &metav1.Time{Time: p.now}
	p.end(one, opsv1alpha1.Progressing)
	require.Equal(t, "Progressing", p.condition("etcd").Reason, "it still waits for healthy members")
	p.end(p.requests()[0], opsv1alpha1.Successful)
	require.Equal(t, metav1.ConditionTrue, p.condition("etcd").Status)
	before := p.writes
	p.reconcileCluster("etcd")
	require.Equal(t, before, p.writes)

	p.cluster("more", "", func(*etcdv1alpha2.EtcdClusterSpec) {})
	require.Equal(t, "WaitingForMember", p.condition("more").Reason)
	p.cluster("off", opsv1alpha1.ChangesOff, oneReplica)
	require.Nil(t, p.condition("off"))
}

func TestAnEditYieldsOnlyToAnAutoscalerThatHasChangedAPod(t *testing.T) {
	memory := func(amount string) corev1.ResourceRequirements {
		list := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(amount)}
		return corev1.ResourceRequirements{Limits: list, Requests: list}
	}
	annotated := map[string]string{"vpaUpdates": "Pod resources updated by vpa: container 0: "}
	for name, c := range map[string]struct {
		mode, podMemory string
		annotations     map[string]string
		yields          bool
	}{
		"it has changed the Pod":        {mode: "Initial", podMemory: "700Mi", annotations: annotated, yields: true},
		"it has never seen the Pod":     {mode: "Initial", podMemory: "512Mi"},
		"it has only annotated the Pod": {mode: "Initial", podMemory: "512Mi", annotations: annotated},
		"something else changed it":     {mode: "Initial", podMemory: "700Mi"},
		"it is off by now":              {mode: "Off", podMemory: "700Mi", annotations: annotated},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlatform(t)
			p.cluster("etcd", "", func(s *etcdv1alpha2.EtcdClusterSpec) {
				oneReplica(s)
				s.Resources = memory("1Gi")
			})
			update(p, "etcd", "etcd-a", &corev1.Pod{}, func(pod *corev1.Pod) {
				pod.Annotations = c.annotations
				pod.Spec.Containers = []corev1.Container{{Name: "etcd", Resources: memory(c.podMemory)}}
			})
			require.NoError(t, p.Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
				"apiVersion": "autoscaling.k8s.io/v1",
				"kind":       "VerticalPodAutoscaler",
				"metadata":   map[string]any{"namespace": "etcd", "name": "vpa"},
				"spec": map[string]any{
					"targetRef":    map[string]any{"kind": "EtcdCluster", "name": "etcd"},
					"updatePolicy": map[string]any{"updateMode": c.mode},
				},
			}}))

			current := p.condition("etcd")
			if !c.yields {
				require.Equal(t, metav1.ConditionFalse, current.Status)
				require.Len(t, p.requests(), 1)
				return
			}
			require.Equal(t, ReasonResourcesAutoscaled, current.Reason)
			require.Equal(t, metav1.ConditionTrue, current.Status)
			require.Contains(t, current.Message, `VerticalPodAutoscaler "vpa" (mode Initial) owns the resources`)
			require.Empty(t, p.requests())
		})
	}
}

func TestTheClusterWarnsOfAVersionThatWouldNotFit(t *testing.T) {
	p := newPlatform(t)
	p.cluster("far", "", func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.8.0" })
	require.Contains(t, p.condition("far").Message, "Scaling or a lost member would now start etcd 3.8.0, which does not fit 3.6.11")
	p.cluster("near", "", func(s *etcdv1alpha2.EtcdClusterSpec) { s.Version = "3.7.0" })
	require.NotContains(t, p.condition("near").Message, "does not fit")
}

func TestMembersCurrentFollowsTheMembers(t *testing.T) {
	type member = etcdv1alpha2.EtcdMember
	for want, disturb := range map[string]func(*platform){
		"Members: 0 ready, 1 present, 1 desired": func(p *platform) {
			update(p, "etcd", "etcd-a", &member{}, func(m *member) { m.Status.IsVoter = false })
		},
		"once they are deleted: etcd-a": func(p *platform) {
			update(p, "etcd", "etcd-a", &corev1.Pod{}, func(pod *corev1.Pod) { pod.Status.Phase = corev1.PodSucceeded })
		},
		"Pods that are not ready: etcd-a": func(p *platform) {
			update(p, "etcd", "etcd-a", &corev1.Pod{}, func(pod *corev1.Pod) {
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
			})
		},
		"UpdateVersion: Pending": func(p *platform) {
			update(p, "etcd", "etcd-a", &corev1.Pod{}, func(pod *corev1.Pod) {
				limits := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("512Mi")}
				pod.Spec.Containers = []corev1.Container{
					{Name: "etcd", Image: "etcd:v3.6.10", Resources: corev1.ResourceRequirements{Limits: limits}},
				}
			})
		},
		"status.observed, with version 3.7.0": func(p *platform) {
			update(p, "etcd", "etcd", &etcdv1alpha2.EtcdCluster{}, func(c *etcdv1alpha2.EtcdCluster) {
				c.Status.Observed = &etcdv1alpha2.ObservedSpec{Version: "3.7.0", Replicas: 1, Resources: c.Spec.Resources}
			})
		},
	} {
		t.Run(want, func(t *testing.T) {
			p := newPlatform(t)
			p.cluster("etcd", "", oneReplica)
			require.Equal(t, metav1.ConditionTrue, p.condition("etcd").Status)
			disturb(p)
			require.Equal(t, metav1.ConditionFalse, p.condition("etcd").Status)
			require.Contains(t, p.condition("etcd").Message, want)
		})
	}
}

func TestAClusterScaledToZeroIsCurrentAndGetsNoRequests(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, func(s *etcdv1alpha2.EtcdClusterSpec) {
		s.Replicas = ptr.To[int32](0)
		s.Version = "3.6.16"
	})
	require.Equal(t, metav1.ConditionFalse, p.condition("etcd").Status, "the member still runs")
	update(p, "etcd", "etcd-a", &etcdv1alpha2.EtcdMember{}, func(m *etcdv1alpha2.EtcdMember) { m.Spec.Dormant = true })
	require.NoError(t, p.Delete(t.Context(), &corev1.Pod{Namespace: "etcd", Name: "etcd-a"}))
	require.Equal(t, metav1.ConditionTrue, p.condition("etcd").Status)
	require.Empty(t, p.requests())
}

func TestAnIncompleteUpgradeIsReportedAndCanBeReverted(t *testing.T) {
	p := newPlatform(t)
	c := p.cluster("etcd", "", func(*etcdv1alpha2.EtcdClusterSpec) {})
	upgraded := &etcdv1alpha2.EtcdMember{Name: "etcd-b"}
	upgraded.Spec.Version = "3.7.0"
	upgraded.Spec.Resources = c.Spec.Resources
	p.addMember(c, upgraded)
	require.NotContains(t, p.condition("etcd").Message, "does not fit")
	require.NoError(t, p.Get(t.Context(), keyOf("etcd"), c))
	require.True(t, meta.IsStatusConditionTrue(c.Status.Conditions, "MixedVersions"))

	update(p, "etcd", "etcd-a", &etcdv1alpha2.EtcdMember{}, func(m *etcdv1alpha2.EtcdMember) { m.Status.Version = "3.7.0" })
	require.Contains(t, p.condition("etcd").Message, "does not fit")
	require.NoError(t, p.Get(t.Context(), keyOf("etcd"), c))
	require.Nil(t, meta.FindStatusCondition(c.Status.Conditions, "MixedVersions"))
}

func TestAFailedRequestRecordsTheGenerationThatItBlocks(t *testing.T) {
	p := newPlatform(t)
	c := p.cluster("etcd", opsv1alpha1.ChangesAutomatic, editAll)
	p.reconcileCluster("etcd")
	p.reconcileCluster("etcd")
	failed := p.approved()[0]
	p.end(failed, opsv1alpha1.Failed)
	for _, generation := range []int64{2, 4} {
		require.NoError(t, p.Get(t.Context(), keyOf("etcd"), c))
		c.Generation = generation
		require.NoError(t, p.Update(t.Context(), c))
		require.Equal(t, generation, p.condition("etcd").ObservedGeneration)
		for _, r := range p.requests() {
			require.Equal(t, r.Name == failed.Name, r.Status.BlocksGeneration == generation, r.Name)
		}
	}
}
