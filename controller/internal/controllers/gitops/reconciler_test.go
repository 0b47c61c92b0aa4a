package gitops

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func scaleTo(n int32) func(*gitopsv1alpha1.Etcd) {
	return func(e *gitopsv1alpha1.Etcd) { e.Spec.Replicas = &n }
}

func annotate(name, value string) func(*gitopsv1alpha1.Etcd) {
	return func(e *gitopsv1alpha1.Etcd) { metav1.SetMetaDataAnnotation(&e.ObjectMeta, name, value) }
}

func memory(amount string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(amount)}
}

func TestDeletionWaitsWhileTheDataStoreIsInUse(t *testing.T) {
	const allow = "cozy-etcd.io/allow-deletion"
	for name, release := range map[string]func(*fakePlatform, *kamajiv1alpha1.TenantControlPlane){
		"control plane deleted": func(p *fakePlatform, controlPlane *kamajiv1alpha1.TenantControlPlane) {
			require.NoError(p, p.Delete(p.Context(), controlPlane))
		},
		"allowed on the Etcd": func(p *fakePlatform, _ *kamajiv1alpha1.TenantControlPlane) { p.commit(annotate(allow, "True")) },
		"allowed on the EtcdCluster": func(p *fakePlatform, _ *kamajiv1alpha1.TenantControlPlane) {
			cluster := p.cluster()
			cluster.Annotations[allow] = "true"
			require.NoError(p, p.Update(p.Context(), cluster))
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := newEtcd(1, map[string]string{gitopsv1alpha1.AnnotationDeletionPolicy: "Delete"})
			p := running(t, e)
			store := &kamajiv1alpha1.DataStore{Name: "store"}
			store.Spec.Driver = kamajiv1alpha1.DriverEtcd
			store.Spec.Endpoints = []string{"etcd.tenant.svc:2379"}
			controlPlane := &kamajiv1alpha1.TenantControlPlane{Namespace: "other", Name: "plane"}
			controlPlane.Spec.DataStore = store.Name
			require.NoError(t, p.Create(t.Context(), store))
			require.NoError(t, p.Create(t.Context(), controlPlane))

			require.NoError(t, p.Delete(t.Context(), e))
			ready := p.settle()
			require.Nil(t, p.cluster().DeletionTimestamp)
			require.Equal(t, "DataStoreInUse", ready.Reason)
			require.Contains(t, ready.Message, "1 control plane, such as other/plane")

			release(p, controlPlane)
			require.Nil(t, p.settle())
			require.True(t, apierrors.IsNotFound(p.Get(t.Context(), etcdKey, &etcdv1alpha2.EtcdCluster{})))
		})
	}
}

func TestScalingWaitsForApprovalAndIsWithdrawnOnRevert(t *testing.T) {
	p := running(t, newEtcd(3, nil))
	p.commit(scaleTo(5))
	request := p.requests()[0]
	require.True(t, request.AwaitsApproval(), "the approval is left to the controller that counts the slots")
	request.Status.Conditions = []metav1.Condition{{Type: "AutoApproved", Status: metav1.ConditionFalse, Message: "Waiting for a slot"}}
	require.NoError(t, p.Status().Update(t.Context(), &request))
	require.Contains(t, p.settle().Message, "Waiting for a slot")

	require.Equal(t, gitopsv1alpha1.ReasonCurrent, p.commit(scaleTo(3)).Reason)
	require.Empty(t, p.requests())
}

func TestScalingUpFromZeroDoesNotWaitForARollout(t *testing.T) {
	p := running(t, newEtcd(1, nil))
	require.Equal(t, gitopsv1alpha1.ReasonWaitingForMembers, p.commit(scaleTo(0)).Reason, "the member still runs")
	member := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, p.Get(t.Context(), client.ObjectKey{Namespace: "tenant", Name: "etcd-0"}, member))
	member.Spec.Dormant = true
	require.NoError(t, p.Update(t.Context(), member))
	require.NoError(t, p.DeleteAllOf(t.Context(), &corev1.Pod{}, client.InNamespace("tenant")))
	require.Equal(t, gitopsv1alpha1.ReasonCurrent, p.settle().Reason)

	p.commit(func(e *gitopsv1alpha1.Etcd) {
		e.Spec.Replicas = new(int32(3))
		e.Spec.Resources.Limits = memory("1Gi")
	})
	require.EqualValues(t, 3, *p.cluster().Spec.Replicas)
	require.Equal(t, "1Gi", p.cluster().Spec.Resources.Limits.Memory().String())
}

