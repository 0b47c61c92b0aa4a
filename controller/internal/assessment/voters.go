package assessment

import (
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
)

// Voters counts the members that have a vote, and so a copy of the data. spec.replicas says nothing about them, because
// the operator cannot scale an etcd without a quorum.
type Voters struct {
	// Unknown means that the members could not be listed.
	Unknown bool

	total, serving, terminating, withoutPod int
}

// Add counts a member, unless it has no vote yet. A Terminating member votes until the operator has removed it.
func (v *Voters) Add(m members.Member) {
	if m.Joining() && !m.Status.IsVoter {
		return
	}
	v.total++
	terminating := !m.DeletionTimestamp.IsZero()
	if terminating {
		v.terminating++
	}
	podServes := m.HasLivePod() && !m.PodUnready()
	stillServes := terminating && podServes
	if stillServes || m.Ready() {
		v.serving++
	}
	if m.PodMissing() {
		v.withoutPod++
	}
}

// Advice is the next step for an etcd with broken members.
type Advice struct {
	// Text says how to get a quorum back, without a period. It is empty unless the quorum is known to be lost.
	Text string
	// Restore means that Text advises a restore, because no other member has the data.
	Restore bool
	// Replace means that a broken member can be replaced now.
	Replace bool
}

// Advise is the source of the advice in "status" and "why". If check is nil, the members' readiness shows whether there
// is a quorum.
func (v Voters) Advise(check *protectionv1alpha1.HealthCheck) Advice {
	quorumLost := !v.Unknown && v.serving < quorum.Of(v.total)
	if check != nil {
		quorumLost = check.Result == protectionv1alpha1.CheckNoQuorum
	}

	switch {
	case !quorumLost:
		// A replacement would wait for the member that is being removed.
		return Advice{Replace: v.terminating == 0}
	case check != nil && check.Leaderless:
		return Advice{Text: "The members answer, so check their logs, the network and the peer certificates. " +
			"If other members were deleted, keep replicas at the earlier number, " +
			"and create an EtcdOpsRequest of type RecoverFromQuorumLoss"}
	case v.Unknown || v.total > 1:
		return Advice{Text: remedies.Cluster[etcdv1alpha2.ReasonQuorumLost].Text}
	case v.withoutPod == 1:
		return Advice{Text: "Fix what keeps the operator from creating the Pod of the only member"}
	case v.total == 1:
		return Advice{Text: remedies.RestoreOnlyMember, Restore: true}
	}
	return Advice{Text: "No member is left. A restore loses the writes that are not backed up", Restore: true}
}
