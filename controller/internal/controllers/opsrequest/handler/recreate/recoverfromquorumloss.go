package recreate

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// RecoverFromQuorumLoss recreates a cluster from its most up-to-date surviving member. The operator can neither start a member with
// --force-new-cluster nor remove one without a quorum. A user confirms by naming the survivor; only the RestoreJob deletes anything.
var RecoverFromQuorumLoss = handler.NewRecreate(handler.Recreate{
	Goal:       handler.Outcome("are healthy"),
	Admit:      admitRecovery,
	Propose:    proposeRecovery,
	Current:    func(h *handler.Context, m *handler.Member) bool { return h.Problem(m) == "" },
	WaitingFor: (*handler.Context).Problem,
	Overruled:  recoveryOverruled,
	Step: handler.ClusterStep{Due: nextRecoveryStep, Do: func(ctx context.Context, h *handler.Context) error {
		if taken, err := ensureBackup(ctx, h, h.Member(h.Request.Spec.Member)); err != nil || taken {
			return err
		}
		return createRestoreJob(ctx, h, map[string]any{})
	}},
})

// survivor returns the member with the highest applied index, or explains why no recovery is possible or needed.
func survivor(h *handler.Context) (*handler.Member, *handler.Refusal) {
	var best *handler.Member
	voters, answers := 0, 0
	for _, m := range h.Members {
		if m.Status.IsVoter {
			voters++
		}
		if m.Answer.HasLeader && h.NoSpace() {
			return nil, handler.Refuse(opsv1alpha1.ReasonQuorumThere, "etcd has a quorum (member %s sees a leader), but the NOSPACE alarm "+
				"makes its Pods unready. Nothing was changed. Raise the quota, or compact and defragment the database", m.Name)
		}
		// No member is ready without a quorum. A ready member that does not respond to the controller may still serve other clients.
		if m.Answer.HasLeader || m.Ready() && !m.PodEnded() {
			return nil, handler.Refuse(opsv1alpha1.ReasonQuorumThere,
				"etcd has a quorum (member %s is ready or sees a leader): replace lost members one by one (type ReplaceMember)", m.Name)
		}
		if !m.Answer.Queried || m.Answer.Error != "" {
			continue
		}
		answers++
		if best == nil || m.Answer.Applied > best.Answer.Applied {
			best = m
		}
	}
	voters = max(voters, h.Replicas)
	ended := count(h, func(m *handler.Member) bool { return m.PodEnded() && hasVolume(m) })
	switch {
	case answers >= quorum.Of(voters):
		return nil, handler.Refuse(opsv1alpha1.ReasonQuorumThere,
			"%d of %d members respond, which is enough for a quorum once they reach each other: "+
				"check their logs, the network and the peer certificates", answers, voters)
	case ended > 0 && answers+ended >= quorum.Of(voters):
		return nil, handler.Refuse(opsv1alpha1.ReasonPodsEnded, "no recovery is needed: %s ended, and the volumes are intact. "+
			"Delete the ended Pods, or create a Restart request: the operator recreates them with their data%s",
			text.Count(ended, "member Pod")+text.Form(ended, " has", " have"), memberProblems(h, nil))
	case best == nil:
		return nil, handler.Refuse(opsv1alpha1.ReasonNobodyAnswers, "no member responds, so there is nothing to copy%s. %s",
			memberProblems(h, nil), advice(h))
	}
	return best, nil
}

// advice recommends a restore only if no volume is left: a restore loses everything since the Backup.
func advice(h *handler.Context) string {
	volumes := count(h, hasVolume)
	if volumes == 0 {
		return "No member has a volume any more: restore the last Backup"
	}
	return fmt.Sprintf("The data is still on %s, and a restarted member responds only once a quorum is running. "+
		"Keep the volumes, and fix what keeps the Pods from running", text.Count(volumes, "volume"))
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
			fmt.Fprintf(&text, "; member %s: %s", m.Name, h.Problem(m))
		}
	}
	return text.String()
}

func admitRecovery(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	best, refusal := survivor(h)
	if refusal != nil {
		return refusal, nil
	}
	if named := h.Request.Spec.Member; named != "" && named != best.Name {
		return handler.Refuse(opsv1alpha1.ReasonMemberNotFound,
			"spec.member is %q, and the most up-to-date member is %q: create another request that names it", named, best.Name), nil
	}
	_, err := backupRequest(ctx, h)
	return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "spec.backupClassName: ")
}

func proposeRecovery(h *handler.Context) string {
	best, refusal := survivor(h)
	if refusal != nil {
		return refusal.Message
	}
	return fmt.Sprintf("would recreate the cluster from member %s, the most up to date, at revision %d (raft index %d)%s. "+
		"If one of those can be repaired, do that instead: writes that only they have would be lost. "+
		`Confirm with: kubectl -n %s patch etcdops %s --type=merge -p '{"spec":{"member":"%s"}}'`,
		best.Name, best.Answer.Revision, best.Answer.Applied, memberProblems(h, best), h.Request.Namespace, h.Request.Name, best.Name)
}

func nextRecoveryStep(h *handler.Context) string {
	best, refusal := survivor(h)
	if refusal != nil || best.Name != h.Request.Spec.Member {
		return ""
	}
	return fmt.Sprintf("recovering the cluster from member %s at revision %d", best.Name, best.Answer.Revision)
}

// recoveryOverruled detects that other members have come back since the start. Nothing has been deleted at that point.
func recoveryOverruled(h *handler.Context) string {
	best, refusal := survivor(h)
	named := h.Member(h.Request.Spec.Member)
	switch {
	case refusal != nil && refusal.Reason != opsv1alpha1.ReasonNobodyAnswers:
		return "nothing was deleted, because members have come back: " + refusal.Message
	case refusal == nil && best.Name != h.Request.Spec.Member && named != nil && named.Answer.Error == "":
		return fmt.Sprintf("nothing was deleted, because member %s has come back and is ahead of %s: create another request that names it",
			best.Name, named.Name)
	}
	return ""
}
