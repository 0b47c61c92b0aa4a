package opsrequest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/rollout"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// fakeSite adds a fake scheduler and fake admission to a fakeCluster, and runs the real rollout controller beside the
// requests. Its three nodes are in one zone, and have 4Gi of memory each.
type fakeSite struct {
	*fakeCluster
	rollouts *rollout.Reconciler
	// maxMemory and memoryQuota are those of the LimitRange and the ResourceQuota, or 0.
	maxMemory, memoryQuota int64
	// requiredLabel is the label without which a policy refuses a Pod, or empty.
	requiredLabel string
	// noRetries makes the scheduler try each Pod only once. That of Kubernetes 1.34 ignores the deletion of a Pod whose
	// anti-affinity has repelled another.
	noRetries bool
}

var etcdKey = client.ObjectKey{Namespace: tenant, Name: "etcd"}

// newFakeSite returns a site whose cluster has no members yet.
func newFakeSite(t *testing.T, policy string) *fakeSite {
	s := &fakeSite{fakeCluster: newFakeCluster(t, 0)}
	s.refusesPod = s.refuses
	s.mutatePod = s.bind
	s.annotate(s.cluster(), opsv1alpha1.AnnotationChanges, policy)
	s.editNodes(func(node *corev1.Node) {
		node.Labels[corev1.LabelTopologyZone] = "a"
		node.Status.Allocatable = limits("4Gi").Limits
	})

	c := interceptor.NewClient(s.store, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if pod, isDryRun := o.(*corev1.Pod); isDryRun {
				return s.labelPolicy(pod.Labels)
			}
			o.SetUID(types.UID(fmt.Sprint(o.GetName(), s.now.Unix())))
			o.SetCreationTimestamp(metav1.NewTime(s.now))
			return c.Create(ctx, o, opts...)
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			require.False(t, s.responds(o.GetName()), "only a request may restart a running member")
			return c.Delete(ctx, o, opts...)
		},
	})
	s.rollouts = &rollout.Reconciler{Common: depstest.New(c, nil, s.controller.Now), MaxChanging: 1}
	return s
}

func (s *fakeSite) annotate(o client.Object, name, value string) {
	if o.GetAnnotations()[name] != value {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, name, value)
		s.must(s.store.Patch(s.Context(), o, client.RawPatch(types.MergePatchType, patch)))
	}
}

func (s *fakeSite) editNodes(edit func(*corev1.Node)) {
	for _, name := range []string{"node1", "node2", "node3"} {
		node := s.node(name)
		edit(node)
		s.must(s.tracker.Update(corev1.SchemeGroupVersion.WithResource("nodes"), node, ""))
	}
}

func (s *fakeSite) setLimitRange(memory string) {
	limit := limits(memory).Limits
	s.maxMemory = limit.Memory().Value()
	s.must(s.store.Create(s.Context(), &corev1.LimitRange{
		Namespace: tenant, Name: "range",
		Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{{Type: corev1.LimitTypeContainer, Max: limit}}},
	}))
}

func (s *fakeSite) setQuota(mebibytes int32) {
	s.memoryQuota = int64(mebibytes) << 20
	quota := &corev1.ResourceQuota{Namespace: tenant, Name: "pool"}
	s.must(client.IgnoreNotFound(s.store.Delete(s.Context(), quota)))
	hard := resource.NewQuantity(s.memoryQuota, resource.BinarySI)
	quota.Status.Hard = corev1.ResourceList{corev1.ResourceLimitsMemory: *hard}
	// This fake does not track the usage. The checks recount the Pods if the status has too much.
	quota.Status.Used = corev1.ResourceList{corev1.ResourceLimitsMemory: resource.MustParse("1Ti")}
	s.must(s.store.Create(s.Context(), quota))
}

func (s *fakeSite) pods() []*corev1.Pod {
	var all []*corev1.Pod
	for _, m := range s.members() {
		if pod := s.pod(m.Name); pod != nil {
			all = append(all, pod)
		}
	}
	return all
}

// refuses is admission. It also does the work of memberhealth.MissingPods.
func (s *fakeSite) refuses(m *etcdv1alpha2.EtcdMember) bool {
	memory := m.Spec.Resources.Limits.Memory().Value()
	exceedsRange := s.maxMemory > 0 && memory > s.maxMemory
	exceedsLimits := exceedsRange || s.exceedsQuota(memory)
	cause := ""
	if exceedsLimits || s.labelPolicy(etcdoperator.MemberPod(m, etcdoperator.Images{}).Labels) != nil {
		cause = "it is refused"
	}
	s.annotate(m, opsv1alpha1.AnnotationPodMissing, cause)
	return cause != ""
}

func (s *fakeSite) labelPolicy(labels map[string]string) error {
	if s.requiredLabel == "" || labels[s.requiredLabel] != "" {
		return nil
	}
	return apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New("it needs the label "+s.requiredLabel))
}

func (s *fakeSite) exceedsQuota(memory int64) bool {
	for _, pod := range s.pods() {
		memory += pod.Spec.Containers[0].Resources.Limits.Memory().Value()
	}
	return s.memoryQuota > 0 && memory > s.memoryQuota
}

