package memberhealth

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
)

// +kubebuilder:rbac:groups="",resources=pods,verbs=get;list;watch;delete

// Reasons of the events on the EtcdCluster.
const (
	ReasonEndedPodDeleted = "EndedPodDeleted"
	ReasonEndedPodKept    = "EndedPodKept"
)

const (
	// minAge limits the rate of deletions when a kubelet rejects every new Pod.
	minAge = 10 * time.Second
	// recheckKeptPod is the interval at which a Pod that has to be kept is checked again.
	recheckKeptPod = 30 * time.Second
)

// EndedPods deletes member Pods that have ended. A Pod ends after a graceful node shutdown or an eviction by the
// kubelet. The operator only recreates a Pod that is gone, so the member would otherwise stay down.
type EndedPods struct {
	deps.Common
}

// SetupWithManager watches the metadata of member Pods. A change of phase shows there as a new resource version.
func (r *EndedPods) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	b := ctrl.NewControllerManagedBy(mgr).Named("endedpods").
		For(&corev1.Pod{}, builder.OnlyMetadata, builder.WithPredicates(predicate.NewPredicateFuncs(isMemberPod)))
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 2}, r, guard)
}

func isMemberPod(pod client.Object) bool {
	owner := metav1.GetControllerOf(pod)
	return owner != nil && owner.Kind == "EtcdMember"
}

// Reconcile deletes a member's Pod that has ended, unless the member would lose data that the other members cannot
// replace.
func (r *EndedPods) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	pod := &corev1.Pod{}
	if err := r.Uncached.Get(ctx, req.NamespacedName, pod); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	clusterName := pod.Labels[etcdv1alpha2.LabelCluster]
	needsDeletion := pods.Ended(pod) && pod.DeletionTimestamp.IsZero()
	if !needsDeletion || clusterName == "" {
		return ctrl.Result{}, nil
	}
	if left := pod.CreationTimestamp.Add(minAge).Sub(r.Now()); left > 0 {
		return ctrl.Result{RequeueAfter: left}, nil
	}

	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := r.Uncached.Get(ctx, client.ObjectKey{Namespace: pod.Namespace, Name: clusterName}, cluster); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !cluster.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, nil
	}
	members, err := rolloutdiff.Members(ctx, r.Uncached, cluster)
	if err != nil {
		return ctrl.Result{}, err
	}
	i := slices.IndexFunc(members, func(m rolloutdiff.Member) bool { return metav1.IsControlledBy(pod, m) })
	if i < 0 || !members[i].DeletionTimestamp.IsZero() {
		return ctrl.Result{}, nil
	}

	if why := blocker(members[i], members, pod); why != "" {
		r.Events.Eventf(cluster, pod, corev1.EventTypeWarning, ReasonEndedPodKept, "DeletePod",
			"Pod %s has ended (%s) and was not deleted: %s", pod.Name, pod.Status.Phase, why)
		return ctrl.Result{RequeueAfter: recheckKeptPod}, nil
	}

	cause := fmt.Sprintf("the Pod has ended (%s), and the operator does not restart it", pod.Status.Phase)
	ctx = actionlog.WithCause(ctx, cause)
	if err := r.Client.Delete(ctx, pod, client.Preconditions{UID: &pod.UID}); client.IgnoreNotFound(err) != nil {
		return ctrl.Result{}, fmt.Errorf("delete ended Pod %s: %w", req, err)
	}
	r.Events.Eventf(cluster, pod, corev1.EventTypeNormal, ReasonEndedPodDeleted, "DeletePod",
		"Deleted Pod %s, which had ended (%s), so that the operator starts the member again",
		pod.Name, pod.Status.Phase)
	return ctrl.Result{}, nil
}

// blocker explains why a member's Pod must be kept, or returns an empty string. A member that loses its data with its
// Pod has to be replaced, which requires a quorum of the other members.
func blocker(m rolloutdiff.Member, members []rolloutdiff.Member, pod *corev1.Pod) string {
	inMemory := m.Spec.Storage.Medium == etcdv1alpha2.StorageMediumMemory
	var loss string
	switch {
	case inMemory && m.Status.PodUID != string(pod.UID):
		// The operator notices the loss by the recorded UID. Without that UID, the operator would start the same member
		// again without data.
		return "its data is in memory, and the operator has not recorded the Pod yet"
	case inMemory:
		loss = "its data is in memory (spec.storage.medium)"
	case m.Claim != nil && !m.Claim.DeletionTimestamp.IsZero():
		loss = fmt.Sprintf("its PersistentVolumeClaim %s is being deleted", m.Claim.Name)
	default:
		return ""
	}

	voters := 0
	for _, member := range members {
		if member.Status.IsVoter {
			voters++
		}
	}
	if _, serving := rolloutdiff.Count(members); serving < quorum.Of(voters) {
		return fmt.Sprintf("%s, and the member cannot be replaced without a quorum (ready voters: %d of %d)",
			loss, serving, voters)
	}
	return ""
}
