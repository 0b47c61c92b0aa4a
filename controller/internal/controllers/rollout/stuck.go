package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdmembers,verbs=patch
// +kubebuilder:rbac:groups="",resources=pods,verbs=delete

// restartedAtAnnotation on a member has the time of its last correction. As with "kubectl rollout restart", an older
// Pod is to be replaced.
const restartedAtAnnotation = "kubectl.kubernetes.io/restartedAt"

// followCorrection applies the spec to members that cannot start. A member that has served gets only the placement,
// because the other edits have a request. This stops no running etcd, and so needs neither a slot nor the lock.
func (r *Reconciler) followCorrection(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, want desiredState,
) error {
	progressing := status.Find(cluster.Status.Conditions, etcdv1alpha2.ConditionProgressing)
	abandoned := progressing.Reason == etcdv1alpha2.ReasonBootstrapFailed
	if !want.compared || abandoned {
		return nil
	}
	if err := r.expireUnreachableTarget(ctx, cluster, want.members); err != nil {
		return err
	}
	if err := r.resumeTarget(ctx, cluster, want.members); err != nil {
		return err
	}
	if err := r.resumeScaleIn(ctx, cluster, want.members); err != nil {
		return err
	}

	for i, m := range slices.SortedFunc(slices.Values(want.members), rolloutdiff.ByAge) {
		leaves := i >= rolloutdiff.Replicas(cluster.Spec) && cluster.Status.ClusterID != ""
		// The request that restarts a member follows corrections itself.
		restarting := m.Annotations[opsv1alpha1.AnnotationUnderWay] != ""
		if !m.Stuck() || leaves || restarting {
			continue
		}
		if err := r.correctMember(ctx, cluster, m, want); err != nil {
			return fmt.Errorf("apply the spec to member %s, which cannot start: %w", m.Name, err)
		}
	}
	return nil
}

// correctedMember returns a copy of a stuck member, with the spec with which it should try again.
func (want desiredState) correctedMember(
	ctx context.Context, checks *preflight.Checks, cluster *etcdv1alpha2.EtcdCluster, m rolloutdiff.Member,
) (*etcdv1alpha2.EtcdMember, error) {
	corrected := etcdoperator.WithPlacement(m.EtcdMember, cluster)
	if m.Joining() {
		corrected.Spec.Resources = cluster.Spec.Resources
		if want.canJoinWithVersion(m) {
			corrected.Spec.Version = want.version
		}
		return corrected, nil
	}

	// A member that has served may only be waiting for its node or for a quota, and an old edit that was never rolled
	// out could keep it down. So it gets the placement only if that is meant to repair it, or is known to.
	var repairs bool
	var err error
	switch {
	case !want.automatic:
	case m.Pod == nil:
		repairs, err = checks.NeedsPlacement(ctx, cluster, m.EtcdMember)
	case pods.LacksNode(m.Pod):
		repairs = editedWhileDown(cluster, m)
	}
	if !repairs {
		return m.DeepCopy(), err
	}
	return corrected, nil
}

// editedWhileDown reports whether the placement was edited during a member's outage. The operator has not adopted such
// an edit. The revert of such an edit counts too.
func editedWhileDown(cluster *etcdv1alpha2.EtcdCluster, m rolloutdiff.Member) bool {
	adopted := cluster.Status.Observed
	if adopted == nil {
		return false
	}
	downSince := m.ReadyCondition().LastTransitionTime
	correctedBefore := correctedAt(m).After(downSince.Time)
	return correctedBefore || !rolloutdiff.SamePlacement(adopted, cluster.Spec)
}

// canJoinWithVersion reports whether the spec's version fits the other members, and any data on the member's volume.
func (want desiredState) canJoinWithVersion(joining rolloutdiff.Member) bool {
	withData := slices.DeleteFunc(slices.Clone(want.members), func(m rolloutdiff.Member) bool {
		volumeIsEmpty := !m.Crashed() && m.Spec.Restore == nil
		return m.Name == joining.Name && volumeIsEmpty
	})
	return rolloutdiff.VersionConflict(withData, want.version) == ""
}

