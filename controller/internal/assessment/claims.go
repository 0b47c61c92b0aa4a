package assessment

import (
	"slices"
	"strings"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
)

// claimProblems reports the members whose claim is being deleted, with the next step towards new volumes.
func (e *Etcd) claimProblems() []problem {
	check := e.evidence.Stored
	if check == nil || len(check.TerminatingClaims) == 0 || e.beingReplaced() {
		return nil
	}

	p := newProblem(protectionv1alpha1.ProblemClaimTerminating,
		"These members' PersistentVolumeClaims are being deleted: "+strings.Join(check.TerminatingClaims, ", ")+". "+
			"A member loses its volume when its Pod ends, so do not delete that Pod, drain its node or set replicas to 0. "+
			"See "+manual.ClaimTerminating+" for all steps. ")
	switch {
	case slices.Contains(check.Alarms, observed.AlarmNoSpace):
		p.Message += "First delete keys, compact and defragment. " +
			"While the database is full, no member can be replaced, and a new quota would need a restart."
	case e.Replicas < 3:
		p.Message += "First set " + remedies.ReplicasValue(e.SpecOwner) + " to 3, so that the member can be replaced."
	case e.ReadyMembers < max(e.members.voters.total, e.Replicas):
		p.Message += "All members must be ready before one of these is replaced."
		p.Command = []string{"why", "etcdcluster/" + e.Name}
	default:
		p.Message += "Replace one such member at a time."
		p.Command = []string{"ops", "replace-member", check.TerminatingClaims[0]}
	}
	return []problem{p}
}
