package replace

import (
	"context"
	"fmt"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// RollbackDistance keeps a rollback from taking the revision backwards. A rollback starts this many revisions above the
// restored cluster. The restored cluster cannot accept that many writes before it is given up.
const RollbackDistance = 1_000_000_000

// StageSafetyRules stage the safety snapshot once the recreated cluster has failed. They leave that cluster running,
// and apply only while its failure lasts. So a cluster that recovers meanwhile is kept.
var StageSafetyRules = slices.Concat(
	planRollbackRules,
	steps.BackgroundRules("AwaitSafetyStaging", "StageSafety",
		NeedsSafetyStaging, stageSafety, backupsv1alpha1.ReasonRollingBack, safetyStagingMessage),
)

var planRollbackRules = []steps.Rule{
	{
		Name: "PlanRollback",
		When: func(s state.Observed) bool { return needsRollback(s) && !s.RollbackPlanned() },
		Then: func(s state.Observed) steps.Decision {
			decision := steps.Persist("PlanRollback", planRollback, backupsv1alpha1.ReasonRollingBack,
				"%s: preparing the rollback to Backup %q", status.Brief(clusterFailure(s)), s.Safety.Backup)
			return decision.With(steps.Detail{Retry: steps.RetryForever})
		},
	},
	{
		Name: "ExpiredSafetyStaging",
		When: func(s state.Observed) bool { return NeedsSafetyStaging(s) && s.Expired() },
		Then: func(s state.Observed) steps.Decision {
			why := fmt.Sprintf("it was not staged within %s%s", s.Timeout(), steps.LastStateNote(s))
			return steps.RecordOutcome(RollbackFailedOutcome(s, why))
		},
	},
}

// NeedsSafetyStaging reports whether a rollback waits for its staged snapshot.
func NeedsSafetyStaging(s state.Observed) bool {
	return s.RollbackPlanned() && needsRollback(s) && !s.Safety.Staged
}

func safetyStagingMessage(s state.Observed) string {
	return fmt.Sprintf("the restored cluster has failed: staging Backup %q for the rollback", s.Safety.Backup)
}

// planRollback saves the failure, and the key and the revision of the staged safety snapshot.
func planRollback(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	safety := cp.Safety

	key := artifact.PreparedKey(safety.Source.Key, string(rc.Job.UID))
	if cp.StagesOnClaims() {
		key = cp.RollbackClaim().Key()
	}
	revision := max(cp.Staged.Revision, safety.Verified.Revision) + RollbackDistance
	safety.Staged = &snapshotinfo.StagedSnapshot{Key: key, Bump: revision - safety.Verified.Revision}

	cp.PlannedRollback = describeRollback(rc)
	// The staging has its own deadline, which may be extended once too.
	cp.GraceUntil = nil
	return rc.SaveCheckpoint(ctx)
}

// stageSafety creates and stores the staged safety snapshot in the background.
func stageSafety(ctx context.Context, rc *steps.Context) error {
	// The background work outlives this reconcile, so it gets copies of its inputs.
	stager, err := newStager(ctx, rc, claimForRollback)
	if err != nil {
		return err
	}
	source := rc.Checkpoint.Safety.Source
	plan := *rc.Checkpoint.Safety.Staged
	verified := *rc.Checkpoint.Safety.Verified

	stage := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		staged, err := stager(ctx, source, verified, plan)
		if fault.ReasonOf(err, "") == backupsv1alpha1.ReasonStagingClaimFailed {
			// Giving up would leave the cluster down, and a user can still raise a quota.
			return nil, fault.Transientf(backupsv1alpha1.ReasonStagingClaimFailed, "%w", err)
		}
		if err != nil {
			return nil, err
		}
		return func(cp *checkpoint.Checkpoint) { cp.Safety.Staged = &staged }, nil
	}
	return rc.RunUntilDeadline(ctx, steps.StepStageSafety, stage)
}
