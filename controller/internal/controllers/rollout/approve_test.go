package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

func toVersion(version string) func(*etcdv1alpha2.EtcdClusterSpec) {
	return func(s *etcdv1alpha2.EtcdClusterSpec) { oneReplica(s); s.Version = version }
}

// patched creates clusters with a pending patch upgrade, one after the other, and reconciles each.
func (p *platform) patched(mode string, names ...string) {
	for _, name := range names {
		p.cluster(name, mode, toVersion("3.6.16"))
		p.reconcileCluster(name)
	}
}

// requestOf returns the only request of a cluster after a reconcile.
func (p *platform) requestOf(cluster string) *opsv1alpha1.EtcdOpsRequest {
	p.Helper()
	p.reconcileCluster(cluster)
	var found []*opsv1alpha1.EtcdOpsRequest
	for _, r := range p.requests() {
		if r.Spec.ClusterRef.Name == cluster {
			found = append(found, &r)
		}
	}
	require.Len(p, found, 1)
	return found[0]
}

func (p *platform) requireWithheld(cluster, reason, text string) {
	p.Helper()
	request := p.requestOf(cluster)
	require.True(p, request.AwaitsApproval())
	c := meta.FindStatusCondition(request.Status.Conditions, "AutoApproved")
	require.NotNil(p, c)
	require.Equal(p, reason, c.Reason)
	require.Contains(p, c.Message, text)
}

func TestRequestsThatATenantApprovedTakeNoSlot(t *testing.T) {
	p := newPlatform(t)
	for i := range p.MaxChanging {
		forged := &opsv1alpha1.EtcdOpsRequest{
			Namespace: fmt.Sprint("other-", i), Name: "forged", Labels: map[string]string{opsv1alpha1.LabelEdited: "etcd"},
			Annotations: map[string]string{opsv1alpha1.AnnotationApproved: opsv1alpha1.ChangesAutomatic}}
		forged.Spec.ClusterRef.Name = "a/b"
		require.NoError(t, p.Create(t.Context(), forged))
	}
	p.patched(opsv1alpha1.ChangesAutomatic, "etcd")
	require.False(t, p.requestOf("etcd").AwaitsApproval())
}

func TestANamespaceGetsOneSlotAndWaitingRequestsReportIt(t *testing.T) {
	p := newPlatform(t)
	p.MaxChanging = 2
	p.patched(opsv1alpha1.ChangesAutomatic, "a", "a.2", "a.3", "b", "c")
	require.Len(t, p.approved(), 2)
	require.False(t, p.requestOf("b").AwaitsApproval())
	p.requireWithheld("a.2", "WaitingForSlot", "one cluster per namespace")
	p.requireWithheld("c", "WaitingForSlot", "at most 2 clusters")
	require.Contains(t, p.condition("c").Message, "Waiting for a slot")

	update(p, "c", p.requestOf("c").Name, &opsv1alpha1.EtcdOpsRequest{}, func(r *opsv1alpha1.EtcdOpsRequest) {
		r.Annotations = map[string]string{opsv1alpha1.AnnotationApproved: "true"}
	})
	require.Empty(t, p.requestOf("c").Status.Conditions, "it was approved manually and waits no longer")
}

func TestARequestThatOnlyWaitsGivesUpItsSlot(t *testing.T) {
	for _, started := range []bool{false, true} {
		p := newPlatform(t)
		p.MaxChanging = 1
		p.patched(opsv1alpha1.ChangesAutomatic, "broken", "healthy")
		stuck := p.requestOf("broken")
		if stuck.Status.WaitingSince = (&metav1.Time{Time: p.now}); started {
			stuck.Status.StartedAt = stuck.Status.WaitingSince
		}
		require.NoError(t, p.Status().Update(t.Context(), stuck))
		require.Equal(t, started, p.requestOf("healthy").AwaitsApproval(), "a short wait during a rollout keeps the slot")
		p.now = p.now.Add(time.Minute)
		require.False(t, p.requestOf("healthy").AwaitsApproval())
	}
}

