package recreate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/legacy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// RecoverFromQuorumLoss recreates a cluster from its most up-to-date surviving member, or from that member's volume. The operator can
// neither start a member with --force-new-cluster nor remove one without a quorum. A user confirms by naming the survivor; only the
// RestoreJob deletes anything.
var RecoverFromQuorumLoss = handler.Handler{
	Outcome:    "are healthy",
	Impact:     handler.Online,
	Admit:      admitRecovery,
	Propose:    proposeRecovery,
	Current:    func(h *handler.Context, m *handler.Member) bool { return h.Problem(m) == "" },
	WaitingFor: describeMember,
	Volumes:    planVolumes,
	Overruled:  recoveryOverruled,
	ClusterStep: &handler.ClusterStep{Due: nextRecoveryStep, Do: func(ctx context.Context, h *handler.Context) error {
		if taken, err := ensureBackup(ctx, h, h.Member(h.Request.Spec.Member)); err != nil || taken {
			return err
		}
		return createRestoreJob(ctx, h, map[string]any{})
	}},
}

// position is how far a member's data goes.
type position struct {
	revision int64
	index    uint64
}

// positionOf returns false if the member's data cannot be copied. A request that names a running member disregards all volumes.
func positionOf(h *handler.Context, m *handler.Member) (position, bool) {
	if responds(m) {
		return position{m.Answer.Revision, m.Answer.Applied}, true
	}
	if v := volumeOf(h, m); v != nil && v.Revision > 0 && !namedResponds(h) {
		return position{v.Revision, uint64(v.RaftIndex)}, true
	}
	return position{}, false
}

// survivor returns the member with the highest applied index, preferably a running one, or explains why no recovery is possible or needed.
func survivor(h *handler.Context) (*handler.Member, *handler.Refusal) {
	if refusal := recoveryUnneeded(h); refusal != nil {
		return nil, refusal
	}
	if len(planVolumes(h).Unread) > 0 {
		return nil, handler.Refuse(opsv1alpha1.ReasonReadingVolumes, "the volumes of the members have not been read yet")
	}
	var best *handler.Member
	var highest uint64
	for _, m := range h.Members {
		if p, ok := positionOf(h, m); ok && (best == nil || p.index > highest || p.index == highest && responds(m) && !responds(best)) {
			best, highest = m, p.index
		}
	}
	if best == nil {
		return nil, handler.Refuse(opsv1alpha1.ReasonNobodyAnswers, "no member responds, and there is nothing to copy%s. %s",
			memberProblems(h, nil), advice(h))
	}
	return best, nil
}

// recoveryUnneeded explains why the cluster has a quorum, or can get one without a loss of data.
func recoveryUnneeded(h *handler.Context) *handler.Refusal {
	for _, m := range h.Members {
		if m.Answer.HasLeader && h.NoSpace() {
			return handler.Refuse(opsv1alpha1.ReasonQuorumThere, "etcd has a quorum (member %s sees a leader), but the NOSPACE alarm "+
				"makes its Pods unready. Nothing was changed. Raise the quota, or compact and defragment the database", m.Name)
		}
		// No member is ready without a quorum. A ready member that does not respond to the controller may still serve other clients.
		if m.Answer.HasLeader || stillReady(m) {
			return handler.Refuse(opsv1alpha1.ReasonQuorumThere,
				"etcd has a quorum (member %s is ready or sees a leader): replace lost members one by one (type ReplaceMember)", m.Name)
		}
	}
	voters := max(count(h, func(m *handler.Member) bool { return m.Status.IsVoter }), h.Replicas)
	answers, ended := count(h, responds), count(h, func(m *handler.Member) bool { return m.PodEnded() && hasVolume(m) })
	switch {
	case answers >= quorum.Of(voters):
		return handler.Refuse(opsv1alpha1.ReasonQuorumThere,
			"%d of %d members respond, which is enough for a quorum once they reach each other: "+
				"check their logs, the network and the peer certificates", answers, voters)
	case ended > 0 && answers+ended >= quorum.Of(voters):
		return handler.Refuse(opsv1alpha1.ReasonPodsEnded, "no recovery is needed: %s ended, and the volumes are intact. "+
			"Delete the ended Pods, or create a Restart request: the operator recreates them with their data%s",
			text.Count(ended, "member Pod")+text.Form(ended, " has", " have"), memberProblems(h, nil))
	}
	return nil
}

// stillReady checks the operator's verdict against the Pod. It is outdated while the operator is down, or cannot create that Pod.
func stillReady(m *handler.Member) bool {
	unready := func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status != corev1.ConditionTrue }
	return m.Ready() && m.Pod != nil && !m.PodEnded() && !slices.ContainsFunc(m.Pod.Status.Conditions, unready)
}

