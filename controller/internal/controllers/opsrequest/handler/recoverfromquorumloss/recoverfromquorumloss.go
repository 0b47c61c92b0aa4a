// Package recoverfromquorumloss is the operation that brings an etcd back of which too few members are left. The operator can neither start a member with
// --force-new-cluster nor take one out without a quorum. So what the member has that has the most becomes a Backup, and a RestoreJob makes the cluster anew from that.
package recoverfromquorumloss

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler/recreate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Operation does nothing before somebody has repeated the survivor's name. Until the RestoreJob is there, nothing is destroyed.
var Operation = handler.Handler{
	Did:      "are healthy",
	Harmless: true,
	Admit:    admit,
	Propose:  propose,
	Current:  func(w *handler.Context, m *handler.Member) bool { return w.Trouble(m) == "" },
	Awaits:   (*handler.Context).Trouble,
	Wide: &handler.Wide{Due: due, Do: func(ctx context.Context, w *handler.Context) error {
		return recreate.From(ctx, w, w.Named(w.Request.Spec.Member), map[string]any{})
	}},
	Overruled: overruled,
}

// survivor is the member that has the most of what was ever written. The refusal says why nothing is to be recovered from it.
func survivor(w *handler.Context) (*handler.Member, *handler.Refusal) {
	var most *handler.Member
	voters, answers := 0, 0
	for _, m := range w.Members {
		if m.Status.IsVoter {
			voters++
		}
		// No member is ready without a quorum. Where it is, and does not answer here, others may well reach it.
		if m.Answer.HasLeader || m.Ready() && !m.PodEnded() {
			return nil, &handler.Refusal{Reason: opsv1alpha1.ReasonQuorumThere, Message: fmt.Sprintf(
				"etcd has its quorum, as member %s is ready or sees a leader: replace members that are lost one by one (type ReplaceMember)", m.Name)}
		}
		if !m.Answer.Asked || m.Answer.Error != "" {
			continue
		}
		answers++
		if most == nil || m.Answer.Applied > most.Answer.Applied {
			most = m
		}
	}
	voters = max(voters, w.Size)
	ended := count(w, func(m *handler.Member) bool { return m.PodEnded() && hasVolume(m) })
	switch {
	case answers >= quorum.Of(voters):
		return nil, &handler.Refusal{Reason: opsv1alpha1.ReasonQuorumThere, Message: fmt.Sprintf(
			"%d of %d members answer, which are enough for a quorum once they reach each other: look at their logs, the network and the peers' certificates", answers, voters)}
	case ended > 0 && answers+ended >= quorum.Of(voters):
		return nil, handler.Refuse(opsv1alpha1.ReasonPodsEnded, "no recovery is needed: %s ended, and the volumes are intact. "+
			"Delete the ended Pods, or create a Restart request: the operator recreates them with their data%s",
			text.Count(ended, "member Pod")+text.Form(ended, " has", " have"), others(w, nil))
	case most == nil:
		return nil, handler.Refuse(opsv1alpha1.ReasonNobodyAnswers, "no member responds, so there is nothing to copy%s. %s",
			others(w, nil), advice(w))
	}
	return most, nil
}

// advice recommends a restore only if no volume is left: a restore loses everything since the Backup.
func advice(w *handler.Context) string {
	volumes := count(w, hasVolume)
	if volumes == 0 {
		return "No member has a volume any more: restore the last Backup"
	}
	return fmt.Sprintf("The data is still on %s, and a restarted member responds only once a quorum is running. "+
		"Keep the volumes, and fix what keeps the Pods from running", text.Count(volumes, "volume"))
}

func hasVolume(m *handler.Member) bool {
	return m.Claim != nil && m.Claim.DeletionTimestamp.IsZero() && m.Claim.Status.Phase != corev1.ClaimLost
}

func count(w *handler.Context, is func(*handler.Member) bool) int {
	n := 0
	for _, m := range w.Members {
		if is(m) {
			n++
		}
	}
	return n
}

// others says what is wrong with all members but one.
func others(w *handler.Context, but *handler.Member) string {
	var text strings.Builder
	for _, m := range w.Members {
		if m != but {
			fmt.Fprintf(&text, "; member %s: %s", m.Name, w.Trouble(m))
		}
	}
	return text.String()
}

func admit(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
	most, refusal := survivor(w)
	if refusal != nil {
		return refusal, nil
	}
	if named := w.Request.Spec.Member; named != "" && named != most.Name {
		return &handler.Refusal{Reason: opsv1alpha1.ReasonMemberNotFound, Message: fmt.Sprintf("spec.member is %q, and the member that has the most is %q: name that one, in another request", named, most.Name)}, nil
	}
	_, err := recreate.Place(ctx, w)
	if fault.ClassOf(err) == fault.Terminal {
		return &handler.Refusal{Reason: fault.ReasonOf(err, opsv1alpha1.ReasonSpecUnclear), Message: "spec.backupClassName: " + err.Error()}, nil
	}
	return nil, err
}

func propose(w *handler.Context) string {
	most, refusal := survivor(w)
	if refusal != nil {
		return refusal.Message
	}
	return fmt.Sprintf("would make the etcd anew from what member %s has: it has the most, up to revision %d (raft index %d)%s. If one of those can come back, mend it instead: "+
		"what only they have is lost. To let it go: kubectl -n %s patch etcdops %s --type=merge -p '{\"spec\":{\"member\":\"%s\"}}'",
		most.Name, most.Answer.Revision, most.Answer.Applied, others(w, most), w.Request.Namespace, w.Request.Name, most.Name)
}

func due(w *handler.Context) string {
	most, refusal := survivor(w)
	if refusal != nil || most.Name != w.Request.Spec.Member {
		return ""
	}
	return fmt.Sprintf("bringing the etcd back from what member %s has, up to revision %d", most.Name, most.Answer.Revision)
}

// overruled tells that others have come back since. Nothing was deleted by then.
func overruled(w *handler.Context) string {
	most, refusal := survivor(w)
	switch {
	case refusal != nil && refusal.Reason != opsv1alpha1.ReasonNobodyAnswers:
		return "nothing was deleted, as members have come back: " + refusal.Message
	case refusal == nil && most.Name != w.Request.Spec.Member && w.Named(w.Request.Spec.Member) != nil && w.Named(w.Request.Spec.Member).Answer.Error == "":
		return fmt.Sprintf("nothing was deleted, as member %s has come back, and has more than %s: name that one, in another request", most.Name, w.Request.Spec.Member)
	}
	return ""
}
