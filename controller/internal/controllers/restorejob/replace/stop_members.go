package replace

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=list;delete

const stopMembersTimeout = 5 * time.Second

// memberPodsToStop returns the Pods to stop quickly once the cluster is deleted. Given more time, the members wait for
// their clients' watches to end, and for a peer to take over the leadership.
func memberPodsToStop(ctx context.Context, rc *steps.Context) ([]*corev1.Pod, error) {
	// Members whose volumes are kept shut down cleanly.
	if rc.Checkpoint.VolumeRetention() > 0 {
		return nil, nil
	}
	// A finalizer keeps the cluster and its members, so the operator would recreate their Pods.
	if len(rc.Cluster.GetFinalizers()) > 0 {
		return nil, nil
	}

	owned, err := members.Of(ctx, rc.Uncached, rc.Cluster)
	if err != nil {
		return nil, err
	}
	list := &corev1.PodList{}
	if err := rc.ListOfCluster(ctx, list); err != nil {
		return nil, fmt.Errorf("list member Pods: %w", err)
	}

	var toStop []*corev1.Pod
	for _, pod := range list.Items {
		controlsPod := func(member etcdv1alpha2.EtcdMember) bool { return metav1.IsControlledBy(&pod, &member) }
		scheduled := pod.Spec.NodeName != ""
		if scheduled && slices.ContainsFunc(owned, controlsPod) {
			toStop = append(toStop, &pod)
		}
	}
	return toStop, nil
}
