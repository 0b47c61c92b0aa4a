package drift

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// clockSkew is how far the operator's clock may be behind the controller's.
const clockSkew = time.Minute

// expireUnreachableTarget makes the operator adopt a corrected spec. The operator works towards status.observed, and
// ignores the spec until all members are ready or status.progressDeadline has passed. Its manual has users end that
// wait by moving the deadline into the past.
func (r *Reconciler) expireUnreachableTarget(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, members []specdiff.Member,
) error {
	// If the deadline passes before the first start, the operator abandons the cluster.
	if cluster.Status.ClusterID == "" {
		return nil
	}
	deadline := cluster.Status.ProgressDeadline
	if expired := deadline != nil && deadline.Time.Before(r.Now()); expired {
		return nil
	}
	adopted := specdiff.StaleTarget(cluster) == ""
	if adopted || !specdiff.OnlyStuckMembersBlock(members, specdiff.Replicas(cluster.Spec)) {
		return nil
	}

	log.FromContext(ctx).Info("ending the operator's progress deadline, because a member cannot start")
	unlessChanged := client.MergeFromWithOptions(cluster.DeepCopy(), client.MergeFromWithOptimisticLock{})
	cluster.Status.ProgressDeadline = &metav1.Time{Time: r.Now().Add(-clockSkew)}
	return r.Client.Status().Patch(ctx, cluster, unlessChanged, client.FieldOwner(fieldManager))
}
