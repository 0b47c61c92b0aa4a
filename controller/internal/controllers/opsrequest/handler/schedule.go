package handler

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=get;list
// +kubebuilder:rbac:groups="",resources=persistentvolumes,verbs=get

// CheckReschedulable explains why a member would stay down if it were restarted with these values. It returns nil if no
// cause is known.
func (h *Context) CheckReschedulable(ctx context.Context, m *Member, values Values) (*Refusal, error) {
	const remedy = "Make the node available (if it is cordoned, uncordon it), " +
		"or move the member with a ReplaceMember request"
	if m.StuckReason != "" {
		return Refuse(opsv1alpha1.ReasonNodeUnavailable,
			"the Pod of member %s would not terminate: %s. %s", m.Name, m.StuckReason, remedy), nil
	}

	node, err := h.nodeOf(ctx, m)
	if err != nil {
		return nil, err
	}
	if node == nil {
		return nil, nil
	}

	candidate := h.successorCandidate(m.Pod, m, values)
	candidate.Volume, err = h.volumeOf(ctx, m)
	if err != nil {
		return nil, err
	}

	// In the usual case the Pod can return to its node, and no list of all nodes is needed.
	if samePlacement(m.Pod, candidate.Pod) && candidate.Rejection(node) == "" {
		return nil, nil
	}

	why, err := h.whyUnschedulable(ctx, candidate)
	if err != nil {
		return nil, err
	}
	if why == "" {
		return nil, nil
	}
	return Refuse(opsv1alpha1.ReasonNodeUnavailable,
		"member %s could not be scheduled again after a restart: %s. %s", m.Name, why, remedy), nil
}

func samePlacement(a, b *corev1.Pod) bool {
	return equality.Semantic.DeepEqual(a.Spec.Affinity, b.Spec.Affinity) &&
		equality.Semantic.DeepEqual(a.Spec.TopologySpreadConstraints, b.Spec.TopologySpreadConstraints)
}

// CheckReplaceable explains why no node could run a replacement for the member. It returns nil if no cause is known.
func (h *Context) CheckReplaceable(ctx context.Context, m *Member) (*Refusal, error) {
	// The Pod of a healthy member is the model for the replacement. It has the tolerations and the node selector that
	// admission adds to every member's Pod.
	model := h.healthyMember()
	if model == nil {
		return nil, nil
	}

	node, err := h.nodeOf(ctx, model)
	if err != nil {
		return nil, err
	}
	if node == nil {
		return nil, nil // Without a readable Node, the check cannot be made.
	}

	why, err := h.whyUnschedulable(ctx, h.successorCandidate(model.Pod, m, h.Values()))
	if err != nil {
		return nil, err
	}
	if why == "" {
		return nil, nil
	}
	return Refuse(opsv1alpha1.ReasonNodeUnavailable,
		"a replacement for member %s could not be scheduled: %s. Make one of the nodes available, or add one",
		m.Name, why), nil
}

// successorCandidate describes the Pod that would take the place of the leaving member's Pod. It is a copy of the model
// Pod with the given values. Its peers are the other members' Pods, except those that are terminating or have ended.
func (h *Context) successorCandidate(model *corev1.Pod, leaving *Member, values Values) pods.Candidate {
	pod := model.DeepCopy()
	pod.Spec.Affinity = values.Placement.Affinity
	pod.Spec.TopologySpreadConstraints = values.Placement.Spread
	pod.Spec.Containers = []corev1.Container{{Resources: values.Resources}}

	candidate := pods.Candidate{Pod: pod}
	for _, m := range h.Members {
		if m == leaving || m.Pod == nil {
			continue
		}
		if staysOnNode := m.Pod.DeletionTimestamp.IsZero() && !m.PodEnded(); staysOnNode {
			candidate.Peers = append(candidate.Peers, m.Pod)
		}
	}
	return candidate
}

// whyUnschedulable explains why no node accepts the candidate. It returns an empty string if a node does, or if the
// controller may not list the nodes.
func (h *Context) whyUnschedulable(ctx context.Context, candidate pods.Candidate) (string, error) {
	nodes := &corev1.NodeList{}
	fromWatchCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
	if err := h.Reader.List(ctx, nodes, fromWatchCache); err != nil {
		return "", ignoreMissingOrForbidden(err, "list Nodes")
	}
	return candidate.Unschedulable(nodes.Items), nil
}

// nodeOf returns the Node of a member's Pod, or nil if there is none to read.
func (h *Context) nodeOf(ctx context.Context, m *Member) (*corev1.Node, error) {
	if m.Pod == nil || m.Pod.Spec.NodeName == "" {
		return nil, nil
	}
	node := &corev1.Node{}
	if err := h.Reader.Get(ctx, client.ObjectKey{Name: m.Pod.Spec.NodeName}, node); err != nil {
		return nil, ignoreMissingOrForbidden(err, "read Node "+m.Pod.Spec.NodeName)
	}
	return node, nil
}

// volumeOf returns the PersistentVolume of a member's claim, or nil if there is none to read.
func (h *Context) volumeOf(ctx context.Context, m *Member) (*corev1.PersistentVolume, error) {
	if m.Claim == nil || m.Claim.Spec.VolumeName == "" {
		return nil, nil
	}
	volume := &corev1.PersistentVolume{}
	if err := h.Reader.Get(ctx, client.ObjectKey{Name: m.Claim.Spec.VolumeName}, volume); err != nil {
		return nil, ignoreMissingOrForbidden(err, "read PersistentVolume "+m.Claim.Spec.VolumeName)
	}
	return volume, nil
}

// ignoreMissingOrForbidden drops the errors that only mean that a check cannot be made: the object is gone, or the
// controller's role is from a release without this permission. Any other error is prefixed with the action.
func ignoreMissingOrForbidden(err error, action string) error {
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return nil
	}
	return fmt.Errorf("%s: %w", action, err)
}