// advice recommends a restore only if no volume with data is left: a restore loses everything since the Backup.
func advice(h *handler.Context) string {
	volumes := count(h, func(m *handler.Member) bool {
		v := volumeOf(h, m)
		return hasVolume(m) && (v == nil || !legacy.EmptyVolume(v))
	})
	if volumes == 0 {
		return "No member has a volume with data any more: restore the last Backup"
	}
	return fmt.Sprintf("The data may still be on %s. Keep the volumes, fix what keeps them from being read or the Pods from running, "+
		"and create another request", text.Count(volumes, "volume"))
}

func hasVolume(m *handler.Member) bool {
	return m.Claim != nil && m.Claim.DeletionTimestamp.IsZero() && m.Claim.Status.Phase != corev1.ClaimLost
}

func count(h *handler.Context, is func(*handler.Member) bool) int {
	n := 0
	for _, m := range h.Members {
		if is(m) {
			n++
		}
	}
	return n
}

// memberProblems lists the problems of all members except one.
func memberProblems(h *handler.Context, except *handler.Member) string {
	var text strings.Builder
	for _, m := range h.Members {
		if m != except {
			fmt.Fprintf(&text, "; member %s: %s", m.Name, describeMember(h, m))
		}
	}
	return text.String()
}

// describeMember returns a member's problem, and what is known of its volume.
func describeMember(h *handler.Context, m *handler.Member) string {
	return h.Problem(m) + describeVolume(h, m)
}

func admitRecovery(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	best, refusal := survivor(h)
	if refusal != nil && refusal.Reason != opsv1alpha1.ReasonReadingVolumes {
		return refusal, nil
	}
	if named := h.Request.Spec.Member; best != nil && named != "" && named != best.Name {
		return handler.Refuse(opsv1alpha1.ReasonMemberNotFound,
			"spec.member is %q, and the most up-to-date member is %q: create another request that names it%s",
			named, best.Name, memberProblems(h, best)), nil
	}
	if refusal, err := refuseStaleMember(ctx, h, best); refusal != nil || err != nil {
		return refusal, err
	}
	_, err := backupRequest(ctx, h)
	return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "spec.backupClassName: ")
}

func proposeRecovery(h *handler.Context) (p handler.Proposal) {
	best, refusal := survivor(h)
	if refusal != nil {
		p.Summary = refusal.Message
		return p
	}
	at, _ := positionOf(h, best)
	source, warning := "", "If one of those can be repaired, do that instead: writes that only they have would be lost"
	if v := volumeOf(h, best); v != nil {
		source = ". Its database is read from its volume, and " + describeLog(v)
		warning = "If a quorum can be started, do that instead: writes that only the log or the other members have would be lost"
	}
	p.Member, p.Revision = best.Name, at.revision
	p.Summary = fmt.Sprintf("would recreate the cluster from member %s, the most up to date, at revision %d (raft index %d)%s%s. %s",
		best.Name, at.revision, at.index, source, memberProblems(h, best), warning)
	p.Approval = fmt.Sprintf(`. Confirm with: kubectl -n %s patch etcdops %s --type=merge -p '{"spec":{"member":"%s"}}'`,
		h.Request.Namespace, h.Request.Name, best.Name)
	return p
}

func nextRecoveryStep(h *handler.Context) string {
	best, refusal := survivor(h)
	if refusal != nil || best.Name != h.Request.Spec.Member {
		return ""
	}
	p, _ := positionOf(h, best)
	return fmt.Sprintf("recovering the cluster from member %s at revision %d", best.Name, p.revision)
}

// recoveryOverruled detects that other members have come back since the start, or that the survivor's data is gone. Nothing has been
// deleted at that point.
func recoveryOverruled(h *handler.Context) string {
	if refusal := recoveryUnneeded(h); refusal != nil {
		return "nothing was deleted, because members have come back: " + refusal.Message
	}
	named := h.Member(h.Request.Spec.Member)
	if named == nil {
		return ""
	}
	if v := volumeOf(h, named); v != nil && v.Revision == 0 {
		return fmt.Sprintf("nothing was deleted, because the volume of member %s cannot be used: %s", named.Name, v.Message)
	}
	best, _ := survivor(h)
	if _, available := positionOf(h, named); available && best != nil && best != named {
		return fmt.Sprintf("nothing was deleted, because member %s is now ahead of %s: create another request that names it",
			best.Name, named.Name)
	}
	return ""
}
