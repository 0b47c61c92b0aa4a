package recreate

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// dataPosition says how recent a member's data is.
type dataPosition struct {
	revision int64
	// raftIndex is the index of the last entry that was applied to the database.
	raftIndex uint64
}

// positionOf returns how recent the member's data is, or false if the data cannot be copied. The position comes from
// the member's response, or else from what the request has read from its volume. All volumes are ignored if spec.member
// names a member that responds.
func positionOf(h *handler.Context, m *handler.Member) (position dataPosition, available bool) {
	if responds(m) {
		return dataPosition{revision: m.Answer.Revision, raftIndex: m.Answer.Applied}, true
	}

	volume := knownVolume(h, m)
	usable := volume != nil && hasUsableDatabase(volume)
	if !usable || namedMemberResponds(h) {
		return dataPosition{}, false
	}
	return dataPosition{revision: volume.Revision, raftIndex: uint64(volume.RaftIndex)}, true
}

// survivor returns the member with the highest raft index. Among members with the same index it prefers a running
// member. If no recovery is possible or needed, it returns a refusal instead.
func survivor(h *handler.Context) (*handler.Member, *handler.Refusal) {
	if refusal := recoveryUnneeded(h); refusal != nil {
		return nil, refusal
	}
	if len(planVolumes(h).Unread) > 0 {
		return nil, handler.Refuse(opsv1alpha1.ReasonReadingVolumes,
			"the volumes of the members have not been read yet")
	}

	var best *handler.Member
	var bestIndex uint64
	for _, m := range h.Members {
		position, available := positionOf(h, m)
		if !available {
			continue
		}
		ahead := best == nil || position.raftIndex > bestIndex
		tied := best != nil && position.raftIndex == bestIndex
		winsTie := tied && responds(m) && !responds(best)
		if ahead || winsTie {
			best = m
			bestIndex = position.raftIndex
		}
	}

	if best == nil {
		return nil, handler.Refuse(opsv1alpha1.ReasonNobodyAnswers,
			"no member responds, and there is nothing to copy%s. %s", allMemberProblems(h), adviceWithoutSurvivor(h))
	}
	return best, nil
}

// recoveryUnneeded explains that the cluster has a quorum, or can get a quorum without a loss of data. Otherwise it
// returns nil.
func recoveryUnneeded(h *handler.Context) *handler.Refusal {
	for _, m := range h.Members {
		if m.Answer.HasLeader && h.NoSpace() {
			return handler.Refuse(opsv1alpha1.ReasonQuorumThere,
				"etcd has a quorum (member %s sees a leader), but the NOSPACE alarm makes its Pods unready. "+
					"Nothing was changed. %s", m.Name, remedies.FreeSpaceFor(h.SpecOwner()))
		}
		// No member is ready without a quorum. A ready member that does not respond to the controller may still serve
		// other clients.
		if m.Answer.HasLeader || stillReady(m) {
			return handler.Refuse(opsv1alpha1.ReasonQuorumThere,
				"etcd has a quorum (member %s is ready or sees a leader): "+
					"replace lost members one by one (type ReplaceMember)", m.Name)
		}
	}

	existingVoters := countMembers(h, func(m *handler.Member) bool { return m.Status.IsVoter })
	voters := max(existingVoters, h.Replicas)
	responding := countMembers(h, responds)
	if responding >= quorum.Of(voters) {
		return handler.Refuse(opsv1alpha1.ReasonQuorumThere,
			"%d of %d members respond, which is enough for a quorum once they reach each other: "+
				"check their logs, the network and the peer certificates", responding, voters)
	}

	// A member whose Pod has ended starts again on its volume once that Pod is deleted.
	ended := countMembers(h, func(m *handler.Member) bool { return m.PodEnded() && hasVolume(m) })
	if ended > 0 && responding+ended >= quorum.Of(voters) {
		return handler.Refuse(opsv1alpha1.ReasonPodsEnded,
			"no recovery is needed: %s ended, and the volumes are intact. "+
				"Delete the ended Pods, or create a Restart request: the operator recreates them with their data%s",
			text.Count(ended, "member Pod")+text.Form(ended, " has", " have"), allMemberProblems(h))
	}
	return nil
}

// stillReady reports whether the EtcdMember is ready, and its Pod does not contradict that. The status of an EtcdMember
// is outdated while the operator is down, or cannot create the member's Pod.
func stillReady(m *handler.Member) bool {
	if !m.ReportedReady() {
		return false
	}
	if m.Pod == nil || m.PodEnded() {
		return false
	}
	for _, condition := range m.Pod.Status.Conditions {
		if condition.Type == corev1.PodReady && condition.Status != corev1.ConditionTrue {
			return false
		}
	}
	return true
}

// adviceWithoutSurvivor says what to do if no member's data can be copied. It recommends a restore only if no volume
// with data is left, because a restore loses the writes that are not backed up.
func adviceWithoutSurvivor(h *handler.Context) string {
	volumesWithData := countMembers(h, func(m *handler.Member) bool {
		volume := knownVolume(h, m)
		knownEmpty := volume != nil && volume.Empty
		volumeMayHaveData := hasVolume(m) && !knownEmpty
		return volumeMayHaveData || claimTerminating(m)
	})
	if volumesWithData == 0 {
		return fmt.Sprintf("No member has a volume with data any more, so restore a Backup, "+
			"with --to latest if a change log follows it. See %s. "+
			"To list the Backups: kubectl cozy-etcd backups --etcd=%s -n %s",
			manual.Restore, h.Request.Spec.ClusterRef.Name, h.Request.Namespace)
	}
	return fmt.Sprintf("The data may still be on %s. Keep the volumes, "+
		"fix what keeps them from being read or the Pods from running, and create another request",
		text.Count(volumesWithData, "volume"))
}

// hasVolume reports whether the member has a claim that is not being deleted and has not lost its volume.
func hasVolume(m *handler.Member) bool {
	if m.Claim == nil {
		return false
	}
	return m.Claim.DeletionTimestamp.IsZero() && m.Claim.Status.Phase != corev1.ClaimLost
}

// claimTerminating reports whether the member's claim is being deleted. Its volume keeps the data for as long as the
// member's Pod exists, but no new Pod can mount it.
func claimTerminating(m *handler.Member) bool {
	return m.Claim != nil && !m.Claim.DeletionTimestamp.IsZero()
}

func countMembers(h *handler.Context, matches func(*handler.Member) bool) int {
	count := 0
	for _, m := range h.Members {
		if matches(m) {
			count++
		}
	}
	return count
}

func allMemberProblems(h *handler.Context) string {
	return memberProblemsExcept(h, nil)
}

// memberProblemsExcept lists the problems of all members except the given member, which may be nil. Each entry starts
// with a semicolon, so that the list can continue a sentence.
func memberProblemsExcept(h *handler.Context, except *handler.Member) string {
	var list strings.Builder
	for _, m := range h.Members {
		if m != except {
			fmt.Fprintf(&list, "; member %s: %s", m.Name, describeMember(h, m))
		}
	}
	return list.String()
}

// describeMember returns a member's problem, and what is known of its volume.
func describeMember(h *handler.Context, m *handler.Member) string {
	return h.Problem(m) + describeVolume(h, m)
}
