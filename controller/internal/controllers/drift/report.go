package drift

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ConditionMembersCurrent is on an EtcdCluster beside those of the operator, which leaves it alone: every member is there, and runs with what the spec says.
const ConditionMembersCurrent = "MembersCurrent"

// ConditionMixedVersions is on an EtcdCluster while its members run different minor versions. The admission policy
// etcd-versions.cozy-etcd.io sees one member at a time, and learns from this condition that the upgrade can still be reverted.
const ConditionMixedVersions = "MixedVersions"

// ReasonUpgradeIncomplete is the reason of ConditionMixedVersions.
const ReasonUpgradeIncomplete = "UpgradeIncomplete"

// ReasonResourcesAutoscaled tells that members have other resources than the spec says, as a VerticalPodAutoscaler owns them. Where the condition is False, its reason is
// the phase of the request that is next.
const ReasonResourcesAutoscaled = "ResourcesAutoscaled"

// report says on the cluster whether its spec has reached the members. Whoever waits for an upgrade, such as Flux, looks there.
func (r *Reconciler) report(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, w wish) error {
	after := cluster.DeepCopy()
	conditions := status.Conditions{List: &after.Status.Conditions, Generation: cluster.Generation}
	if w.compared {
		state, reason, message := w.state(cluster)
		conditions.Set(ConditionMembersCurrent, state, reason, "%s", message)
	} else {
		meta.RemoveStatusCondition(&after.Status.Conditions, ConditionMembersCurrent)
	}
	if specdiff.MixedMinors(w.members) {
		conditions.Set(ConditionMixedVersions, metav1.ConditionTrue, ReasonUpgradeIncomplete,
			"The members run different minor versions. spec.version can be reverted until all of them are upgraded")
	} else {
		meta.RemoveStatusCondition(&after.Status.Conditions, ConditionMixedVersions)
	}
	_, err := status.Patch(ctx, r.Client, cluster, after)
	return err
}

func (w wish) state(cluster *etcdv1alpha2.EtcdCluster) (state metav1.ConditionStatus, reason, message string) {
	stale := specdiff.StaleTarget(cluster)
	if next := w.next(); next != nil {
		phase := cmp.Or(next.Status.Phase, opsv1alpha1.Pending)
		message = fmt.Sprintf("EtcdOpsRequest %q, %s: %s", next.Name, next.Spec.Type, phase)
		if phase.Terminal() {
			message += ": " + status.Brief(next.Status.Message)
		}
		if c := next.ApprovalWithheld(); c != nil {
			message = sentences(message, c.Message)
		}
		return metav1.ConditionFalse, string(phase), sentences(message, unknownPolicy(cluster), stale, misfit(cluster, w.members))
	}
	wanted := specdiff.Replicas(cluster.Spec)
	switch present, serving := specdiff.Count(w.members); {
	case present != wanted || serving != wanted || stale != "":
		message = fmt.Sprintf("Members: %d ready, %d present, %d desired", serving, present, wanted)
		return metav1.ConditionFalse, opsv1alpha1.ReasonWaitingForMember, sentences(message, endedPods(w.members), stale)
	case wanted == 0:
		return metav1.ConditionTrue, opsv1alpha1.ReasonAllMembersCurrent, "The cluster is scaled to zero. Edits are rolled out when it is scaled up"
	case w.autoscaler != "":
		return metav1.ConditionTrue, ReasonResourcesAutoscaled, w.autoscaler + " owns the resources of members, so spec.resources reaches only members that are made later; all else has reached them"
	}
	return metav1.ConditionTrue, opsv1alpha1.ReasonAllMembersCurrent, "every member runs with what the spec says"
}

// sentences joins those that are not empty.
func sentences(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), ". ")
}

func endedPods(members []specdiff.Member) string {
	var names []string
	for _, m := range members {
		if specdiff.PodEnded(m.Pod) {
			names = append(names, m.Pod.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "Ended Pods, which the operator recreates once they are deleted: " + strings.Join(names, ", ")
}

func unknownPolicy(cluster *etcdv1alpha2.EtcdCluster) string {
	policy := opsv1alpha1.ChangesPolicy(cluster.Annotations[opsv1alpha1.AnnotationChanges])
	if policy == "" || policy == modeOf(cluster) {
		return ""
	}
	return fmt.Sprintf("Annotation %s is %q, which is treated as Manual: use Automatic, Manual or Off", opsv1alpha1.AnnotationChanges, policy)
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

// misfit warns if a member that is created now could not join the others. The admission policy may be missing, or newer than the edit.
func misfit(cluster *etcdv1alpha2.EtcdCluster, members []specdiff.Member) string {
	why := specdiff.Misfit(members, cluster.Spec.Version)
	if target := cluster.Status.Observed; why == "" && target != nil {
		why = specdiff.Misfit(members, target.Version)
	}
	if why == "" {
		return ""
	}
	return "Scaling or a lost member would now bring " + why
}
