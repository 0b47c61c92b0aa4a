package live

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// A live restore normally has one safety snapshot, which steps.EarlySafetyRules request. This file has the two cases in
// which it plans another. steps.SafetyRules then take that one.

// RetakeSafetyRules replace the safety snapshot of a restore that was delayed, before any downtime. They apply only
// once, because each snapshot of a large etcd may be outdated by the time that it is verified.
var RetakeSafetyRules = []steps.Rule{
	{
		Name: "RetakeSafety",
		When: safetyOutdated,
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("RetakeSafety", retakeSafety, backupsv1alpha1.ReasonSnapshotRunning,
				"taking another safety snapshot, because the first is older than %s", steps.MaxSafetyAge)
		},
	},
}

// FinalSafetyRules take a snapshot of the stopped control planes, if the write deletes or changes a volume, a claim or
// a namespace that is newer than the safety snapshot. No Backup would have that object, and its disk could be lost.
var FinalSafetyRules = []steps.Rule{
	{
		Name: "PlanFinalSafety",
		When: needsFinalSafety,
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("PlanFinalSafety", planFinalSafety, backupsv1alpha1.ReasonSnapshotRunning,
				"taking another safety snapshot, because volumes, claims or namespaces of %s are newer than the first",
				s.Checkpoint.Subject())
		},
	},
}

func safetyOutdated(s state.Observed) bool {
	if s.Checkpoint.HasIntent(checkpoint.StepScaleDown) || s.Checkpoint.HasIntent(checkpoint.StepWrite) {
		return false
	}
	safety := s.Checkpoint.Safety
	return safety.Ready() && safety.Retakes == 0 && s.Now.After(safety.CompletedAt.Add(steps.MaxSafetyAge))
}

func needsFinalSafety(s state.Observed) bool {
	safety := s.Checkpoint.Safety
	if !safety.Ready() || safety.Final || s.Checkpoint.HasIntent(checkpoint.StepWrite) {
		return false
	}
	return s.Live.CriticalRevision > safety.Verified.Revision
}

// safetyCountsOnStop reports whether the safety snapshot is sufficient only if the API servers stay stopped. That is so
// from the check that decides on a final snapshot.
func safetyCountsOnStop(s state.Observed) bool {
	safety := s.Checkpoint.Safety
	return safety.Wanted() && (safety.Final || s.Live.Rechecking)
}

func retakeSafety(ctx context.Context, rc *steps.Context) error {
	// A job has one background step at a time, so the loaded keys would block the verification of the new snapshot.
	if rc.State.Working {
		rc.Background.Stop(rc.Job.UID)
	}
	return rc.PlanSafetySnapshot(ctx, &checkpoint.SafetySnapshot{})
}

func planFinalSafety(ctx context.Context, rc *steps.Context) error {
	setStoppedAt(rc)
	return rc.PlanSafetySnapshot(ctx, &checkpoint.SafetySnapshot{Final: true})
}

// changeLogRuns reports whether a change log records the cluster. The answer only decides whether the revision before
// the write is saved, so a state that cannot be read counts as no log.
func changeLogRuns(ctx context.Context, rc *steps.Context) bool {
	logs, _, err := changelogstate.Get(ctx, rc.Uncached, rc.Checkpoints.Namespace, rc.Job.Namespace, rc.Application())
	if err != nil {
		log.FromContext(ctx).Error(err, "the result will name no revision that undoes the restore")
		return false
	}
	open := logs.Logs.Open
	return logs.Assignment != nil && open != nil && open.ClusterUID == rc.State.Cluster.UID
}
