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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=list

// CheckNodes refuses to replace a cluster that has quorum if not all of its new members could be scheduled.
// A cluster without quorum is not checked: any member that starts is an improvement.
func (c *Checks) CheckNodes(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, readyMembers int64) error {
	replicas := specdiff.Replicas(cluster.Spec)
	if int(readyMembers) <= replicas/2 {
		return nil
	}
	pod, err := c.modelPod(ctx, cluster)
	if pod == nil {
		return err
	}
	nodes := &corev1.NodeList{}
	fromWatchCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
	if err := c.Reader.List(ctx, nodes, fromWatchCache); apierrors.IsForbidden(err) {
		return nil // the role predates this permission
	} else if err != nil {
		return fmt.Errorf("list Nodes: %w", err)
	}
	if !slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return n.Name == pod.Spec.NodeName }) {
		return nil
	}
	candidate := pods.Candidate{Pod: pod}
	for placed := range replicas {
		node := candidate.FirstFit(nodes.Items)
		if node == "" {
			return fault.Terminalf(backupsv1alpha1.ReasonMembersUnschedulable,
				"only %d of %d new members could be scheduled: %s. Make a node available (if it is cordoned, uncordon it), "+
					"or relax the affinity or topology spread constraints", placed, replicas, candidate.Unschedulable(nodes.Items))
		}
		peer := pod.DeepCopy()
		peer.Spec.NodeName = node
		candidate.Peers = append(candidate.Peers, peer)
	}
	return nil
}

// modelPod returns a scheduled member's Pod, which shows what admission adds, with the cluster's current placement and resources.
// It returns nil if no member is scheduled.
func (c *Checks) modelPod(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster) (*corev1.Pod, error) {
	running, err := c.memberPods(ctx, cluster.Namespace, cluster.Name)
	i := slices.IndexFunc(running, func(p corev1.Pod) bool { return p.Spec.NodeName != "" })
	if i < 0 {
		return nil, err
	}
	pod := &running[i]
	pod.Spec.Affinity, pod.Spec.TopologySpreadConstraints = cluster.Spec.Affinity, cluster.Spec.TopologySpreadConstraints
	pod.Spec.Containers = []corev1.Container{{Resources: cluster.Spec.Resources}}
	return pod, nil
}

// CheckPodsCanTerminate looks for member Pods that would outlive the deletion, as those on a dead node do until a user intervenes.
// The recreation would have to wait for them, while the other members could have kept serving.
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
				"Pod %s would block the recreation of the cluster, because %s. Bring the node back, or make sure that it is off and run "+
					"\"kubectl -n %s delete pod %s --force\"", pod.Name, why, namespace, pod.Name)
		}
	}
	return nil
}

func (c *Checks) memberPods(ctx context.Context, namespace, cluster string) ([]corev1.Pod, error) {
	list := &corev1.PodList{}
	if err := c.Reader.List(ctx, list, inCluster(namespace, cluster)...); err != nil {
		return nil, fmt.Errorf("list member Pods: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return !ownedByMember(&p, cluster) }), nil
}
