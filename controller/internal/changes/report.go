package changes

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/blueprint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/drift"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/status"
)

// ConditionMembersCurrent is on an EtcdCluster beside those of the operator, which leaves it alone: every member is there, and runs with what the spec says.
const ConditionMembersCurrent = "MembersCurrent"

// ReasonResourcesAutoscaled tells that members have other resources than the spec says, as a VerticalPodAutoscaler owns them. Where the condition is False, its reason is
// the phase of the request that is next.
const ReasonResourcesAutoscaled = "ResourcesAutoscaled"

// report says on the cluster whether its spec has reached the members. Whoever waits for an upgrade, such as Flux, looks there.
func (r *Reconciler) report(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, w wish) error {
	after := cluster.DeepCopy()
	if w.compared {
		state, reason, message := w.state(cluster)
		status.Conditions{List: &after.Status.Conditions, Generation: cluster.Generation}.Set(ConditionMembersCurrent, state, reason, "%s", message)
	} else {
		meta.RemoveStatusCondition(&after.Status.Conditions, ConditionMembersCurrent)
	}
	_, err := status.Patch(ctx, r.Client, cluster, after)
	return err
}

func (w wish) state(cluster *etcdv1alpha2.EtcdCluster) (state metav1.ConditionStatus, reason, message string) {
	if next := w.next(); next != nil {
		phase := next.Status.Phase
		if phase == "" {
			phase = opsv1alpha1.Pending
		}
		message = fmt.Sprintf("EtcdOpsRequest %q, %s: %s", next.Name, next.Spec.Type, phase)
		if phase.Terminal() {
			message += ": " + status.Brief(next.Status.Message)
		}
		return metav1.ConditionFalse, string(phase), message + w.misfit
	}
	wanted := blueprint.DefaultReplicas
	if n := cluster.Spec.Replicas; n != nil {
		wanted = int(*n)
	}
	switch {
	case w.members != wanted:
		return metav1.ConditionFalse, opsv1alpha1.ReasonWaitingForMember, fmt.Sprintf("there are %d members, and are to be %d", w.members, wanted)
	case w.autoscaler != "":
		return metav1.ConditionTrue, ReasonResourcesAutoscaled, w.autoscaler + " owns the resources of members, so spec.resources reaches only members that are made later; all else has reached them"
	}
	return metav1.ConditionTrue, opsv1alpha1.ReasonAllMembersCurrent, "every member runs with what the spec says"
}

// next is the request that the members wait for. One that was denied holds up no other.
func (w wish) next() *opsv1alpha1.EtcdOpsRequest {
	if w.underWay != nil {
		return w.underWay
	}
	for _, request := range w.requests {
		if request.Status.Phase != opsv1alpha1.Denied {
			return request
		}
	}
	if len(w.requests) > 0 {
		return w.requests[0]
	}
	return nil
}

// misfit is needed beside the admission policy, which knows only the former spec: members may run something older still.
func misfit(version string, members []drift.Member) string {
	for _, m := range members {
		runs := cmp.Or(m.Status.Version, m.Spec.Version)
		if why := drift.VersionPath(runs, version); runs != "" && why != "" {
			return fmt.Sprintf(". Scaling or a lost member would now bring etcd %s, which does not fit %s of member %s: %s", version, runs, m.Name, why)
		}
	}
	return ""
}
