package memberhealth

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=patch

const (
	// annotationRemovable on an EtcdMember makes the policy etcd-member-deletion admit its deletion by the operator.
	annotationRemovable = "cozy-etcd.io/removable"
	// crashLimit is the number of restarts after which the operator deletes an unready member.
	crashLimit = 5
	// settleTime covers the delay with which the Pods show an outage. Kubernetes notices a lost node after 50 seconds.
	settleTime = time.Minute
)

// annotateRemovable annotates the members that the operator is about to delete, if the others have a quorum. No other
// member keeps the annotation, because it would be out of date in an outage that begins while the controller is down.
func (r *MemberGuard) annotateRemovable(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, all []members.Member,
) error {
	settled := !slices.ContainsFunc(all, r.readinessJustChanged)
	for _, m := range all {
		needsReplacement := settled && reachedCrashLimit(m)
		unwanted := needsReplacement || isNextToScaleIn(m, cluster, all)
		if err := r.setRemovable(ctx, m.EtcdMember, unwanted && hasQuorumWithout(m, all)); err != nil {
			return fmt.Errorf("update the annotation %s of EtcdMember %s: %w", annotationRemovable, m.Name, err)
		}
	}
	return nil
}

func (r *MemberGuard) readinessJustChanged(m members.Member) bool {
	return m.Pod != nil && slices.ContainsFunc(m.Pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && r.Now().Sub(c.LastTransitionTime.Time) < settleTime
	})
}

// reachedCrashLimit is false after an OOM kill, because the operator then keeps the member.
func reachedCrashLimit(m members.Member) bool {
	if !m.PodUnready() || m.OOMKilledSince(time.Time{}) {
		return false
	}
	return slices.ContainsFunc(m.Pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.Name == members.EtcdContainer && c.RestartCount >= crashLimit
	})
}

func isNextToScaleIn(m members.Member, cluster *etcdv1alpha2.EtcdCluster, all []members.Member) bool {
	target := cluster.Status.Observed
	if target == nil || len(all) <= int(target.Replicas) {
		return false
	}
	newest := slices.MaxFunc(all, func(a, b members.Member) int {
		return rolloutdiff.ByAge(rolloutdiff.Member{Member: a}, rolloutdiff.Member{Member: b})
	})
	return m.Name == newest.Name
}

// hasQuorumWithout also counts a member as a voter once it has been ready, because status.isVoter can lag.
func hasQuorumWithout(leaving members.Member, all []members.Member) bool {
	voters := slices.DeleteFunc(slices.Clone(all), func(m members.Member) bool {
		isLearner := m.Joining() && !m.Status.IsVoter
		return isLearner || m.Name == leaving.Name
	})
	return countReady(voters) >= quorum.Of(len(voters))
}

func (r *MemberGuard) setRemovable(ctx context.Context, m *etcdv1alpha2.EtcdMember, removable bool) error {
	if metav1.HasAnnotation(m.ObjectMeta, annotationRemovable) == removable || !m.DeletionTimestamp.IsZero() {
		return nil
	}
	changed := m.DeepCopy()
	if removable {
		metav1.SetMetaDataAnnotation(&changed.ObjectMeta, annotationRemovable, "true")
	} else {
		delete(changed.Annotations, annotationRemovable)
	}
	unlessChanged := client.MergeFromWithOptions(m, client.MergeFromWithOptimisticLock{})
	return client.IgnoreNotFound(r.Client.Patch(ctx, changed, unlessChanged))
}