// answerDryRuns turns on the requests' dry runs. Like the API server, it counts a tried Pod on top of the existing ones.
func (s *fakeSite) answerDryRuns() {
	s.controller.Preflight.Writer = interceptor.NewClient(s.store, interceptor.Funcs{
		Create: func(_ context.Context, _ client.WithWatch, o client.Object, _ ...client.CreateOption) error {
			pod, isPod := o.(*corev1.Pod)
			if isPod && s.exceedsQuota(pod.Spec.Containers[0].Resources.Limits.Memory().Value()) {
				return apierrors.NewForbidden(corev1.Resource("pods"), pod.Name, errors.New("exceeded quota: pool"))
			}
			return nil
		},
	})
}

// bind is the scheduler.
func (s *fakeSite) bind(pod *corev1.Pod) {
	claim := &corev1.PersistentVolumeClaim{}
	s.must(s.store.Get(s.Context(), client.ObjectKey{Namespace: tenant, Name: "data-" + pod.Name}, claim))
	pod.Spec.NodeName = ""
	pod.Status = unschedulable()
	for i := range uint64(3) {
		node := s.node(fmt.Sprint("node", (idOf(pod.Name)-1+i)%3+1))
		if cmp.Or(claim.Spec.VolumeName, node.Name) == node.Name && s.fits(pod, node) {
			pod.Spec.NodeName = node.Name
			pod.Status = corev1.PodStatus{}
			return
		}
	}
}

func (s *fakeSite) fits(pod *corev1.Pod, node *corev1.Node) bool {
	for _, peer := range s.pods() {
		terms := slices.Concat(pods.RequiredAntiAffinity(pod.Spec.Affinity), pods.RequiredAntiAffinity(peer.Spec.Affinity))
		for _, term := range terms {
			if len(term.MismatchLabelKeys) > 0 {
				continue // All members have the same labels.
			}
			if s.node(peer.Spec.NodeName).Labels[term.TopologyKey] == node.Labels[term.TopologyKey] {
				return false
			}
		}
	}
	if s.exceedsSkew(pod, node) {
		return false
	}
	selected, err := nodeaffinity.GetRequiredNodeAffinity(pod).Match(node)
	s.must(err)
	hasMemory := pod.Spec.Containers[0].Resources.Limits.Memory().Cmp(*node.Status.Allocatable.Memory()) <= 0
	return selected && hasMemory && !node.Spec.Unschedulable
}

// exceedsSkew treats each spread constraint as a hard one, which spreads all Pods of the namespace over the nodes.
func (s *fakeSite) exceedsSkew(pod *corev1.Pod, node *corev1.Node) bool {
	if len(pod.Spec.TopologySpreadConstraints) == 0 {
		return false
	}
	all := &corev1.PodList{}
	s.must(s.store.List(s.Context(), all))
	podsOn := map[string]int32{}
	for _, other := range all.Items {
		podsOn[other.Spec.NodeName]++
	}
	fewest := min(podsOn["node1"], podsOn["node2"], podsOn["node3"])
	return podsOn[node.Name]+1-fewest > pod.Spec.TopologySpreadConstraints[0].MaxSkew
}

// settle runs everything until the members have not changed for a while.
func (s *fakeSite) settle() {
	const quietSteps = 10
	end := s.now.Add(maxDuration)
	for quiet := 0; quiet < quietSteps; quiet++ {
		before := s.members()
		s.stepSite()
		if !equality.Semantic.DeepEqual(before, s.members()) {
			quiet = 0
		}
		require.True(s, s.now.Before(end), "it does not settle: %s", s.messages())
	}
}

func (s *fakeSite) stepSite() {
	// Waiting Pods come first, which is the worst order for a member that is being restarted.
	for _, pod := range s.pods() {
		if pod.Spec.NodeName == "" && !s.noRetries {
			s.bind(pod)
			s.must(s.tracker.Update(corev1.SchemeGroupVersion.WithResource("pods"), pod, tenant))
		}
	}
	s.now = s.now.Add(tick)
	s.step()

	if c := s.cluster(); s.healthy() {
		c.Status.Observed = &etcdv1alpha2.ObservedSpec{
			Version:   c.Spec.Version,
			Resources: c.Spec.Resources,
			Affinity:  c.Spec.Affinity,
		}
		s.must(s.store.Status().Update(s.Context(), c))
	}
	_, err := s.rollouts.Reconcile(s.Context(), ctrl.Request{NamespacedName: etcdKey})
	s.must(err)
	for _, r := range s.requests() {
		_, err := s.controller.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(&r)})
		if s.dead {
			s.restart()
			continue
		}
		s.must(err)
	}
}

func (s *fakeSite) healthy() bool {
	ready := slices.DeleteFunc(s.pods(), func(pod *corev1.Pod) bool { return !s.ready(pod.Name) })
	return len(ready) == int(*s.cluster().Spec.Replicas)
}

func (s *fakeSite) requests() []opsv1alpha1.EtcdOpsRequest {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	s.must(s.store.List(s.Context(), list))
	return list.Items
}

func (s *fakeSite) messages() string {
	var all []string
	for _, r := range s.requests() {
		all = append(all, fmt.Sprintf("%s %s: %s", r.Spec.Type, r.Status.Phase, r.Status.Message))
	}
	return strings.Join(all, "\n")
}
