package preflight

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// +kubebuilder:rbac:groups="",resources=nodes,verbs=get

// Overtime is how long after its time of grace a Pod may still be there.
const Overtime = time.Minute

// CheckEnds looks for members whose Pods would outlive the deletion, as those on a dead node do until a person has made sure of it. The recreation has to wait for
// them, and the others may well serve until then.
func (c *Checks) CheckEnds(ctx context.Context, namespace, cluster string, now time.Time) error {
	list := &corev1.PodList{}
	if err := c.Reader.List(ctx, list, client.InNamespace(namespace), client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster}); err != nil {
		return fmt.Errorf("list member Pods: %w", err)
	}
	for i := range list.Items {
		pod := &list.Items[i]
		if c := metav1.GetControllerOf(pod); c == nil || c.Kind != "EtcdMember" {
			continue
		}
		why, err := c.Endless(ctx, pod, now)
		if err != nil {
			return err
		}
		if why != "" {
			return fault.Transientf(backupsv1alpha1.ReasonMemberPodStuck,
				"Pod %s would keep the cluster from being recreated, as %s. Bring the node back, or make sure that it is off and run "+
					"\"kubectl -n %s delete pod %s --force\"", pod.Name, why, namespace, pod.Name)
		}
	}
	return nil
}

// Endless tells why a Pod does not end when it is deleted; empty where nothing speaks against it.
func (c *Checks) Endless(ctx context.Context, pod *corev1.Pod, now time.Time) (string, error) {
	if at := pod.DeletionTimestamp; at != nil && now.Sub(at.Time) > Overtime {
		return fmt.Sprintf("it should have ended at %s on node %q", at.UTC().Format(time.RFC3339), pod.Spec.NodeName), nil
	}
	over := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed // as one that was evicted: nobody asks its node
	if pod.Spec.NodeName == "" || over {
		return "", nil
	}
	node := &corev1.Node{}
	err := c.Reader.Get(ctx, types.NamespacedName{Name: pod.Spec.NodeName}, node)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the Pods of a Node that is gone are removed, and a role may be older than this right
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read Node %q: %w", pod.Spec.NodeName, err)
	}
	dead := slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status != corev1.ConditionTrue
	})
	if !dead {
		return "", nil
	}
	return fmt.Sprintf("node %q is not ready", node.Name), nil
}
