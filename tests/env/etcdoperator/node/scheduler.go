package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// names are the Node objects that Pods are bound to. All of them are this process.
var names = []string{Name, Name + "-2", Name + "-3"}

// selectedNode is the annotation by which the scheduler tells a provisioner where to create a node-local volume.
const selectedNode = "volume.kubernetes.io/selected-node"

// register creates the Nodes, Ready and schedulable.
func (n *Node) register(ctx context.Context) error {
	for _, name := range names {
		node := &corev1.Node{
			Name: name, Labels: map[string]string{corev1.LabelHostname: name},
			Status: corev1.NodeStatus{
				Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			},
		}
		if err := client.IgnoreAlreadyExists(n.client.Create(ctx, node)); err != nil {
			return fmt.Errorf("create Node %s: %w", name, err)
		}
		// This also removes the not-ready taint that the API server gives each new Node.
		if err := n.Cordon(ctx, name, false); err != nil {
			return err
		}
	}
	return nil
}

// Cordon marks a Node unschedulable, or schedulable again, with the taint that the node lifecycle controller would add.
func (n *Node) Cordon(ctx context.Context, name string, cordoned bool) error {
	var taints []corev1.Taint
	if cordoned {
		taints = []corev1.Taint{{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}}
	}
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"unschedulable": cordoned, "taints": taints}})
	if err != nil {
		return err
	}
	node := &corev1.Node{Name: name}
	if err := n.client.Patch(ctx, node, client.RawPatch(types.MergePatchType, patch)); err != nil {
		return fmt.Errorf("set spec.unschedulable of Node %s: %w", name, err)
	}
	return nil
}

// schedule binds the Pod to the first schedulable Node. Node-local volumes are spread over the Nodes, and then allow
// only their own. Affinity, resources and other taints are ignored.
func (r *runner) schedule(ctx context.Context) error {
	if r.pod.Spec.NodeName != "" {
		return nil
	}
	if full := r.opts.Hooks.Unschedulable; full != nil && full(r.pod) {
		return r.unschedulable(ctx, "3 Insufficient ephemeral-storage.")
	}

	pinnedTo := ""
	var unpinned []*corev1.PersistentVolumeClaim
	for _, v := range r.pod.Spec.Volumes {
		if v.PersistentVolumeClaim == nil {
			continue
		}
		claim := &corev1.PersistentVolumeClaim{}
		key := client.ObjectKey{Namespace: r.key.Namespace, Name: v.PersistentVolumeClaim.ClaimName}
		switch err := r.client.Get(ctx, key, claim); {
		case err != nil:
			return err
		case !claim.DeletionTimestamp.IsZero():
			return r.unschedulable(ctx, fmt.Sprintf("persistentvolumeclaim %q is being deleted.", claim.Name))
		case deref(claim.Spec.StorageClassName) != PinnedClass: // its volume fits each Node
		case claim.Annotations[selectedNode] == "":
			unpinned = append(unpinned, claim)
		default:
			pinnedTo = claim.Annotations[selectedNode]
		}
	}

	nodes := &corev1.NodeList{}
	if err := r.client.List(ctx, nodes); err != nil {
		return err
	}
	var candidates []string
	for i := range nodes.Items {
		node := &nodes.Items[i]
		pinnedElsewhere := pinnedTo != "" && pinnedTo != node.Name
		if slices.Contains(names, node.Name) && !node.Spec.Unschedulable && !pinnedElsewhere {
			candidates = append(candidates, node.Name)
		}
	}
	if len(candidates) == 0 && pinnedTo != "" {
		return r.unschedulable(ctx,
			"1 node(s) were unschedulable, 2 node(s) didn't match PersistentVolume's node affinity.")
	} else if len(candidates) == 0 {
		return r.unschedulable(ctx, "3 node(s) were unschedulable.")
	}

	chosen := candidates[0]
	if len(unpinned) > 0 {
		chosen = r.leastUsed(candidates)
	}
	for _, claim := range unpinned {
		before := claim.DeepCopy()
		claim.Annotations = with(claim.Annotations, selectedNode, chosen)
		if err := r.client.Patch(ctx, claim, client.MergeFrom(before)); err != nil {
			return err
		}
	}
	r.change(func() { r.nodeName = chosen })
	binding := &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: chosen}}
	return r.client.SubResource("binding").Create(ctx, r.pod.DeepCopy(), binding)
}

func (r *runner) leastUsed(candidates []string) string {
	used := map[string]int{}
	for _, peer := range r.peersOf() {
		peer.change(func() { used[peer.nodeName]++ })
	}
	return slices.MinFunc(candidates, func(a, b string) int { return used[a] - used[b] })
}

// unschedulable reports in the Pod's status that no Node fits, and returns that as an error.
func (r *runner) unschedulable(ctx context.Context, why string) error {
	message := "0/3 nodes are available: " + why
	r.mu.Lock()
	condition := r.condition(corev1.PodScheduled, false, corev1.PodReasonUnschedulable)
	r.mu.Unlock()
	condition.Message = message
	err := r.patchStatus(ctx, corev1.PodStatus{Conditions: []corev1.PodCondition{condition}})
	r.sleep(blockedRecheck)
	return errors.Join(errors.New(message), err)
}
