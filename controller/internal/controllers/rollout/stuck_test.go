package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

var (
	noNode = corev1.PodStatus{
		Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Reason: corev1.PodReasonUnschedulable}},
	}
	wrongAffinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}}
	stuckKey      = client.ObjectKey{Namespace: "a", Name: "a-b"}
)

// withCorrectedAffinity returns a cluster "a" whose second member fits no node. The spec no longer has that affinity.
func withCorrectedAffinity(t *testing.T, policy string) *platform {
	p := newPlatform(t)
	cluster := p.cluster("a", policy, func(*etcdv1alpha2.EtcdClusterSpec) {})
	p.addMember(cluster, &etcdv1alpha2.EtcdMember{Name: stuckKey.Name})
	p.editStuckMember(func(m *etcdv1alpha2.EtcdMember) {
		m.Spec.Version = cluster.Spec.Version
		m.Spec.Affinity = wrongAffinity
		m.Status = etcdv1alpha2.EtcdMemberStatus{}
	})
	update(p, "a", stuckKey.Name, &corev1.Pod{}, func(pod *corev1.Pod) { pod.Status = noNode })
	p.editStuckCluster(func(c *etcdv1alpha2.EtcdCluster) {
		c.Status.Observed = &etcdv1alpha2.ObservedSpec{
			Version:   c.Spec.Version,
			Replicas:  3,
			Resources: c.Spec.Resources,
			Affinity:  wrongAffinity,
		}
		c.Status.ProgressDeadline = &metav1.Time{Time: p.now.Add(time.Hour)}
	})
	return p
}

func (p *platform) editStuckCluster(edit func(*etcdv1alpha2.EtcdCluster)) {
	update(p, "a", "a", &etcdv1alpha2.EtcdCluster{}, edit)
}

func (p *platform) editStuckMember(edit func(*etcdv1alpha2.EtcdMember)) {
	update(p, "a", stuckKey.Name, &etcdv1alpha2.EtcdMember{}, edit)
}

func TestAMemberThatCannotStartFollowsACorrection(t *testing.T) {
	hasServed := func(p *platform) {
		p.editStuckMember(func(m *etcdv1alpha2.EtcdMember) { m.Status.MemberID = "1" })
	}
	editedBeforeTheOutage := func(p *platform) {
		hasServed(p)
		p.editStuckCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Status.Observed.Affinity = c.Spec.Affinity })
		p.edited["a"] = p.now.Add(time.Minute) // another field was edited since
	}
	for _, c := range []struct {
		name          string
		policy        string
		arrange       func(*platform)
		wantCorrected bool
		wantExpired   bool
	}{
		{name: "a joining member", wantCorrected: true, wantExpired: true},
		{name: "changes are off", policy: "Off"},
		{
			name: "the scale-up is reverted",
			arrange: func(p *platform) {
				p.editStuckCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Spec.Replicas = new(int32(1)) })
			},
			wantExpired: true,
		},
		{
			name: "before the first start",
			arrange: func(p *platform) {
				p.editStuckCluster(func(c *etcdv1alpha2.EtcdCluster) { c.Status.ClusterID = "" })
			},
			wantCorrected: true,
		},
		{
			name: "a request is restarting the member",
			arrange: func(p *platform) {
				p.editStuckMember(func(m *etcdv1alpha2.EtcdMember) {
					m.Annotations = map[string]string{opsv1alpha1.AnnotationUnderWay: "{}"}
				})
			},
			wantExpired: true,
		},
		{name: "a voter after an edit", policy: "Automatic", arrange: hasServed, wantCorrected: true},
		{name: "a voter with an old edit", policy: "Automatic", arrange: editedBeforeTheOutage},
		{name: "a voter without approval", policy: "Manual", arrange: hasServed},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := withCorrectedAffinity(t, c.policy)
			if c.arrange != nil {
				c.arrange(p)
			}

			p.reconcileCluster("a")

			member := &etcdv1alpha2.EtcdMember{}
			require.NoError(t, p.Get(t.Context(), stuckKey, member))
			require.Equal(t, c.wantCorrected, member.Spec.Affinity == nil, "the member is corrected")
			podDeleted := apierrors.IsNotFound(p.Get(t.Context(), stuckKey, &corev1.Pod{}))
			require.Equal(t, c.wantCorrected, podDeleted, "its Pod is deleted")

			cluster := &etcdv1alpha2.EtcdCluster{}
			require.NoError(t, p.Get(t.Context(), keyOf("a"), cluster))
			require.Equal(t, c.wantExpired, cluster.Status.ProgressDeadline.Time.Before(p.now), "the deadline has passed")
		})
	}
}

