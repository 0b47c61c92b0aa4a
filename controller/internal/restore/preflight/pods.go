package preflight

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=list

// CheckNodes refuses to replace a cluster that has quorum if not all of its new members could be scheduled.
// A cluster without quorum is not checked: any member that starts is an improvement.
func (c *Checks) CheckNodes(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, readyMembers int64) error {
	replicas := rolloutdiff.Replicas(cluster.Spec)
	hasQuorum := int(readyMembers) > replicas/2
	if !hasQuorum {
		return nil
	}
	pod, err := c.modelPod(ctx, cluster)
	if err != nil {
		return err
	}
	if pod == nil {
		return nil
	}

	nodes := &corev1.NodeList{}
	fromWatchCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
	err = c.Reader.List(ctx, nodes, fromWatchCache)
	if apierrors.IsForbidden(err) {
		// An older RBAC role lacks this permission, which must not block a restore.
		return nil
	}
	if err != nil {
		return fmt.Errorf("list Nodes: %w", err)
	}

	// A list that lacks even the node of a running member cannot show where Pods would run.
	currentNodeListed := slices.ContainsFunc(nodes.Items, func(node corev1.Node) bool {
		return node.Name == pod.Spec.NodeName
	})
	if !currentNodeListed {
		return nil
	}
	return checkPlacement(pod, replicas, nodes.Items)
}

// checkPlacement simulates the scheduler for copies of a Pod. It places them one by one, because each copy affects the
// affinity and the topology spread of the next.
func checkPlacement(pod *corev1.Pod, replicas int, nodes []corev1.Node) error {
	candidate := pods.Candidate{Pod: pod}
	for placed := range replicas {
		node := candidate.FirstFit(nodes)
		if node == "" {
			return fault.Terminalf(backupsv1alpha1.ReasonMembersUnschedulable,
				"only %d of %d new members could be scheduled: %s. "+
					"Make a node available (if it is cordoned, uncordon it), "+
					"or relax the affinity or topology spread constraints, or tolerate its taints",
				placed, replicas, candidate.Unschedulable(nodes))
		}
		peer := pod.DeepCopy()
		peer.Spec.NodeName = node
		candidate.Peers = append(candidate.Peers, peer)
	}
	return nil
}

// modelPod returns a Pod that stands for a new member, or nil if no member is scheduled. It starts from a scheduled
// member's Pod, which shows what admission adds, and takes the placement and the resources from the cluster's spec.
func (c *Checks) modelPod(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) (*corev1.Pod, error) {
	running, err := c.memberPods(ctx, cluster.Namespace, cluster.Name)
	if err != nil {
		return nil, err
	}
	scheduled := slices.IndexFunc(running, func(pod corev1.Pod) bool { return pod.Spec.NodeName != "" })
	if scheduled < 0 {
		return nil, nil
	}

	pod := &running[scheduled]
	member := &etcdv1alpha2.EtcdMember{}
	if err := c.Reader.Get(ctx, client.ObjectKeyFromObject(pod), member); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("read EtcdMember %q: %w", pod.Name, err)
	}
	etcdoperator.ChangePlacement(pod, member.Spec.Placement, cluster.Spec.Placement)
	pod.Spec.Containers = []corev1.Container{{Resources: cluster.Spec.Resources}}
	return pod, nil
}

// CheckPodsCanTerminate returns an error if a member's Pod would outlive the deletion of the cluster. A Pod on a dead
// node does that until a user intervenes. The recreation would wait for that Pod, and etcd would be unavailable all
// that time.
func (c *Checks) CheckPodsCanTerminate(ctx context.Context, namespace, cluster string, now time.Time) error {
	running, err := c.memberPods(ctx, namespace, cluster)
	if err != nil {
		return err
	}
	for i := range running {
		pod := &running[i]
		why, err := pods.StuckTerminating(ctx, c.Reader, pod, now)
		if err != nil {
			return err
		}
		if why != "" {
			return fault.Transientf(backupsv1alpha1.ReasonMemberPodStuck,
				"Pod %s would block the recreation of the cluster, because %s. "+
					"Bring the node back, or make sure that it is off and run "+
					"\"kubectl -n %s delete pod %s --force\"",
				pod.Name, why, namespace, pod.Name)
		}
	}
	return nil
}

func (c *Checks) memberPods(ctx context.Context, namespace, cluster string) ([]corev1.Pod, error) {
	list := &corev1.PodList{}
	if err := c.Reader.List(ctx, list, inCluster(namespace, cluster)...); err != nil {
		return nil, fmt.Errorf("list member Pods: %w", err)
	}
	return keepMemberPods(list.Items, cluster), nil
}
