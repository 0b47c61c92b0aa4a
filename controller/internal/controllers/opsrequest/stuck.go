package opsrequest

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// This file keeps a rolling update from waiting for a member that cannot start without it.

// isRepairable reports whether a member has served and is stuck, and the request gives it another Pod. A member that
// has never served is corrected without a request.
func (rc *reconcileContext) isRepairable(m *handler.Member, state *Member) bool {
	stuckAfterServing := m.Stuck() && m.Down() && !m.Joining()
	if !rc.isRollingUpdate() || !stuckAfterServing {
		return false
	}
	return state.Restart != nil || !etcdoperator.SamePod(m.EtcdMember, rc.afterRestart(state).EtcdMember)
}

// mayGetNewNode reports whether a repair could make a cluster autoscaler add a node for the member. It gives the member
// its first Pod, or one that is easier to place than the Pod for which no node was added.
func (rc *reconcileContext) mayGetNewNode(state *Member) bool {
	if !state.Repairable {
		return false
	}
	m := rc.Member(state.Name)
	if m.Pod == nil || state.Restart != nil {
		return true
	}
	next := rc.afterRestart(state)
	moves := !equality.Semantic.DeepEqual(m.Values().Placement, next.Values().Placement)
	shrinks := rolloutdiff.RaisesRequest(next.Spec.Resources, m.Spec.Resources)
	return moves || shrinks
}

// observeRepairs finds the members whose repair would hold up that of another.
func (rc *reconcileContext) observeRepairs() error {
	toRepair := slices.DeleteFunc(rc.state.remainingMembers(), func(m *Member) bool { return !m.awaitsRepair() })
	if len(toRepair) <= 1 {
		return nil
	}
	for i, successor := range rc.successors(toRepair) {
		blocker, err := rc.startBlocker(successor)
		if err != nil {
			return err
		}
		toRepair[i].RepairBlocked = blocker != nil
	}
	return nil
}

// observeRollback rules out a rollback if only the new values let the member start. Another member may have taken its
// topology domain or its share of a quota meanwhile.
func (rc *reconcileContext) observeRollback() error {
	state := rc.state.restarting()
	if state == nil || !rc.state.CanRollBack || !rc.state.needsRollback() {
		return nil
	}
	// If a member went on crashing, the operator would replace its volume.
	if state.hasOldPod() || state.Crashing {
		return nil
	}

	m, record := rc.restartingMember()
	reverted := rc.afterRestart(state)
	values := reverted.Values()
	rc.handler.CopyValues(&values, record.Previous)
	reverted.SetValues(values)
	needsNewValues, err := rc.startsOnlyWith(reverted, preflight.Successor{Member: m.Member})
	if needsNewValues {
		state.Restart.Irreversible = "its Pod could not start with the previous values"
	}
	return err
}

// startsOnlyWith reports whether a member could not start as it is, but all successors of the alternative could.
func (rc *reconcileContext) startsOnlyWith(m *handler.Member, alternative ...preflight.Successor) (bool, error) {
	blocker, err := rc.startBlocker(preflight.Successor{Member: m.Member})
	if blocker == nil {
		return false, err
	}
	blocker, err = rc.startBlocker(alternative...)
	return blocker == nil && err == nil, err
}

// observeObstruction looks for a member that has never started, and that can start only after the request has restarted
// the others. The rules then see a cluster of only those others, as etcd's quorum does.
func (rc *reconcileContext) observeObstruction() error {
	s := &rc.state
	// The operator adds one member at a time.
	waiting := rc.FindMember(func(m *handler.Member) bool { return m.NeverStarted() })
	if waiting == nil || rc.restarts[waiting.Name] != nil {
		return nil
	}
	others := slices.DeleteFunc(s.remainingMembers(), func(m *Member) bool { return m.Name == waiting.Name })
	// While a quota is used up, a Pod with more resources than its member asks for counts as current.
	if m := s.restarting(); m != nil && m.Current && m.hasOldPod() {
		others = slices.Insert(others, 0, m)
	}
	if len(others) == 0 {
		return nil
	}

	othersFirst := append(rc.successors(others), preflight.Successor{Member: waiting.Member})
	if obstructed, err := rc.startsOnlyWith(waiting, othersFirst...); !obstructed {
		return err
	}

	s.Obstructed = waiting.Name
	s.Members = slices.DeleteFunc(s.Members, func(m Member) bool { return m.Name == waiting.Name })
	s.Replicas = len(s.Members)
	return nil
}

// raceBlocker explains that the obstructed member could keep a restarted member from returning, or returns nil.
func (rc *reconcileContext) raceBlocker(restarted *Member) (*Refusal, error) {
	if rc.state.Obstructed == "" {
		return nil, nil
	}
	waiting := rc.Member(rc.state.Obstructed)
	refusal, err := handler.RefuseUnlessAdmitted(
		rc.Preflight.CheckRace(rc.ctx, rc.Cluster, rc.SpecMembers(), rc.afterRestart(restarted).Member, waiting.Member))
	if refusal != nil {
		refusal.Message = fmt.Sprintf("member %s could take the place of member %s during its restart. "+
			"Lower replicas to %d until this change is rolled out. Otherwise %s",
			waiting.Name, restarted.Name, largestOdd(rc.state.Replicas), refusal.Message)
	}
	return refusal, err
}

func largestOdd(limit int) int { return limit - 1 + limit%2 }

// obstructionRefusal is the denial for downtime, if members that run are in the way of one that has never started.
func (rc *reconcileContext) obstructionRefusal() *Refusal {
	remedy := "set " + remedies.DowntimeSetting(rc.SpecOwner())
	if rc.Request.Spec.Type == opsv1alpha1.Restart {
		remedy = fmt.Sprintf("run: kubectl cozy-etcd ops restart --allow-downtime --etcd=%s -n %s",
			rc.Cluster.Name, rc.Cluster.Namespace)
	}
	return handler.Refuse(opsv1alpha1.ReasonDowntimeNotAllowed,
		"member %s cannot start until the running members are restarted, and etcd is unavailable meanwhile. "+
			"To accept that, %s", rc.state.Obstructed, remedy)
}
