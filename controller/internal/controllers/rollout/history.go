package rollout

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
)

// historyLimit is how many finished requests of a cluster's edits are always kept.
const historyLimit = 10

// trimHistory deletes old finished requests. It waits until every edit is rolled out, because until then the finished
// requests decide whether an edit is tried again.
func (r *Reconciler) trimHistory(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest, want desiredState,
) error {
	allRolledOut := want.compared && len(want.requests) == 0 && want.inProgress == nil
	if !allRolledOut {
		return nil
	}

	for _, request := range requestsToTrim(cluster, existing) {
		if err := r.deleteIfUnchanged(ctx, request); err != nil {
			return fmt.Errorf("delete the finished EtcdOpsRequest %q: %w", request.Name, err)
		}
	}
	return nil
}

// requestsToTrim selects from the finished requests that the cluster owns. The newest historyLimit requests always
// stay. An older request is selected if it was skipped, or if a later request of the same type has succeeded.
//
// So an unresolved failure stays. The newest success of each type stays too, because a user's own request may have
// failed earlier, and this success marks that failure as resolved.
func requestsToTrim(
	cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest,
) []*opsv1alpha1.EtcdOpsRequest {
	var finished []*opsv1alpha1.EtcdOpsRequest
	for i := range existing {
		request := &existing[i]
		if request.Status.Phase.Terminal() && metav1.IsControlledBy(request, cluster) {
			finished = append(finished, request)
		}
	}

	// The loop visits the newest request first.
	requests.Sort(finished)
	slices.Reverse(finished)

	var toTrim []*opsv1alpha1.EtcdOpsRequest
	succeededLater := sets.New[opsv1alpha1.Type]()
	for i, request := range finished {
		phase := request.Status.Phase
		beyondLimit := i >= historyLimit
		dispensable := succeededLater.Has(request.Spec.Type) || phase == opsv1alpha1.Skipped
		// If a memory increase took a member down, the autoscaler does not repeat it until a user deletes its request.
		stopsAutoscaler := request.Spec.Type == opsv1alpha1.VerticalScaling && phase == opsv1alpha1.Failed
		if beyondLimit && dispensable && !stopsAutoscaler {
			toTrim = append(toTrim, request)
		}

		if phase == opsv1alpha1.Successful {
			succeededLater.Insert(request.Spec.Type)
		}
	}
	return toTrim
}
