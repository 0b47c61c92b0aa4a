package replace

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=list;delete

// memberGraceSeconds is the grace period for the members of a deleted cluster. Given more time, they wait for their
// clients' watches to end, and for a peer to take over the leadership. It must not be zero, which would remove the Pod
// while etcd may still run.
const memberGraceSeconds = 2

// stopMembersTimeout keeps a hanging admission webhook from blocking the reconcile.
const stopMembersTimeout = 5 * time.Second

// memberPodsToStop returns the Pods to pass to stopMembers once the cluster is deleted.
func memberPodsToStop(ctx context.Context, rc *steps.Context) ([]corev1.Pod, error) {
	// Members whose volumes are kept shut down cleanly.
	if rc.Checkpoint.KeepVolumesSeconds > 0 {
		return nil, nil
	}
	// A finalizer keeps the cluster and its members, so the operator would recreate their Pods.
	if len(rc.Cluster.GetFinalizers()) > 0 {
		return nil, nil
	}

	owned, err := members.Of(ctx, rc.Reader, rc.Cluster)
	if err != nil {
		return nil, err
	}
	list := &corev1.PodList{}
	if err := rc.ListOfCluster(ctx, list); err != nil {
		return nil, fmt.Errorf("list member Pods: %w", err)
	}

	var toStop []corev1.Pod
	for _, pod := range list.Items {
		controlsPod := func(member etcdv1alpha2.EtcdMember) bool { return metav1.IsControlledBy(&pod, &member) }
		scheduled := pod.Spec.NodeName != ""
		if scheduled && slices.ContainsFunc(owned, controlsPod) {
			toStop = append(toStop, pod)
		}
	}
	return toStop, nil
}

// stopMembers deletes the Pods of a cluster that has just been deleted, with a short grace period.
//
// The kubelet keeps to the grace period of a Pod's first deletion. To come before the garbage collector's, these
// requests are sent in parallel, and in the same action as the deletion of the cluster. They are never repeated: the
// garbage collector deletes any Pod that they miss.
func stopMembers(ctx context.Context, rc *steps.Context, pods []corev1.Pod) {
	ctx, cancel := context.WithTimeout(ctx, stopMembersTimeout)
	defer cancel()
	members.InParallel(len(pods), func(i int) {
		pod := &pods[i]
		err := rc.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID},
			client.GracePeriodSeconds(memberGraceSeconds))
		if client.IgnoreNotFound(err) != nil {
			log.FromContext(ctx).Info("cannot delete a member's Pod, so it gets its full grace period",
				"pod", pod.Name, "cause", err.Error())
		}
	})
}