func TestScalingFromACommitNeedsASlot(t *testing.T) {
	p := newPlatform(t)
	p.MaxChanging = 0
	c := p.cluster("etcd", opsv1alpha1.ChangesManual, oneReplica)
	update(p, "etcd", "etcd", c, func(c *etcdv1alpha2.EtcdCluster) { c.Annotations[gitopsv1alpha1.AnnotationWrapper] = "" })
	scaling := &opsv1alpha1.EtcdOpsRequest{
		Namespace: c.Namespace, Name: "scale", Labels: map[string]string{opsv1alpha1.LabelEdited: c.Name},
		Annotations: map[string]string{"cozy-etcd.io/auto-approve": "true"}}
	scaling.Spec.ClusterRef.Name = c.Name
	scaling.Spec.Type = opsv1alpha1.HorizontalScaling
	require.NoError(t, p.Create(t.Context(), scaling))
	p.requireWithheld("etcd", "WaitingForApproval", "maxChangingClusters is 0")
	p.MaxChanging = 1
	require.False(t, p.requestOf("etcd").AwaitsApproval())
}

func TestADeniedEditIsRetriedOnceItsCauseIsGone(t *testing.T) {
	type cluster = etcdv1alpha2.EtcdCluster
	for name, c := range map[string]struct {
		reason string
		remedy func(*platform)
	}{
		"downtime allowed": {opsv1alpha1.ReasonDowntimeNotAllowed, func(p *platform) {
			update(p, "etcd", "etcd", &cluster{}, func(c *cluster) { c.Annotations["cozy-etcd.io/allow-downtime"] = "true" })
		}},
		"scaled out": {opsv1alpha1.ReasonDowntimeNotAllowed, func(p *platform) {
			update(p, "etcd", "etcd", &cluster{}, func(c *cluster) { c.Spec.Replicas = new(int32(3)) })
		}},
		"member recovered": {opsv1alpha1.ReasonOthersNotHealthy, func(p *platform) {
			update(p, "etcd", "etcd-a", &etcdv1alpha2.EtcdMember{}, func(m *etcdv1alpha2.EtcdMember) {
				m.Status.Conditions[0].LastTransitionTime.Time = p.now
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlatform(t)
			p.patched(opsv1alpha1.ChangesAutomatic, "etcd")
			denied := p.requestOf("etcd")
			denied.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: c.reason}}
			p.end(*denied, opsv1alpha1.Denied)
			p.now = p.now.Add(time.Minute)
			require.Equal(t, denied.UID, p.requestOf("etcd").UID)
			c.remedy(p)
			p.reconcileCluster("etcd")
			require.NotEqual(t, denied.UID, p.requestOf("etcd").UID)
			require.Len(t, p.approved(), 1)
		})
	}
}

func TestTheChangesPolicyIsReadInAnySpelling(t *testing.T) {
	p := newPlatform(t)
	p.patched(" AUTOMATIC", "automatic")
	p.patched("off", "off")
	p.patched("Automatc", "typo")
	require.Len(t, p.requests(), 2)
	require.False(t, p.requestOf("automatic").AwaitsApproval())
	require.True(t, p.requestOf("typo").AwaitsApproval())
	require.Contains(t, p.condition("typo").Message, `is "Automatc", which is treated as Manual`)
}

func TestLaterRequestsOfAnAutomaticRolloutAreQueued(t *testing.T) {
	p := newPlatform(t)
	p.cluster("etcd", opsv1alpha1.ChangesAutomatic, func(spec *etcdv1alpha2.EtcdClusterSpec) {
		editAll(spec)
		spec.Version = "3.7.0" // A minor upgrade shares no restart.
	})
	reasons := func() (all []string) {
		p.reconcileCluster("etcd")
		for _, request := range p.requests() {
			if c := meta.FindStatusCondition(request.Status.Conditions, opsv1alpha1.ConditionAutoApproved); c != nil {
				all = append(all, c.Reason)
			}
		}
		return all
	}

	for range 2 {
		require.ElementsMatch(t, []string{"SlotGranted", "SlotShared", "WaitingForSlot"}, reasons())
	}

	p.editCluster(func(c *etcdv1alpha2.EtcdCluster) {
		c.Annotations[opsv1alpha1.AnnotationChanges] = opsv1alpha1.ChangesManual
	})
	require.Equal(t, []string{"SlotGranted"}, reasons())
}
