package why

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

// maxMembers is the size of the largest supported cluster.
const maxMembers = 7

// explainUnreadyMembers explains the members of a cluster that are not ready.
func (w *walker) explainUnreadyMembers(ctx context.Context, cluster string) []*Finding {
	isUnready := func(member *etcdv1alpha2.EtcdMember) bool {
		shouldRun := member.Spec.ClusterName == cluster && !member.Spec.Dormant
		return shouldRun && !w.isReady(ctx, members.Reported(member))
	}
	unready, _ := listMatching(ctx, w, &etcdv1alpha2.EtcdMemberList{}, isUnready)

	var findings []*Finding
	for _, member := range unready[:min(len(unready), maxMembers)] {
		findings = append(findings, w.explainUnreadyMember(ctx, member))
	}
	return findings
}

// describeReadiness counts the ready members. There can be more members than replicas, and the cluster's status
// includes a member that serves while it is being deleted.
func (w *walker) describeReadiness(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, replicas, unready int,
) string {
	existing, _ := listMatching(ctx, w, &etcdv1alpha2.EtcdMemberList{}, func(m *etcdv1alpha2.EtcdMember) bool {
		return m.Spec.ClusterName == cluster.Name
	})
	total := max(replicas, len(existing))
	return fmt.Sprintf("%d of %d members ready", min(int(cluster.Status.ReadyMembers), total-unready), total)
}

// hasRestartingMember reports whether a request is restarting a member. The cluster's status may not show that yet.
func (w *walker) hasRestartingMember(ctx context.Context, cluster string) bool {
	restarting, _ := listMatching(ctx, w, &etcdv1alpha2.EtcdMemberList{}, func(m *etcdv1alpha2.EtcdMember) bool {
		return m.Spec.ClusterName == cluster && m.Annotations[opsv1alpha1.AnnotationUnderWay] != ""
	})
	return len(restarting) > 0
}

// hasTerminatingClaim reports whether the claim of a member is being deleted, although that member stays.
func (w *walker) hasTerminatingClaim(ctx context.Context, cluster string) bool {
	isTerminating := func(claim *corev1.PersistentVolumeClaim) bool { return claim.DeletionTimestamp != nil }
	claims, _ := listMatching(ctx, w, &corev1.PersistentVolumeClaimList{}, isTerminating,
		client.MatchingLabels{etcdv1alpha2.LabelCluster: cluster})

	affected, _ := listMatching(ctx, w, &etcdv1alpha2.EtcdMemberList{}, func(m *etcdv1alpha2.EtcdMember) bool {
		isOwned := func(claim *corev1.PersistentVolumeClaim) bool { return metav1.IsControlledBy(claim, m) }
		return m.DeletionTimestamp == nil && slices.ContainsFunc(claims, isOwned)
	})
	return len(affected) > 0
}

// isReady judges a member together with its Pod, unless an operation would explain the loss of that Pod.
func (w *walker) isReady(ctx context.Context, member members.Member) bool {
	if !member.ReportedReady() || w.disruptionExpected {
		return member.Ready()
	}
	return w.withPod(ctx, member).Ready()
}

// votersOf counts the voters of a cluster, with their Pods.
func (w *walker) votersOf(ctx context.Context, cluster string) assessment.Voters {
	all, err := listMatching(ctx, w, &etcdv1alpha2.EtcdMemberList{}, func(m *etcdv1alpha2.EtcdMember) bool {
		return m.Spec.ClusterName == cluster
	})
	voters := assessment.Voters{Unknown: err != nil}
	for _, member := range all {
		voters.Add(w.withPod(ctx, members.Reported(member)))
	}
	return voters
}

func (w *walker) withPod(ctx context.Context, member members.Member) members.Member {
	pod := &corev1.Pod{}
	err := w.get(ctx, podNameOf(member.EtcdMember), pod)
	if err == nil {
		member.Pod = pod
	}
	member.PodUnknown = err != nil && !apierrors.IsNotFound(err)
	return member
}

func podNameOf(member *etcdv1alpha2.EtcdMember) string {
	return cmp.Or(member.Status.PodName, member.Name)
}

func (w *walker) explainUnreadyMember(ctx context.Context, member *etcdv1alpha2.EtcdMember) *Finding {
	reported := members.Reported(member)
	ready := reported.ReadyCondition()
	f := &Finding{
		Kind:    "EtcdMember",
		Name:    member.Name,
		State:   stateNotReady,
		Reason:  ready.Reason,
		Message: ready.Message,
	}

	switch {
	case member.DeletionTimestamp != nil:
		f.State = stateBeingDeleted
		f.Problem = w.ageOf(member.DeletionTimestamp.Time) > maxStepTime
	case reported.ReportedReady():
		f.Reason = ""
		f.Message = "The operator still reports it as ready."
		f.Problem = true
	case ready.Type != "":
		f.Problem = w.ageOf(ready.LastTransitionTime.Time) > maxStepTime
	default:
		// The member has never had a Ready condition.
		f.Problem = w.ageOf(member.CreationTimestamp.Time) > maxStepTime
	}

	podOverdue := f.Problem || reported.PodMissing()
	pod := &corev1.Pod{}
	err := w.get(ctx, podNameOf(member), pod)
	switch {
	case err == nil:
		f.addCauses(w.explainPod(ctx, pod))
		f.replacementWouldFail = reported.Joining() && pods.LacksNode(pod)
	case apierrors.IsNotFound(err) && podOverdue:
		w.describeMissingPod(f, member)
	}
	return f
}

func (w *walker) describeMissingPod(f *Finding, member *etcdv1alpha2.EtcdMember) {
	f.replacementWouldFail = true
	f.addDetail("It has no Pod.")
	f.addDetail(member.Annotations[opsv1alpha1.AnnotationPodMissing])
	f.advise("A quota, limit or admission policy may reject the Pod. "+
		"The operator's log has the error. To see the first two:",
		w.Hints.Kubectl("describe", "resourcequota,limitrange"))
	f.advise(checkOperator, w.Hints.Plugin("check"))
}
