package preflight

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=get;list
// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get

// memberLayout predicts where the scheduler could put the members' next Pods. What it cannot read is no obstacle.
type memberLayout struct {
	reader client.Reader
	nodes  func() ([]corev1.Node, error)
	// members have their present specs.
	members map[string]rolloutdiff.Member
	// placed has the Pods that stay on a node, by the name of their member.
	placed map[string]*corev1.Pod
	// model is the Pod of any member, or nil. It has the tolerations and the node selector that admission adds.
	model *corev1.Pod
}

func (c *Checks) layoutOf(ctx context.Context, members []rolloutdiff.Member) *memberLayout {
	layout := &memberLayout{reader: c.Reader, members: map[string]rolloutdiff.Member{}, placed: map[string]*corev1.Pod{}}
	layout.nodes = sync.OnceValues(func() ([]corev1.Node, error) {
		list := &corev1.NodeList{}
		fromWatchCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		err := c.Reader.List(ctx, list, fromWatchCache)
		return list.Items, ignoreMissingOrForbidden(err, "list Nodes")
	})
	for _, m := range members {
		layout.members[m.Name] = m
		layout.model = cmp.Or(layout.model, m.Pod)
		if staysOnNode(m.Pod) {
			layout.placed[m.Name] = m.Pod
			layout.model = m.Pod
		}
	}
	return layout
}

// reserve subtracts requests from what a node can allocate.
func (l *memberLayout) reserve(requests corev1.ResourceList, node string) {
	nodes, _ := l.nodes() // The check that follows returns the error.
	for i := range nodes {
		if nodes[i].Name != node {
			continue
		}
		for name, left := range nodes[i].Status.Allocatable {
			left.Sub(requests[name])
			nodes[i].Status.Allocatable[name] = left
		}
	}
}

// requestsOf returns the requests of a member's next Pod. Kubernetes defaults a request to its limit.
func requestsOf(m rolloutdiff.Member) corev1.ResourceList {
	requests := corev1.ResourceList{}
	maps.Copy(requests, m.Spec.Resources.Limits)
	maps.Copy(requests, m.Spec.Resources.Requests)
	return requests
}

// restart assumes that a running member has got its next Pod on a node. Without a node, it keeps the one that it has.
func (l *memberLayout) restart(m rolloutdiff.Member, node string) {
	if old := l.placed[m.Name]; old != nil {
		l.place(m, cmp.Or(node, old.Spec.NodeName))
	}
}

func (l *memberLayout) place(m rolloutdiff.Member, node string) {
	pod := l.nextPod(m)
	pod.Spec.NodeName = node
	l.placed[m.Name] = pod
}

func (l *memberLayout) nextPod(m rolloutdiff.Member) *corev1.Pod {
	pod := cmp.Or(m.Pod, l.model, &corev1.Pod{}).DeepCopy()
	var present etcdv1alpha2.Placement
	if owner, found := l.members[pod.Name]; found { // A Pod has the name of its member.
		present = owner.Spec.Placement
	}
	pod.Name = m.Name
	etcdoperator.ChangePlacement(pod, present, m.Spec.Placement)
	pod.Spec.Containers = []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: requestsOf(m)}}}
	return pod
}

// placement is where the scheduler could put a Pod. It is empty if that cannot be predicted.
type placement struct {
	node string
	// obstacle explains why no node could run the Pod.
	obstacle string
}

// findNode looks for a node for a member's next Pod, and prefers the one that the member has. Even that node may be
// closed to it, because the scheduler applies the rules only to new Pods, and the nodes may have changed since.
func (l *memberLayout) findNode(ctx context.Context, m rolloutdiff.Member) (placement, error) {
	// Without any Pod, the tolerations are unknown.
	if l.model == nil {
		return placement{}, nil
	}
	nodes, err := l.nodes()
	if err != nil {
		return placement{}, err
	}
	if m.Pod != nil && m.Pod.Spec.NodeName != "" {
		own := slices.IndexFunc(nodes, func(node corev1.Node) bool { return node.Name == m.Pod.Spec.NodeName })
		if own < 0 {
			return placement{}, nil
		}
		nodes = slices.Concat(nodes[own:], nodes[:own])
	}

	candidate, err := l.candidate(ctx, m)
	if err != nil {
		return placement{}, err
	}
	if node := candidate.FirstFit(nodes); node != "" {
		return placement{node: node}, nil
	}
	return placement{obstacle: candidate.Unschedulable(nodes)}, nil
}

// otherPods returns the Pods of a namespace that stay on a node, except for those of the members.
func (l *memberLayout) otherPods(ctx context.Context, namespace string) ([]*corev1.Pod, error) {
	list := &corev1.PodList{}
	if err := l.reader.List(ctx, list, client.InNamespace(namespace)); err != nil {
		return nil, ignoreMissingOrForbidden(err, "list Pods")
	}
	var others []*corev1.Pod
	for i := range list.Items {
		pod := &list.Items[i]
		if _, isMember := l.members[pod.Name]; !isMember && staysOnNode(pod) {
			others = append(others, pod)
		}
	}
	return others, nil
}

