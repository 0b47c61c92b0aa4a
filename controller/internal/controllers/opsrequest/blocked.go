package opsrequest

import (
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcddefrags,verbs=list

// blocker explains why no member may be taken down now, or returns nil. A blocker makes the request wait rather than
// denying it, although it has the type Refusal. Its cause can come and go, so the checks run again before each member
// is changed.
func (rc *reconcileContext) blocker() (*Refusal, error) {
	s := rc.state
	if m := s.restarting(); m != nil {
		// During a restart, only the eviction of the old Pod can be blocked. The rollback of a member that is down is
		// blocked only if it would cost the volume.
		if !m.hasOldPod() {
			return nil, nil
		}
		if m.unhealthyDuringRollback() {
			return rc.claimBlocker(m), nil
		}
		return rc.checkMembersReturn(m)
	}

	next := s.next()
	if next == nil {
		return nil, nil
	}
	// Every request is checked before its start. Afterwards it is checked only when it is about to take a member down.
	takesMemberDownNow := s.disrupts(next) && next.WaitingFor == ""
	if s.hasStarted() && !takesMemberDownNow {
		return nil, nil
	}

	defrag, err := rc.operatorDefragBlocker()
	if err != nil {
		return nil, err
	}
	if defrag != nil {
		return defrag, nil
	}

	if !s.disrupts(next) {
		return nil, nil
	}
	if s.Replaces {
		return rc.checkReplacement(rc.Member(next.Name))
	}
	if alarmRefusal := rc.Corruption(); alarmRefusal != nil {
		return alarmRefusal, nil
	}
	return rc.restartBlocker()
}

// restartBlocker checks every member that is still to be restarted, so that a rolling update does not stop halfway for
// a known cause.
func (rc *reconcileContext) restartBlocker() (*Refusal, error) {
	next := rc.state.next()
	// An in-place change was admitted without the checks for a restart. Those checks run here, once a member turns out
	// to need a restart.
	if next.NeedsRestart {
		refusal, err := rc.restartRefusal()
		if err != nil {
			return nil, err
		}
		if refusal != nil {
			return refusal, nil
		}
		return rc.checkMembersReturn(next)
	}

	if !rc.isRollingUpdate() {
		return nil, nil
	}
	// A repair takes nothing down, so it need not wait until the other members could follow.
	if next.awaitsRepair() {
		return rc.checkMembersReturn(next)
	}
	return rc.checkMembersReturn(rc.state.remainingMembers()...)
}

// checkMembersReturn explains why one of these members would not come back if they were restarted in this order. Each
// member needs its volume and a node, and its new Pod must be admitted.
func (rc *reconcileContext) checkMembersReturn(members ...*Member) (*Refusal, error) {
	if refusal := rc.claimBlocker(members...); refusal != nil {
		return refusal, nil
	}
	if refusal, err := rc.operatorBlocker(); refusal != nil || err != nil {
		return refusal, err
	}
	// A repair is admitted without allowDowntime, but the member may have started since.
	if onlyMemberServes := len(rc.Members) == 1 && members[0].Healthy; onlyMemberServes {
		if refusal := rc.downtimeRefusal(); refusal != nil {
			return refusal, nil
		}
	}
	for _, state := range members {
		if m := rc.Member(state.Name); m.StuckReason != "" && !state.Crashing {
			return handler.Refuse(opsv1alpha1.ReasonNodeUnavailable,
				"the Pod of member %s would not terminate: %s. %s",
				m.Name, m.StuckReason, preflight.NodeRemedy(m.EtcdMember)), nil
		}
	}
	successors := rc.successors(members)
	for i, state := range members {
		successors[i].Corrected = rc.mayGetNewNode(state)
	}
	if refusal, err := rc.startBlocker(successors...); refusal != nil || err != nil {
		return refusal, err
	}
	return rc.raceBlocker(members[0])
}

// operatorBlocker explains that nothing would recreate a member's Pod, or returns nil. An operator that is not found is
// assumed to run, except by a Defragment. That restarts members only if it has found the operator at its start.
func (rc *reconcileContext) operatorBlocker() (*Refusal, error) {
	operator, err := rc.Operator.Availability(rc.ctx)
	switch {
	case err != nil:
		return nil, err
	case operator.Problem != "":
		return handler.Refuse(opsv1alpha1.ReasonOperatorUnavailable, "%s", operator.Problem), nil
	case !operator.Found && rc.isDefragment():
		return handler.Refuse(opsv1alpha1.ReasonOperatorUnavailable,
			"the etcd-operator was not found: start it, or set controller.operatorDeployment"), nil
	}
	return nil, nil
}

// claimBlocker explains that one of these members would lose its volume with its Pod, or returns nil.
func (rc *reconcileContext) claimBlocker(members ...*Member) *Refusal {
	for _, state := range members {
		if m := rc.Member(state.Name); pods.HoldsTerminatingClaim(m.Pod, m.Claim) {
			return handler.Refuse(opsv1alpha1.ReasonClaimTerminating,
				"PersistentVolumeClaim %s is being deleted, so a restart of member %s would delete its volume. "+
					"Replace that member first. See %s", m.Claim.Name, m.Name, manual.ClaimTerminating)
		}
	}
	return nil
}

// startBlocker explains why members could not start with new Pods in this order, or returns nil.
func (rc *reconcileContext) startBlocker(successors ...preflight.Successor) (*Refusal, error) {
	return handler.RefuseUnlessAdmitted(rc.Preflight.CheckStart(rc.ctx, rc.Cluster, rc.SpecMembers(), successors...))
}

func (rc *reconcileContext) successors(members []*Member) []preflight.Successor {
	var all []preflight.Successor
	for _, state := range members {
		all = append(all, preflight.Successor{Member: rc.afterRestart(state).Member, Crashing: state.Crashing})
	}
	return all
}

// afterRestart returns a copy of a member, with the spec from which its next Pod would be created.
func (rc *reconcileContext) afterRestart(state *Member) *handler.Member {
	m := rc.Member(state.Name)
	successor := &handler.Member{Member: m.Member}
	successor.EtcdMember = m.DeepCopy()

	hasNewValues := state.Restart != nil // A member gets its new values when its restart begins.
	if rc.isRollingUpdate() && !hasNewValues {
		values := m.Values()
		rc.handler.CopyValues(&values, new(rc.valuesToRollOut()))
		successor.SetValues(values)
		successor.Spec.AdditionalMetadata = rc.Cluster.Spec.AdditionalMetadata
	}
	return successor
}

// checkReplacement explains why no new member could take the place of this member.
func (rc *reconcileContext) checkReplacement(m *handler.Member) (*Refusal, error) {
	if refusal, err := rc.operatorBlocker(); refusal != nil || err != nil {
		return refusal, err
	}
	if err := rc.Preflight.CheckReplacementNode(rc.ctx, rc.Cluster, rc.SpecMembers(), m.Name); err != nil {
		return handler.RefuseUnlessAdmitted(err)
	}

	// A corrupt member must be removed even if no replacement would be admitted.
	if rc.IsCorrupt(m) {
		return nil, nil
	}
	const newMembers = 1
	err := rc.Preflight.CheckNewMembers(rc.ctx, rc.Cluster, rc.SpecMembers(), newMembers, m.Member)
	if err == nil {
		err = rc.checkObservedReplacement(m)
	}
	return handler.RefuseUnlessAdmitted(err)
}

// checkObservedReplacement tries the new member as the operator builds it: from status.observed, which follows the spec
// only while all members are ready. That matters only if changes are off, because the member is corrected otherwise.
func (rc *reconcileContext) checkObservedReplacement(m *handler.Member) error {
	changes := opsv1alpha1.ChangesPolicy(rc.Cluster.Annotations[opsv1alpha1.AnnotationChanges])
	adopted := rc.Cluster.Status.Observed
	if changes != opsv1alpha1.ChangesOff || adopted == nil {
		return nil
	}

	cluster := rc.Cluster.DeepCopy()
	cluster.Spec.AdditionalMetadata = adopted.AdditionalMetadata
	cluster.Spec.Resources = adopted.Resources
	const newMembers = 1
	if err := rc.Preflight.CheckNewMembers(rc.ctx, cluster, rc.SpecMembers(), newMembers, m.Member); err != nil {
		return fmt.Errorf("set changes to Manual, so that the new member gets the current spec. "+
			"With the operator's status.observed, %w", err)
	}
	return nil
}

// operatorDefragBlocker explains that the operator is running an EtcdDefrag of the cluster, or returns nil.
func (rc *reconcileContext) operatorDefragBlocker() (*Refusal, error) {
	list := apis.UnstructuredList(etcdv1alpha2.GroupVersion.WithKind("EtcdDefrag"))
	err := rc.Uncached.List(rc.ctx, list, client.InNamespace(rc.Cluster.Namespace))
	// The check is skipped without the kind or the permission, which must not keep a member from being repaired.
	kindMissing := meta.IsNoMatchError(err) || apierrors.IsNotFound(err)
	if kindMissing || apierrors.IsForbidden(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list EtcdDefrags: %w", err)
	}

	for _, defrag := range list.Items {
		cluster, _, _ := unstructured.NestedString(defrag.Object, "spec", "clusterRef", "name")
		phase, _, _ := unstructured.NestedString(defrag.Object, "status", "phase")
		if cluster == rc.Cluster.Name && phase == "Running" && !rc.defragIsStalled(&defrag) {
			return handler.Refuse(opsv1alpha1.ReasonDefragRunning,
				"the etcd-operator is running EtcdDefrag %q. Wait until it has finished, or delete it",
				defrag.GetName()), nil
		}
	}
	return nil, nil
}

// defragIsStalled reports whether a running EtcdDefrag cannot continue until a member is repaired. The operator then
// leaves it in the phase Running until its deadline.
//
// A member that is being defragmented does not respond either, so that alone is no proof. Nor is the operator's
// condition alone: it is stale after a repair, and is not set if the operator cannot log in to etcd.
func (rc *reconcileContext) defragIsStalled(defrag *unstructured.Unstructured) bool {
	conditions, _, _ := unstructured.NestedSlice(defrag.Object, "status", "conditions")
	deferred := slices.ContainsFunc(conditions, func(item any) bool {
		condition, _ := item.(map[string]any)
		return condition["reason"] == "ClusterNotHealthy"
	})
	return slices.ContainsFunc(rc.Members, func(m *handler.Member) bool {
		isDown := !m.HasLivePod() || m.Crashed() || m.StuckReason != ""
		return isDown || deferred && !rc.Healthy(m)
	})
}