// deniedUpdate commits a new version to a running cluster, and denies the request for it.
func deniedUpdate(t *testing.T, replicas int32, reason string) *fakePlatform {
	p := running(t, newEtcd(replicas, nil))
	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Version = "3.6.16" })
	request := rolloutdiff.Edit{Type: opsv1alpha1.UpdateVersion, Wanted: "3.6.16"}.Request(p.cluster())
	require.NoError(t, p.Create(t.Context(), request))
	request.Status.Phase = opsv1alpha1.Denied
	request.Status.Conditions = []metav1.Condition{{Type: "Ready", Reason: reason}}
	require.NoError(t, p.Status().Update(t.Context(), request))
	require.Equal(t, gitopsv1alpha1.ReasonRequestFailed, p.settle().Reason)
	require.NoError(t, p.Delete(t.Context(), request))
	p.settle()
	require.Equal(t, "3.6.11", p.cluster().Spec.Version)
	return p
}

func TestCommittingAllowDowntimeRetriesADeniedChange(t *testing.T) {
	const allow = "cozy-etcd.io/allow-downtime"
	p := deniedUpdate(t, 1, opsv1alpha1.ReasonDowntimeNotAllowed)
	require.Equal(t, gitopsv1alpha1.ReasonWaitingForRequest, p.commit(annotate(allow, "true")).Reason)
	require.Equal(t, "true", p.cluster().Annotations[allow])
	require.Equal(t, "3.6.16", p.cluster().Spec.Version)
	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Annotations = nil })
	require.NotContains(t, p.cluster().Annotations, allow)
}

func TestADeniedCommitIsRetriedWhenTheMembersRecover(t *testing.T) {
	p := deniedUpdate(t, 3, opsv1alpha1.ReasonOthersNotHealthy)
	member := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, p.Get(t.Context(), client.ObjectKey{Namespace: "tenant", Name: "etcd-0"}, member))
	member.Status.Conditions[0].LastTransitionTime = metav1.Now()
	require.NoError(t, p.Update(t.Context(), member))
	p.settle()
	require.Equal(t, "3.6.16", p.cluster().Spec.Version)
}

func TestAVersionIsRevertedWhileItKeepsAMemberDown(t *testing.T) {
	p := running(t, newEtcd(3, nil))
	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Version = "3.7.0" })
	member := &etcdv1alpha2.EtcdMember{}
	require.NoError(t, p.Get(t.Context(), client.ObjectKey{Namespace: "tenant", Name: "etcd-0"}, member))
	member.Spec.Version = "3.7.0"
	member.Status = etcdv1alpha2.EtcdMemberStatus{}
	require.NoError(t, p.Update(t.Context(), member))
	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Version = "3.6.11" })
	require.Equal(t, "3.6.11", p.cluster().Spec.Version)
}

func TestASingleMemberIsScaledOutBeforeItIsRestarted(t *testing.T) {
	p := running(t, newEtcd(1, nil))
	p.commit(func(e *gitopsv1alpha1.Etcd) {
		e.Spec.Replicas = new(int32(3))
		e.Spec.Resources.Limits = memory("1Gi")
	})
	require.Len(t, p.requests(), 1)
	require.Equal(t, opsv1alpha1.HorizontalScaling, p.requests()[0].Spec.Type)
}

func TestAnnotationValuesAreReadInAnySpelling(t *testing.T) {
	for value, want := range map[string]string{"MANUAL": "Manual", " automatic ": "Automatic", "off": "Off", "false": "Off"} {
		p := running(t, newEtcd(1, map[string]string{opsv1alpha1.AnnotationChanges: value, gitopsv1alpha1.AnnotationDeletionPolicy: "keep"}))
		require.Equal(t, want, p.cluster().Annotations[opsv1alpha1.AnnotationChanges])
	}
}