func TestACorrectionKeepsAPodThatHoldsATerminatingClaim(t *testing.T) {
	for node, wantKept := range map[string]bool{"node1": true, "": false} {
		p := withCorrectedAffinity(t, "Automatic")
		member := &etcdv1alpha2.EtcdMember{}
		p.editStuckMember(func(m *etcdv1alpha2.EtcdMember) { member = m })
		update(p, "a", stuckKey.Name, &corev1.Pod{}, func(pod *corev1.Pod) {
			if pod.Spec.NodeName = node; node != "" {
				noImage := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}}
				pod.Status.Conditions = nil
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "etcd", State: noImage}}
			}
		})
		owner := metav1.NewControllerRef(member, etcdv1alpha2.GroupVersion.WithKind("EtcdMember"))
		claim := &corev1.PersistentVolumeClaim{
			Namespace: "a", Name: "data-a-b", Labels: member.Labels,
			OwnerReferences: []metav1.OwnerReference{*owner}, Finalizers: []string{"kubernetes.io/pvc-protection"}}
		require.NoError(t, p.Create(t.Context(), claim))
		require.NoError(t, p.Delete(t.Context(), claim))

		p.reconcileCluster("a")

		require.Equal(t, wantKept, p.Get(t.Context(), stuckKey, &corev1.Pod{}) == nil, "node %q", node)
	}
}

func TestTheOperatorIsNeverMadeToScaleDownPastTheQuorum(t *testing.T) {
	type member = etcdv1alpha2.EtcdMemberStatus
	joining := member{}
	down := member{MemberID: "1"}
	ready := member{MemberID: "1", Conditions: []metav1.Condition{{Type: "Ready", Status: metav1.ConditionTrue}}}

	for _, c := range []struct {
		name        string
		oldestFirst []member
		replicas    int
		want        bool
	}{
		{name: "a joining member leaves", oldestFirst: []member{ready, joining}, replicas: 1, want: true},
		{name: "the newest voter is down", oldestFirst: []member{ready, ready, down}, replicas: 1, want: true},
		{name: "two voters would have no quorum", oldestFirst: []member{ready, down, ready}, replicas: 1},
		{name: "a member that stays is down", oldestFirst: []member{down, ready, ready, joining}, replicas: 3},
		{name: "no member is stuck", oldestFirst: []member{ready, ready}, replicas: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			var members []rolloutdiff.Member
			for i, status := range c.oldestFirst {
				m := rolloutdiff.MemberOf(&etcdv1alpha2.EtcdMember{Status: status}, &corev1.Pod{})
				m.Name = fmt.Sprint(i)
				if len(status.Conditions) == 0 {
					m.Pod.Status = noNode
				}
				members = append(members, m)
			}
			require.Equal(t, c.want, rolloutdiff.OnlyStuckMembersBlock(members, c.replicas))
		})
	}
}

func TestAnInterruptedCorrectionDeletesOnlyTheOldPod(t *testing.T) {
	for name, c := range map[string]struct {
		correctedAfterPod time.Duration
		wantDeleted       bool
	}{
		"the old Pod": {correctedAfterPod: time.Second, wantDeleted: true},
		"the new Pod": {correctedAfterPod: -time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			p := withCorrectedAffinity(t, "Automatic")
			pod := &corev1.Pod{}
			require.NoError(t, p.Get(t.Context(), stuckKey, pod))
			p.reconcileCluster("a")

			p.now = p.now.Add(-c.correctedAfterPod)
			pod.ResourceVersion = ""
			require.NoError(t, p.Create(t.Context(), pod))
			p.reconcileCluster("a")

			require.Equal(t, c.wantDeleted, apierrors.IsNotFound(p.Get(t.Context(), stuckKey, &corev1.Pod{})))
		})
	}
}

func TestTheOperatorContinuesOnceAMemberHasStartedLate(t *testing.T) {
	for readyAfterDeadline, wantExtended := range map[time.Duration]bool{time.Minute: true, -time.Minute: false} {
		p := newPlatform(t)
		deadline := p.now.Add(-time.Hour)
		cluster := p.cluster("a", "Automatic", func(*etcdv1alpha2.EtcdClusterSpec) {})
		p.editStuckCluster(func(c *etcdv1alpha2.EtcdCluster) {
			c.Status.ProgressDeadline = &metav1.Time{Time: deadline}
			c.Status.Conditions = []metav1.Condition{{Type: "Progressing", Reason: "DeadlineExceeded"}}
		})
		update(p, "a", "a-a", &etcdv1alpha2.EtcdMember{}, func(m *etcdv1alpha2.EtcdMember) {
			m.Status.Conditions[0].LastTransitionTime.Time = deadline.Add(readyAfterDeadline)
		})

		p.reconcileCluster("a")

		require.NoError(t, p.Get(t.Context(), keyOf("a"), cluster))
		require.Equal(t, wantExtended, cluster.Status.ProgressDeadline.After(p.now))
	}
}
