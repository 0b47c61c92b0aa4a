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

// CheckReschedulable explains why a member would stay down if it were restarted with these values. It returns nil if no cause is known.
func (h *Context) CheckReschedulable(ctx context.Context, m *Member, values Values) (*Refusal, error) {
	const remedy = "Make the node available (if it is cordoned, uncordon it), or move the member with a ReplaceMember request"
	if m.StuckReason != "" {
		return Refuse(opsv1alpha1.ReasonNodeUnavailable, "the Pod of member %s would not terminate: %s. %s", m.Name, m.StuckReason, remedy), nil
	}
	node, err := h.nodeOf(ctx, m)
	if node == nil {
		return nil, err
	}
	candidate := h.candidate(m.Pod, m, values)
	if candidate.Volume, err = h.volumeOf(ctx, m); err != nil {
		return nil, err
	}
	before, after := &m.Pod.Spec, &candidate.Pod.Spec
	samePlacement := equality.Semantic.DeepEqual(before.Affinity, after.Affinity) &&
		equality.Semantic.DeepEqual(before.TopologySpreadConstraints, after.TopologySpreadConstraints)
	if samePlacement && candidate.Rejection(node) == "" {
		return nil, nil // the usual case needs no list of all nodes
	}
	why, err := h.unschedulable(ctx, candidate)
	if why == "" {
		return nil, err
	}
	return Refuse(opsv1alpha1.ReasonNodeUnavailable,
		"member %s could not be scheduled again after a restart: %s. %s", m.Name, why, remedy), nil
}

// CheckReplaceable explains why no node could run a replacement for the member. It returns nil if nothing indicates that.
func (h *Context) CheckReplaceable(ctx context.Context, m *Member) (*Refusal, error) {
	model := h.healthyMember() // its Pod shows which tolerations and node selector admission adds
	if model == nil {
		return nil, nil
	}
	if node, err := h.nodeOf(ctx, model); node == nil {
		return nil, err
	}
	why, err := h.unschedulable(ctx, h.candidate(model.Pod, m, h.Values()))
	if why == "" {
		return nil, err
	}
	return Refuse(opsv1alpha1.ReasonNodeUnavailable,
		"a replacement for member %s could not be scheduled: %s. Make one of the nodes available, or add one", m.Name, why), nil
}

// candidate describes the Pod that takes the place of a member's current one.
func (h *Context) candidate(model *corev1.Pod, leaving *Member, values Values) pods.Candidate {
	pod := model.DeepCopy()
	pod.Spec.Affinity, pod.Spec.TopologySpreadConstraints = values.Placement.Affinity, values.Placement.Spread
	pod.Spec.Containers = []corev1.Container{{Resources: values.Resources}}
	c := pods.Candidate{Pod: pod}
	for _, m := range h.Members {
		if m != leaving && m.Pod != nil && m.Pod.DeletionTimestamp.IsZero() && !m.PodEnded() {
			c.Peers = append(c.Peers, m.Pod)
		}
	}
	return c
}

func (h *Context) unschedulable(ctx context.Context, c pods.Candidate) (string, error) {
	nodes := &corev1.NodeList{}
	fromWatchCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
	if err := h.Reader.List(ctx, nodes, fromWatchCache); err != nil {
		return "", unlessUnknown(err, "list Nodes")
	}
	return c.Unschedulable(nodes.Items), nil
}

// nodeOf returns the Node of a member's Pod, or nil if there is none to read.
func (h *Context) nodeOf(ctx context.Context, m *Member) (*corev1.Node, error) {
	if m.Pod == nil || m.Pod.Spec.NodeName == "" {
		return nil, nil
	}
	node := &corev1.Node{}
	if err := h.Reader.Get(ctx, client.ObjectKey{Name: m.Pod.Spec.NodeName}, node); err != nil {
		return nil, unlessUnknown(err, "read Node "+m.Pod.Spec.NodeName)
	}
	return node, nil
}

func (h *Context) volumeOf(ctx context.Context, m *Member) (*corev1.PersistentVolume, error) {
	if m.Claim == nil || m.Claim.Spec.VolumeName == "" {
		return nil, nil
	}
	volume := &corev1.PersistentVolume{}
	if err := h.Reader.Get(ctx, client.ObjectKey{Name: m.Claim.Spec.VolumeName}, volume); err != nil {
		return nil, unlessUnknown(err, "read PersistentVolume "+m.Claim.Spec.VolumeName)
	}
	return volume, nil
}

// unlessUnknown drops the errors that only mean that a check cannot be made: the object is gone, or the role predates the permission.
func unlessUnknown(err error, what string) error {
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}