func TestAnEtcdGetsTheChecksOfTheChart(t *testing.T) {
	type spec = etcdv1alpha2.EtcdClusterSpec
	quota := func(bytes int64) func(*spec) {
		return func(s *spec) { s.Options = &etcdv1alpha2.EtcdOptions{QuotaBackendBytes: &bytes} }
	}
	for want, edit := range map[string]func(*spec){
		"spec.replicas is 2":                   func(s *spec) { s.Replicas = new(int32(2)) },
		"spec.replicas is 9":                   func(s *spec) { s.Replicas = new(int32(9)) },
		"(8Gi) exceeds spec.storage.size 4Gi":  quota(8 << 30),
		"quotaBackendBytes 8 is less than 1Mi": quota(8),
		"spec.version 3.4.0":                   func(s *spec) { s.Version = "3.4.0" },
		"spec.version 4.6.0":                   func(s *spec) { s.Version = "4.6.0" },
		"spec.storage.size":                    func(s *spec) { s.Storage.Size = resource.MustParse("10") },
		"256Mi is below the request of 1Gi": func(s *spec) {
			s.Resources.Limits = memory("256Mi")
			s.Resources.Requests = memory("1Gi")
		},
		"512m is below the 16Mi":               func(s *spec) { s.Resources.Limits = memory("512m") },
		"limits.cpu 500 means whole CPUs":      func(s *spec) { s.Resources.Limits = corev1.ResourceList{"cpu": resource.MustParse("500")} },
		"topologySpreadConstraints[0].maxSkew": func(s *spec) { s.TopologySpreadConstraints = make([]corev1.TopologySpreadConstraint, 1) },
		"nodeSelectorTerms is empty": func(s *spec) {
			s.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
				RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{},
			}}
		},
		"[0].weight": func(s *spec) {
			terms := make([]corev1.WeightedPodAffinityTerm, 1)
			s.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{PreferredDuringSchedulingIgnoredDuringExecution: terms}}
		},
	} {
		e := newEtcd(3, nil)
		edit(&e.Spec)
		p := newFakePlatform(t, e)
		ready := p.settle()
		require.Equal(t, gitopsv1alpha1.ReasonSpecRefused, ready.Reason, want)
		require.Contains(t, ready.Message, want)
		require.True(t, apierrors.IsNotFound(p.Get(t.Context(), etcdKey, &etcdv1alpha2.EtcdCluster{})), want)

		p = running(t, newEtcd(3, nil))
		before := p.cluster().Spec
		require.Contains(t, p.commit(func(e *gitopsv1alpha1.Etcd) { edit(&e.Spec) }).Message, want)
		require.Equal(t, before, p.cluster().Spec, want)
	}
}

func TestAValueThatTheClusterAlreadyHasBlocksNoOtherChange(t *testing.T) {
	e := newEtcd(2, nil)
	p := newFakePlatform(t, e, builder.Cluster(e.Namespace, e.Name).WithSpec(e.Spec).Build())
	p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Resources.Limits = memory("1Gi") })
	require.Equal(t, "1Gi", p.cluster().Spec.Resources.Limits.Memory().String())
}

// An upgrade of the chart adds a label to the selector of such a rule.
func TestANarrowedAntiAffinityNeedsNoRollout(t *testing.T) {
	selector := &metav1.LabelSelector{MatchLabels: map[string]string{etcdv1alpha2.LabelCluster: "etcd"}}
	rule := corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: selector}
	affinity := &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{rule},
	}}
	installed := newEtcd(3, nil)
	installed.Spec.Affinity = affinity.DeepCopy()
	p := running(t, installed)

	selector.MatchLabels["app.kubernetes.io/name"] = "etcd"
	ready := p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Affinity = affinity })

	require.Equal(t, affinity, p.cluster().Spec.Affinity)
	require.Equal(t, gitopsv1alpha1.ReasonCurrent, ready.Reason)
	require.Empty(t, p.requests())
}
