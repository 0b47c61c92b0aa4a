package drift

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/requests"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// historyLimit is how many finished requests of a cluster's edits are always kept.
const historyLimit = 10

// trimHistory deletes the requests beyond historyLimit. It waits until every edit is rolled out, because until then the finished
// requests decide whether an edit is tried again.
func (r *Reconciler) trimHistory(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest, want desiredState,
) error {
	if !want.compared || len(want.requests) > 0 || want.inProgress != nil {
		return nil
	}
	for _, o := range beyondHistory(cluster, existing) {
		err := r.Client.Delete(ctx, o, client.Preconditions{UID: &o.UID, ResourceVersion: &o.ResourceVersion}, actionlog.Quiet)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("delete the finished EtcdOpsRequest %q: %w", o.Name, err)
		}
	}
	return nil
}

// beyondHistory returns the old requests that the controller created, and that a later success of the same type has superseded. So an
// unresolved failure stays, and so does the success that resolves a failure of a user's request.
func beyondHistory(cluster *etcdv1alpha2.EtcdCluster, existing []opsv1alpha1.EtcdOpsRequest) (old []*opsv1alpha1.EtcdOpsRequest) {
	var finished []*opsv1alpha1.EtcdOpsRequest
	for i := range existing {
		if o := &existing[i]; o.Status.Phase.Terminal() && metav1.IsControlledBy(o, cluster) {
			finished = append(finished, o)
		}
	}
	requests.Sort(finished)
	slices.Reverse(finished)
	succeeded := sets.New[opsv1alpha1.Type]()
	for newer, o := range finished {
		superseded := succeeded.Has(o.Spec.Type) || o.Status.Phase == opsv1alpha1.Skipped
		// The autoscaler does not repeat a raise of memory that took a member down, until a user has deleted its request.
		stopsAutoscaler := o.Spec.Type == opsv1alpha1.VerticalScaling && o.Status.Phase == opsv1alpha1.Failed
		if newer >= historyLimit && superseded && !stopsAutoscaler {
			old = append(old, o)
		}
		if o.Status.Phase == opsv1alpha1.Successful {
			succeeded.Insert(o.Spec.Type)
		}
	}
	return old
}