// correctMember corrects a member's spec, and deletes its Pod so that the operator creates one from that spec. It does
// nothing if the new Pod would be refused, or could not use the node that the member waits for.
func (r *Reconciler) correctMember(
	ctx context.Context, cluster *etcdv1alpha2.EtcdCluster, m rolloutdiff.Member, want desiredState,
) error {
	checks := &preflight.Checks{Reader: r.Uncached, Writer: r.Client, Images: r.Images}
	next, err := want.correctedMember(ctx, checks, cluster, m)
	if err != nil {
		return err
	}
	if equality.Semantic.DeepEqual(m.Spec, next.Spec) {
		if podPredatesCorrection(m) || want.podPredatesRestartedPeer(m) {
			return r.deleteStuckPod(ctx, m)
		}
		return nil
	}

	corrected := m
	corrected.EtcdMember = next
	metav1.SetMetaDataAnnotation(&corrected.ObjectMeta, restartedAtAnnotation, text.Time(r.Now()))
	err = checks.CheckCorrection(ctx, cluster, want.members, m, corrected)
	if preflight.CannotStart(err) && fault.ClassOf(err) == fault.Terminal {
		log.FromContext(ctx).Info("a member that cannot start keeps its values", "member", m.Name, "cause", err.Error())
		return nil
	}
	if err != nil {
		return err
	}

	unlessChanged := client.MergeFromWithOptions(m.EtcdMember, client.MergeFromWithOptimisticLock{})
	err = r.Client.Patch(ctx, corrected.EtcdMember, unlessChanged, client.FieldOwner(fieldManager))
	if err != nil {
		return err
	}
	return r.deleteStuckPod(ctx, m)
}

// podPredatesCorrection reports whether the Pod may lack the member's last correction. That happens if the controller
// stopped before it deleted the Pod, or if the operator recreated the Pod from its cache. The Pod's fields cannot show
// it, because admission may change them.
func podPredatesCorrection(m rolloutdiff.Member) bool {
	return m.Pod != nil && !m.Pod.CreationTimestamp.After(correctedAt(m))
}

// podPredatesRestartedPeer reports whether a corrected learner has waited for a node since before another member got
// its Pod. That member's previous Pod may have repelled it. The scheduler of Kubernetes 1.34 takes five minutes to
// notice that such a Pod is gone, but it tries a new Pod at once.
func (want desiredState) podPredatesRestartedPeer(m rolloutdiff.Member) bool {
	learnerLacksNode := m.NeverStarted() && pods.LacksNode(m.Pod)
	if !learnerLacksNode || correctedAt(m).IsZero() {
		return false
	}
	return slices.ContainsFunc(want.members, func(peer rolloutdiff.Member) bool {
		runs := peer.HasLivePod() && peer.Ready()
		return runs && !m.Pod.CreationTimestamp.After(peer.Pod.CreationTimestamp.Time)
	})
}

// correctedAt returns the time of a member's last correction, or zero.
func correctedAt(m rolloutdiff.Member) time.Time {
	at, _ := time.Parse(time.RFC3339, m.Annotations[restartedAtAnnotation])
	return at
}

// deleteStuckPod deletes a member's Pod, unless that has changed since it was seen stuck, or the volume would be
// deleted with it.
func (r *Reconciler) deleteStuckPod(ctx context.Context, m rolloutdiff.Member) error {
	if m.Pod == nil || !m.Pod.DeletionTimestamp.IsZero() || pods.HoldsTerminatingClaim(m.Pod, m.Claim) {
		return nil
	}
	ctx = actionlog.WithCause(ctx, "the member cannot start, and the EtcdCluster has other values")
	unchanged := client.Preconditions{UID: &m.Pod.UID, ResourceVersion: &m.Pod.ResourceVersion}
	return client.IgnoreNotFound(r.Client.Delete(ctx, m.Pod, unchanged))
}