func staysOnNode(pod *corev1.Pod) bool {
	if pod == nil || pod.Spec.NodeName == "" {
		return false
	}
	return pod.DeletionTimestamp.IsZero() && !pods.Ended(pod)
}

// waitsForANode reports whether an existing node could run a member once it is back.
func (l *memberLayout) waitsForANode(ctx context.Context, m rolloutdiff.Member) (bool, error) {
	candidate, err := l.candidate(ctx, m)
	if err != nil {
		return false, err
	}
	nodes, err := l.nodesOnceBack(candidate.Volume)
	return candidate.FirstFit(nodes) != "", err
}

func tiedToNodes(volume *corev1.PersistentVolume) bool {
	return volume != nil && volume.Spec.NodeAffinity != nil
}

// nodesOnceBack returns the nodes as if all were ready and uncordoned. A taint that a user has set may reserve a node
// for other Pods, so it is taken to be temporary only for a volume that is tied to nodes.
func (l *memberLayout) nodesOnceBack(volume *corev1.PersistentVolume) ([]corev1.Node, error) {
	isTemporary := func(taint corev1.Taint) bool {
		return tiedToNodes(volume) || strings.HasPrefix(taint.Key, "node.kubernetes.io/")
	}
	nodes, err := l.nodes()
	nodes = slices.Clone(nodes)
	for i := range nodes {
		nodes[i].Spec = corev1.NodeSpec{Taints: slices.DeleteFunc(slices.Clone(nodes[i].Spec.Taints), isTemporary)}
		nodes[i].Status.Conditions = nil
	}
	return nodes, err
}

// checkKeepsVolume checks that another spec leaves a member a node that reaches its volume, once all nodes are back.
func (l *memberLayout) checkKeepsVolume(ctx context.Context, current, next rolloutdiff.Member) error {
	before, err := l.candidate(ctx, current)
	if err != nil {
		return err
	}
	if !tiedToNodes(before.Volume) {
		return nil
	}
	nodes, err := l.nodesOnceBack(before.Volume)
	if err != nil {
		return err
	}

	after := before
	after.Pod = l.nextPod(next)
	why := after.Unschedulable(nodes)
	if why == "" {
		return nil
	}
	if before.Unschedulable(nodes) == "" {
		return noNode("member %s could no longer be scheduled: %s. Correct the values", current.Name, why)
	}

	anyPod := pods.Candidate{Pod: &corev1.Pod{}, Volume: before.Volume}
	required := requiredNodes(next)
	requiresOtherNodes := required != nil && !equality.Semantic.DeepEqual(required, requiredNodes(current))
	if requiresOtherNodes && anyPod.FirstFit(nodes) == "" {
		return noNode("no Node reaches the volume of member %s, so its new node affinity cannot be checked. "+
			"Bring that node back, or remove the node affinity", current.Name)
	}
	return nil
}

func requiredNodes(m rolloutdiff.Member) *corev1.NodeSelector {
	if m.Spec.Affinity == nil || m.Spec.Affinity.NodeAffinity == nil {
		return nil
	}
	return m.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
}

func (l *memberLayout) candidate(ctx context.Context, m rolloutdiff.Member) (pods.Candidate, error) {
	candidate := pods.Candidate{Pod: l.nextPod(m)}
	for _, name := range slices.Sorted(maps.Keys(l.placed)) {
		if name != m.Name {
			candidate.Peers = append(candidate.Peers, l.placed[name])
		}
	}
	// A spread constraint counts all Pods of the namespace that it selects.
	if slices.ContainsFunc(m.Spec.TopologySpreadConstraints, pods.IsHardSpread) {
		others, err := l.otherPods(ctx, m.Namespace)
		if err != nil {
			return candidate, err
		}
		candidate.Peers = append(candidate.Peers, others...)
	}
	if m.Claim == nil || m.Claim.Spec.VolumeName == "" {
		return candidate, nil
	}
	candidate.Volume = &corev1.PersistentVolume{}
	err := l.reader.Get(ctx, client.ObjectKey{Name: m.Claim.Spec.VolumeName}, candidate.Volume)
	return candidate, ignoreMissingOrForbidden(err, "read PersistentVolume "+m.Claim.Spec.VolumeName)
}

// ignoreMissingOrForbidden drops the errors that only mean that a check cannot be made: the object is gone, or the
// controller's role is from a release without this permission. Any other error is prefixed with the action.
func ignoreMissingOrForbidden(err error, action string) error {
	if err == nil || apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return nil
	}
	return fmt.Errorf("%s: %w", action, err)
}
