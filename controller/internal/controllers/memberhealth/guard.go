// Package memberhealth has the controllers that keep the members of an EtcdCluster running where the operator would
// leave them down, or would delete them.
package memberhealth

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/enqueue"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/ratelimit"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters/status,verbs=patch

// recheckUnreadyPod is the interval at which a cluster with an unready Pod is checked again.
const recheckUnreadyPod = 10 * time.Second

// MemberGuard keeps the operator from deleting the members of an etcd that has no quorum. It takes no lock, and does
// not call etcd.
//
// The operator deletes a crashing member, and so its volume, if the EtcdCluster's status.readyMembers shows a quorum.
// But that field goes stale during scaling and deletions, and counts members without a Pod, so this controller lowers it.
//
// That comes too late if the Pods have restarted before, or if the controller is down. So the chart's policy
// etcd-member-deletion also refuses the deletion until this controller has annotated the member as removable.
type MemberGuard struct {
	deps.Common
}

// SetupWithManager starts the watches. A change of readyMembers triggers nothing: while the operator counts
// differently, the two would overwrite each other without a pause.
func (r *MemberGuard) SetupWithManager(mgr ctrl.Manager, guard deps.Guard) error {
	targetChanges := predicate.Funcs{UpdateFunc: enqueue.Update(targetChanged)}
	b := ctrl.NewControllerManagedBy(mgr).Named("memberguard").
		For(etcdv1alpha2.WholeCluster(), builder.WithPredicates(targetChanges)).
		Watches(&etcdv1alpha2.EtcdMember{}, enqueue.Named(enqueue.Label(etcdv1alpha2.LabelCluster))).
		Watches(&corev1.Pod{}, enqueue.Named(clusterOfMemberPod), builder.OnlyMetadata)
	return ratelimit.Complete(b, controller.Options{MaxConcurrentReconciles: 4}, r, guard)
}

func targetChanged(before, after *unstructured.Unstructured) bool {
	from, _, _ := unstructured.NestedInt64(before.Object, "status", "observed", "replicas")
	to, _, _ := unstructured.NestedInt64(after.Object, "status", "observed", "replicas")
	return from != to
}

// belongsToMember reports whether an EtcdMember controls a Pod or a claim.
func belongsToMember(object client.Object) bool {
	owner := metav1.GetControllerOf(object)
	return owner != nil && owner.Kind == "EtcdMember"
}

func clusterOfMemberPod(pod client.Object) string {
	if !belongsToMember(pod) {
		return ""
	}
	return pod.GetLabels()[etcdv1alpha2.LabelCluster]
}

// Reconcile reads the cluster before its members, so that the patch fails if the status is newer than the count.
func (r *MemberGuard) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := r.Uncached.Get(ctx, req.NamespacedName, cluster); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if !cluster.DeletionTimestamp.IsZero() {
		return ctrl.Result{}, nil
	}
	all, err := members.List(ctx, r.Uncached, cluster)
	if err != nil {
		return ctrl.Result{}, err
	}

	if err := errors.Join(r.lowerReadyMembers(ctx, cluster, all), r.annotateRemovable(ctx, cluster, all)); err != nil {
		return ctrl.Result{}, err
	}
	if slices.ContainsFunc(all, members.Member.PodUnready) {
		return ctrl.Result{RequeueAfter: recheckUnreadyPod}, nil
	}
	return ctrl.Result{}, nil
}

// lowerReadyMembers never raises the field. The operator does that once etcd answers, and no member is joining.
func (r *MemberGuard) lowerReadyMembers(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, all []members.Member,
) error {
	lowered := cluster.DeepCopy()
	lowered.Status.ReadyMembers = min(cluster.Status.ReadyMembers, int32(countReady(all)))
	_, err := status.Patch(ctx, r.Client, cluster, lowered)
	return client.IgnoreNotFound(err)
}

// countReady includes the members that serve while they are being deleted, but only beside a ready member that stays.
// Otherwise the operator could delete the last member that stays, and would then release all volumes.
func countReady(all []members.Member) int {
	if !slices.ContainsFunc(all, members.Member.Ready) {
		return 0
	}
	ready := 0
	for _, m := range all {
		if m.Ready() || m.ServesWhileDeleted() {
			ready++
		}
	}
	return ready
}
