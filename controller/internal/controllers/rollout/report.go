package rollout

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ConditionMembersCurrent on an EtcdCluster reports whether all members exist and run with the spec. The operator
// preserves the condition. While the members wait for a request, the condition's reason is the phase of that request.
const ConditionMembersCurrent = "MembersCurrent"

// ConditionMixedVersions is on an EtcdCluster while its members run different minor versions. The admission policy
// etcd-versions.cozy-etcd.io sees one member at a time, and learns from this condition that the upgrade can still be
// reverted.
const ConditionMixedVersions = "MixedVersions"

// ReasonUpgradeIncomplete is the reason of ConditionMixedVersions.
const ReasonUpgradeIncomplete = "UpgradeIncomplete"

// ReasonResourcesAutoscaled is a reason of ConditionMembersCurrent. It means that the members' resources differ from
// the spec because a VerticalPodAutoscaler owns them.
const ReasonResourcesAutoscaled = "ResourcesAutoscaled"

// updateClusterConditions sets the conditions of the cluster, so that tools such as Flux can wait for a rollout.
func (r *Reconciler) updateClusterConditions(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, want desiredState,
) error {
	updated := cluster.DeepCopy()
	conditions := status.Conditions{List: &updated.Status.Conditions, Generation: cluster.Generation}

	if want.compared {
		if err := r.recordBlockedGeneration(ctx, want.awaitedRequest(), cluster.Generation); err != nil {
			return err
		}
		state, reason, message := want.membersCurrent(cluster)
		conditions.Set(ConditionMembersCurrent, state, reason, "%s", message)
	} else {
		meta.RemoveStatusCondition(&updated.Status.Conditions, ConditionMembersCurrent)
	}

	if rolloutdiff.MixedMinors(want.members) {
		conditions.Set(ConditionMixedVersions, metav1.ConditionTrue, ReasonUpgradeIncomplete,
			"The members run different minor versions. spec.version can be reverted until all of them are upgraded")
	} else {
		meta.RemoveStatusCondition(&updated.Status.Conditions, ConditionMixedVersions)
	}

	_, err := status.Patch(ctx, r.Client, cluster, updated)
	return err
}

// recordBlockedGeneration sets status.blocksGeneration of a failed or denied request. That field says which generation
// of the cluster cannot be rolled out because of the request. It does nothing if the request is nil or in any other
// phase.
func (r *Reconciler) recordBlockedGeneration(
	ctx context.Context, request *opsv1alpha1.EtcdOpsRequest, generation int64,
) error {
	if request == nil {
		return nil
	}
	if request.Status.Phase != opsv1alpha1.Failed && request.Status.Phase != opsv1alpha1.Denied {
		return nil
	}

	before := request.DeepCopy()
	request.Status.BlocksGeneration = generation
	_, err := status.Patch(ctx, r.Client, before, request)
	return client.IgnoreNotFound(err)
}

// membersCurrent returns the content of ConditionMembersCurrent.
func (want desiredState) membersCurrent(
	cluster *etcdv1alpha2.EtcdCluster,
) (state metav1.ConditionStatus, reason, message string) {
	// staleTarget is a sentence if the operator still creates members from an earlier spec, and otherwise empty.
	staleTarget := rolloutdiff.StaleTarget(cluster)
	if request := want.awaitedRequest(); request != nil {
		message = joinSentences(
			describeRequest(request),
			unknownPolicyWarning(cluster),
			staleTarget,
			versionWarning(cluster, want.members),
		)
		return metav1.ConditionFalse, string(phaseOf(request)), message
	}

	desired := rolloutdiff.Replicas(cluster.Spec)
	present, serving := rolloutdiff.Count(want.members)
	operatorCaughtUp := present == desired && serving == desired && staleTarget == ""

	switch {
	case !operatorCaughtUp:
		counts := fmt.Sprintf("Members: %d ready, %d present, %d desired", serving, present, desired)
		return metav1.ConditionFalse, opsv1alpha1.ReasonWaitingForMember,
			joinSentences(counts, describeUnreadyPods(want.members), describeEndedPods(want.members), staleTarget)
	case desired == 0:
		return metav1.ConditionTrue, opsv1alpha1.ReasonAllMembersCurrent,
			"The cluster is scaled to zero. Edits are rolled out when it is scaled up"
	case want.autoscaler != "":
		return metav1.ConditionTrue, ReasonResourcesAutoscaled,
			want.autoscaler + " owns the resources of members, so spec.resources applies only to new members; " +
				"everything else is rolled out"
	default:
		return metav1.ConditionTrue, opsv1alpha1.ReasonAllMembersCurrent, "All members run with the current spec"
	}
}

// phaseOf returns a request's phase. A request that has no status yet counts as Pending.
func phaseOf(request *opsv1alpha1.EtcdOpsRequest) opsv1alpha1.Phase {
	return cmp.Or(request.Status.Phase, opsv1alpha1.Pending)
}

// describeRequest names a request and its phase, and adds why it has ended or is not approved.
func describeRequest(request *opsv1alpha1.EtcdOpsRequest) string {
	phase := phaseOf(request)
	message := fmt.Sprintf("EtcdOpsRequest %q, %s: %s", request.Name, request.Spec.Type, phase)
	if phase.Terminal() {
		message += ": " + status.Brief(request.Status.Message)
	}
	if withheld := request.ApprovalWithheld(); withheld != nil {
		message = joinSentences(message, withheld.Message)
	}
	return message
}

// joinSentences joins the sentences that are not empty.
func joinSentences(sentences ...string) string {
	return strings.Join(slices.DeleteFunc(sentences, func(s string) bool { return s == "" }), ". ")
}

// describeUnreadyPods returns a sentence that names the unready Pods of members that the operator still reports as
// ready, or "" if there are none.
func describeUnreadyPods(members []rolloutdiff.Member) string {
	var names []string
	for _, member := range members {
		if member.ReportedReady() && member.PodUnready() {
			names = append(names, member.Pod.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "Pods that are not ready: " + strings.Join(names, ", ")
}

// describeEndedPods returns a sentence that names the members' Pods that have ended, or "" if there are none.
func describeEndedPods(members []rolloutdiff.Member) string {
	var names []string
	for _, member := range members {
		if pods.Ended(member.Pod) {
			names = append(names, member.Pod.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "Ended Pods, which the operator recreates once they are deleted: " + strings.Join(names, ", ")
}

// unknownPolicyWarning returns a warning if the cluster's policy for changes is misspelled, or else "".
func unknownPolicyWarning(cluster *etcdv1alpha2.EtcdCluster) string {
	annotated := opsv1alpha1.ChangesPolicy(cluster.Annotations[opsv1alpha1.AnnotationChanges])
	if annotated == "" || annotated == policyOf(cluster) {
		return ""
	}
	return fmt.Sprintf("Annotation %s is %q, which is treated as Manual: use Automatic, Manual or Off",
		opsv1alpha1.AnnotationChanges, annotated)
}

// versionWarning returns a warning if a member that is created now could not join the others, or else "". An admission
// policy normally rejects such a version, but the policy may be missing, or may be newer than the edit.
func versionWarning(cluster *etcdv1alpha2.EtcdCluster, members []rolloutdiff.Member) string {
	conflict := rolloutdiff.VersionConflict(members, cluster.Spec.Version)
	if conflict == "" && cluster.Status.Observed != nil {
		// The operator creates members from status.observed, which may lag behind the spec.
		conflict = rolloutdiff.VersionConflict(members, cluster.Status.Observed.Version)
	}
	if conflict == "" {
		return ""
	}
	return "Scaling or a lost member would now start " + conflict
}
