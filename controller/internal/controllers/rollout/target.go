package rollout

import (
	"context"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// clockSkew is how far the operator's clock may be behind the controller's.
const clockSkew = time.Minute

// deadlineExtension equals the operator's default deadline.
const deadlineExtension = 10 * time.Minute

// expireUnreachableTarget makes the operator adopt a corrected spec. The operator works towards status.observed, and
// ignores the spec until all members are ready or status.progressDeadline has passed. Its manual has users end that
// wait by moving the deadline into the past.
func (r *Reconciler) expireUnreachableTarget(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []rolloutdiff.Member,
) error {
	// If the deadline passes before the first start, the operator abandons the cluster.
	if cluster.Status.ClusterID == "" {
		return nil
	}
	deadline := cluster.Status.ProgressDeadline
	if expired := deadline != nil && deadline.Time.Before(r.Now()); expired {
		return nil
	}
	adopted := rolloutdiff.StaleTarget(cluster) == ""
	if adopted || !rolloutdiff.OnlyStuckMembersBlock(members, rolloutdiff.Replicas(cluster.Spec)) {
		return nil
	}

	log.FromContext(ctx).Info("ending the operator's progress deadline, because a member cannot start")
	return r.setProgressDeadline(ctx, cluster, r.Now().Add(-clockSkew))
}

// resumeTarget makes the operator add the remaining members, if the one that it waited for has started only after the
// deadline. The operator would otherwise wait for an edit of a spec that is already correct.
func (r *Reconciler) resumeTarget(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []rolloutdiff.Member,
) error {
	deadline := cluster.Status.ProgressDeadline
	progressing := status.Find(cluster.Status.Conditions, etcdv1alpha2.ConditionProgressing)
	gaveUp := deadline != nil && progressing.Reason == etcdv1alpha2.ReasonDeadlineExceeded
	if !gaveUp || len(members) >= rolloutdiff.Replicas(cluster.Spec) || rolloutdiff.StaleTarget(cluster) != "" {
		return nil
	}

	startedLate := false
	for _, m := range members {
		if !m.ReportedReady() {
			return nil
		}
		startedLate = startedLate || m.ReadyCondition().LastTransitionTime.After(deadline.Time)
	}
	if !startedLate {
		return nil
	}
	log.FromContext(ctx).Info("extending the operator's progress deadline, because a member has started late")
	return r.setProgressDeadline(ctx, cluster, r.Now().Add(deadlineExtension))
}

// resumeScaleIn makes the operator remove the surplus members after its deadline. It cannot remove any while the
// controller is down. All members must be ready, because a scale-in is no repair: it may remove the healthy ones.
func (r *Reconciler) resumeScaleIn(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []rolloutdiff.Member,
) error {
	deadline := cluster.Status.ProgressDeadline
	expired := deadline != nil && deadline.Time.Before(r.Now())
	scalesIn := len(members) > rolloutdiff.Replicas(cluster.Spec) && rolloutdiff.StaleTarget(cluster) == ""
	allReady := !slices.ContainsFunc(members, func(m rolloutdiff.Member) bool { return !m.Ready() })
	if !expired || !scalesIn || !allReady {
		return nil
	}
	log.FromContext(ctx).Info("extending the operator's progress deadline, because it has members left to remove")
	return r.setProgressDeadline(ctx, cluster, r.Now().Add(deadlineExtension))
}

func (r *Reconciler) setProgressDeadline(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, at time.Time) error {
	unlessChanged := client.MergeFromWithOptions(cluster.DeepCopy(), client.MergeFromWithOptimisticLock{})
	cluster.Status.ProgressDeadline = &metav1.Time{Time: at}
	return r.Client.Status().Patch(ctx, cluster, unlessChanged, client.FieldOwner(fieldManager))
}
