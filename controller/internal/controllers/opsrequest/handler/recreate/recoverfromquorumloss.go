package recreate

import (
	"context"
	"fmt"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// RecoverFromQuorumLoss recreates a cluster from its survivor, which is the member with the most recent data. The data
// comes from the survivor's etcd, or from the survivor's volume if that etcd does not respond.
//
// The cluster has to be recreated, because the operator can neither start a member with --force-new-cluster nor remove
// a member without a quorum. A user confirms the request by naming the survivor in spec.member. Only the RestoreJob
// deletes anything.
var RecoverFromQuorumLoss = handler.Handler{
	Outcome:     "are healthy",
	Impact:      handler.Online,
	Admit:       admitRecovery,
	Propose:     proposeRecovery,
	Current:     (*handler.Context).Healthy,
	WaitingFor:  describeMember,
	Volumes:     planVolumes,
	Overruled:   recoveryOverruled,
	ClusterStep: &handler.ClusterStep{Due: nextRecoveryStep, Do: takeRecoveryStep},
}

// admitRecovery refuses a recovery that is not needed, has no data to start from, or would lose more than necessary.
func admitRecovery(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	// While volumes are still to be read, there is no survivor yet. That is no reason to deny the request.
	best, refusal := survivor(h)
	if refusal != nil && refusal.Reason != opsv1alpha1.ReasonReadingVolumes {
		return refusal, nil
	}

	if best != nil {
		if named := h.Request.Spec.Member; named != "" && named != best.Name {
			return handler.Refuse(opsv1alpha1.ReasonMemberNotFound,
				"spec.member is %q, and the most up-to-date member is %q: create another request that names it%s",
				named, best.Name, memberProblemsExcept(h, best)), nil
		}

		stale, err := refuseStaleMember(ctx, h, best)
		if err != nil {
			return nil, err
		}
		if stale != nil {
			return stale, nil
		}
	}

	_, err := backupRequest(ctx, h) // This only checks that the backup has a destination.
	return handler.RefuseIfTerminal(err, opsv1alpha1.ReasonSpecUnclear, "spec.backupClassName: ")
}

// proposeRecovery names the survivor, and warns about the writes that a recovery from it would lose.
func proposeRecovery(h *handler.Context) handler.Proposal {
	var proposal handler.Proposal
	best, refusal := survivor(h)
	if refusal != nil {
		proposal.Summary = refusal.Message
		return proposal
	}

	source := ""
	warning := "If one of those can be repaired, do that instead: writes that only they have would be lost"
	if volume := knownVolume(h, best); volume != nil {
		source = ". Its database is read from its volume, and " + describeLog(volume)
		warning = "If a quorum can be started, do that instead: " +
			"writes that only the log or the other members have would be lost"
	}

	position, _ := positionOf(h, best)
	proposal.Member = best.Name
	proposal.Revision = position.revision
	proposal.Summary = fmt.Sprintf(
		"would recreate the cluster from member %s, the most up to date, at revision %d (raft index %d)%s%s. %s",
		best.Name, position.revision, position.raftIndex, source, memberProblemsExcept(h, best), warning)
	proposal.Approval = fmt.Sprintf(
		`. Confirm with: kubectl -n %s patch etcdops %s --type=merge -p '{"spec":{"member":"%s"}}'`,
		h.Request.Namespace, h.Request.Name, best.Name)
	return proposal
}

// nextRecoveryStep describes the recovery, for as long as the member that the user has named is the survivor.
func nextRecoveryStep(h *handler.Context) string {
	best, refusal := survivor(h)
	if refusal != nil || best.Name != h.Request.Spec.Member {
		return ""
	}
	position, _ := positionOf(h, best)
	return fmt.Sprintf("recovering the cluster from member %s at revision %d", best.Name, position.revision)
}

// takeRecoveryStep backs up the survivor in one reconcile, and creates the RestoreJob in the next.
func takeRecoveryStep(ctx context.Context, h *handler.Context) error {
	takenNow, err := ensureBackup(ctx, h, h.Member(h.Request.Spec.Member))
	if err != nil {
		return err
	}
	if takenNow {
		return nil
	}
	noExtraOptions := map[string]any{}
	return createRestoreJob(ctx, h, noExtraOptions)
}

// recoveryOverruled explains why a started recovery must end: other members have come back, the data of the named
// member is gone, or another member is now ahead of the named member. Nothing has been deleted at that point.
func recoveryOverruled(h *handler.Context) string {
	if refusal := recoveryUnneeded(h); refusal != nil {
		return "nothing was deleted, because members have come back: " + refusal.Message
	}

	named := h.Member(h.Request.Spec.Member)
	if named == nil {
		return ""
	}
	if volume := knownVolume(h, named); volume != nil && !hasUsableDatabase(volume) {
		return fmt.Sprintf("nothing was deleted, because the volume of member %s cannot be used: %s",
			named.Name, volume.Message)
	}
	if _, available := positionOf(h, named); !available {
		return ""
	}

	if best, _ := survivor(h); best != nil && best != named {
		return fmt.Sprintf("nothing was deleted, because member %s is now ahead of %s: "+
			"create another request that names it", best.Name, named.Name)
	}
	return ""
}
