package drift

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// ConditionMembersCurrent on an EtcdCluster reports whether all members exist and run with the spec. The operator preserves it.
const ConditionMembersCurrent = "MembersCurrent"

// ConditionMixedVersions is on an EtcdCluster while its members run different minor versions. The admission policy
// etcd-versions.cozy-etcd.io sees one member at a time, and learns from this condition that the upgrade can still be reverted.
const ConditionMixedVersions = "MixedVersions"

// ReasonUpgradeIncomplete is the reason of ConditionMixedVersions.
const ReasonUpgradeIncomplete = "UpgradeIncomplete"

// ReasonResourcesAutoscaled means that the members' resources differ from the spec because a VerticalPodAutoscaler owns them. When the
// condition is False, its reason is the phase of the next request.
const ReasonResourcesAutoscaled = "ResourcesAutoscaled"

// report sets the conditions of the cluster, so that tools such as Flux can wait for a rollout.
func (r *Reconciler) report(ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, want desiredState) error {
	after := cluster.DeepCopy()
	conditions := status.Conditions{List: &after.Status.Conditions, Generation: cluster.Generation}
	if want.compared {
		if err := r.recordBlocker(ctx, want.next(), cluster.Generation); err != nil {
			return err
		}
		state, reason, message := want.state(cluster)
		conditions.Set(ConditionMembersCurrent, state, reason, "%s", message)
	} else {
		meta.RemoveStatusCondition(&after.Status.Conditions, ConditionMembersCurrent)
	}
	if specdiff.MixedMinors(want.members) {
		conditions.Set(ConditionMixedVersions, metav1.ConditionTrue, ReasonUpgradeIncomplete,
			"The members run different minor versions. spec.version can be reverted until all of them are upgraded")
	} else {
		meta.RemoveStatusCondition(&after.Status.Conditions, ConditionMixedVersions)
	}
	_, err := status.Patch(ctx, r.Client, cluster, after)
	return err
}

// recordBlocker records on the next request, if it has failed or was denied, that it stops the rollout of this generation.
func (r *Reconciler) recordBlocker(ctx context.Context, next *opsv1alpha1.EtcdOpsRequest, generation int64) error {
	if next == nil || next.Status.Phase != opsv1alpha1.Failed && next.Status.Phase != opsv1alpha1.Denied {
		return nil
	}
	before := next.DeepCopy()
	next.Status.BlocksGeneration = generation
	_, err := status.Patch(ctx, r.Client, before, next)
	return client.IgnoreNotFound(err)
}

func (want desiredState) state(cluster *etcdv1alpha2.EtcdCluster) (state metav1.ConditionStatus, reason, message string) {
	stale := specdiff.StaleTarget(cluster)
	if next := want.next(); next != nil {
		phase := cmp.Or(next.Status.Phase, opsv1alpha1.Pending)
		message = fmt.Sprintf("EtcdOpsRequest %q, %s: %s", next.Name, next.Spec.Type, phase)
		if phase.Terminal() {
			message += ": " + status.Brief(next.Status.Message)
		}
		if c := next.ApprovalWithheld(); c != nil {
			message = sentences(message, c.Message)
		}
		return metav1.ConditionFalse, string(phase), sentences(message, unknownPolicy(cluster), stale, versionWarning(cluster, want.members))
	}
	wanted := specdiff.Replicas(cluster.Spec)
	unready := unreadyPods(want.members)
	switch present, serving := specdiff.Count(want.members); {
	case present != wanted || serving != wanted || stale != "":
		message = fmt.Sprintf("Members: %d ready, %d present, %d desired", serving, present, wanted)
		return metav1.ConditionFalse, opsv1alpha1.ReasonWaitingForMember, sentences(message, endedPods(want.members), stale)
	case len(unready) > 0:
		return metav1.ConditionFalse, opsv1alpha1.ReasonWaitingForMember, "Pods that are not ready: " + strings.Join(unready, ", ")
	case wanted == 0:
		return metav1.ConditionTrue, opsv1alpha1.ReasonAllMembersCurrent,
			"The cluster is scaled to zero. Edits are rolled out when it is scaled up"
	case want.autoscaler != "":
		return metav1.ConditionTrue, ReasonResourcesAutoscaled,
			want.autoscaler + " owns the resources of members, so spec.resources applies only to new members; everything else is rolled out"
	}
	return metav1.ConditionTrue, opsv1alpha1.ReasonAllMembersCurrent, "All members run with the current spec"
}

// sentences joins those that are not empty.
func sentences(all ...string) string {
	return strings.Join(slices.DeleteFunc(all, func(s string) bool { return s == "" }), ". ")
}

// unreadyPods names the Pods that report that they are not ready. Their members do not show it while the operator is down.
func unreadyPods(members []specdiff.Member) []string {
	var names []string
	for _, m := range members {
		if m.Pod == nil {
			continue
		}
		for _, c := range m.Pod.Status.Conditions {
			if c.Type == corev1.PodReady && c.Status != corev1.ConditionTrue {
				names = append(names, m.Pod.Name)
			}
		}
	}
	return names
}

func endedPods(members []specdiff.Member) string {
	var names []string
	for _, m := range members {
		if pods.Ended(m.Pod) {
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
	if policy == "" || policy == policyOf(cluster) {
		return ""
	}
	return fmt.Sprintf("Annotation %s is %q, which is treated as Manual: use Automatic, Manual or Off", opsv1alpha1.AnnotationChanges, policy)
}

// next returns the request that the members are waiting for. A denied request blocks no other.
func (want desiredState) next() *opsv1alpha1.EtcdOpsRequest {
	if want.inProgress != nil {
		return want.inProgress
	}
	for _, request := range want.requests {
		if request.Status.Phase != opsv1alpha1.Denied {
			return request
		}
	}
	if len(want.requests) > 0 {
		return want.requests[0]
	}
	return nil
}

// versionWarning warns if a member created now could not join the others. The admission policy may be missing, or newer than the edit.
func versionWarning(cluster *etcdv1alpha2.EtcdCluster, members []specdiff.Member) string {
	why := specdiff.VersionConflict(members, cluster.Spec.Version)
	if target := cluster.Status.Observed; why == "" && target != nil {
		why = specdiff.VersionConflict(members, target.Version)
	}
	if why == "" {
		return ""
	}
	return "Scaling or a lost member would now start " + why
}
