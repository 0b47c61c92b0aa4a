package replace

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

// SafeRevisionDistance keeps the revision from going backwards. Just before the deletion, the running cluster must be
// at least this many revisions below the staged snapshot. It is half of the margin that the staging adds to the live
// revision.
const SafeRevisionDistance = 500_000

// StageRules store a copy of the snapshot with a revision above any that clients have seen. The new cluster starts from
// that copy, which is called the staged snapshot.
var StageRules = slices.Concat(
	planStagingRules,
	steps.BackgroundRules("AwaitStaging", "Stage",
		needsStaging, stageSnapshot, backupsv1alpha1.ReasonPreparing, stagingMessage),
)

var planStagingRules = []steps.Rule{
	{
		Name: "PlanStaging",
		When: func(s state.Observed) bool { return !s.Checkpoint.Live() && s.Checkpoint.StagedKey() == "" },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("PlanStaging", planStaging, backupsv1alpha1.ReasonPreparing,
				"asking the members for their revisions")
		},
	},
}

// DeleteStagedRules delete the staged snapshots of a job that has ended.
var DeleteStagedRules = []steps.Rule{
	{
		Name: "DeleteStaged",
		When: func(s state.Observed) bool {
			return state.Decided(s) && stagedObjectUnused(s, s.Checkpoint.StagedKey())
		},
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("DeleteStaged", deleteStagedSnapshot, backupsv1alpha1.ReasonSucceeded,
				"the staged snapshot %s is no longer needed", s.Checkpoint.StagedKey())
		},
	},
	{
		Name: "DeleteStagedSafety",
		When: func(s state.Observed) bool { return state.Decided(s) && stagedObjectUnused(s, s.Safety.Key) },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("DeleteStagedSafety", deleteStagedSafety, backupsv1alpha1.ReasonSucceeded,
				"the staged safety snapshot %s is no longer needed", s.Safety.Key)
		},
	},
}

func needsStaging(s state.Observed) bool { return !s.Gates.Staged }

func stagingMessage(state.Observed) string { return "staging a copy of the snapshot" }

// planStaging saves the key of the staged snapshot, and how much its revision is raised. That amount depends on the
// running members, which cannot be asked after the deletion.
func planStaging(ctx context.Context, rc *steps.Context) error {
	answers, quorum, err := liveAnswers(ctx, rc)
	if err != nil {
		return err
	}
	cp := rc.Checkpoint
	liveRevision := highestRevision(answers)

	// With a quorum, Bump adds only a small margin, because the members know the highest revision that clients have
	// seen. That does not hold for another lineage, as when the etcd was lost and installed again empty. Nor does it
	// hold if the revision of the running cluster has gone back.
	sameLineage := cp.PreviousLineage == cp.Lineage
	lostData := rc.Cluster != nil && lineage.LostData(rc.Cluster)
	bump := artifact.Bump(artifact.Revisions{
		Snapshot:  cp.Verified.Revision,
		Live:      []int64{liveRevision},
		HighWater: cp.HighWater,
		Quorum:    quorum && sameLineage && !lostData,
	})

	cp.Staged = &snapshotinfo.StagedSnapshot{
		Key:  artifact.PreparedKey(cp.Source.Key, string(rc.Job.UID)),
		Live: liveRevision,
		Bump: bump,
	}
	if cp.StagesOnClaims() {
		cp.Staged.Key = cp.StagingClaim().Key()
	}
	return rc.SaveCheckpoint(ctx)
}

// stageSnapshot creates and stores the planned staged snapshot in the background.
func stageSnapshot(ctx context.Context, rc *steps.Context) error {
	// The background work outlives this reconcile, so it gets copies of its inputs.
	stager, err := newStager(ctx, rc, claimsToFill)
	if err != nil {
		return err
	}
	source := rc.Checkpoint.Source
	plan := *rc.Checkpoint.Staged
	verified := *rc.Checkpoint.Verified
	verified.Minor = cmp.Or(verified.Minor, database.MinorOf(rc.EtcdVersion()))

	stage := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		staged, err := stager(ctx, source, verified, plan)
		if err != nil {
			return nil, err
		}
		return func(cp *checkpoint.Checkpoint) { cp.Staged = &staged }, nil
	}
	return rc.RunUntilDeadline(ctx, steps.StepStage, stage)
}

// stager creates and stores a planned staged snapshot.
type stager func(
	ctx context.Context, source location.Source, verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
) (snapshotinfo.StagedSnapshot, error)

// newStager returns a stager for the store, or for the claims that listClaims returns. For the store, it first copies
// the S3 credentials. The cleanup needs them to delete the upload, and the tenant's Secret may be gone by then.
func newStager(ctx context.Context, rc *steps.Context, listClaims claimLister) (stager, error) {
	if rc.Checkpoint.StagesOnClaims() {
		return newClaimStager(ctx, rc, listClaims)
	}

	restore := rc.Restore()
	owner := string(rc.Job.UID)
	upload := func(
		ctx context.Context, source location.Source, verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
	) (snapshotinfo.StagedSnapshot, error) {
		return rc.Artifacts.Stage(ctx, restore, owner, source, verified, plan)
	}
	return upload, rc.Staging().SaveCredentials(ctx, rc.Checkpoint)
}

// liveAnswers returns the status of the running cluster's members that answer, and whether they form a quorum. If they
// do, no client has seen a higher revision than theirs.
func liveAnswers(ctx context.Context, rc *steps.Context) (answers []observed.MemberStatus, quorum bool, err error) {
	if rc.Cluster == nil {
		return nil, false, nil
	}
	hosts, err := rc.Members().MemberHosts(ctx, rc.Cluster)
	if err != nil {
		return nil, false, err
	}

	voters := 0
	for _, answer := range rc.Members().Statuses(ctx, rc.Cluster, hosts) {
		if answer.Error != "" || answer.ClusterID != rc.State.Cluster.ClusterID {
			continue
		}
		answers = append(answers, answer)
		if !answer.Learner {
			voters++
		}
	}
	clusterSize := max(len(hosts), int(rc.State.Cluster.Replicas))
	return answers, voters > clusterSize/2, nil
}

// highestRevision returns the highest revision in the answers, or 0.
func highestRevision(answers []observed.MemberStatus) int64 {
	var highest int64
	for _, answer := range answers {
		highest = max(highest, answer.Revision)
	}
	return highest
}

// replanIfOutdated checks whether etcd has changed too much while the restore waited for Flux, the fence or the
// operator. If so, it changes the checkpoint and returns true. Earlier rules then stage the snapshot again, or retake
// the safety snapshot. It runs just before the intent to delete.
func replanIfOutdated(ctx context.Context, rc *steps.Context) (bool, error) {
	answers, quorum, err := liveAnswers(ctx, rc)
	if err != nil {
		return false, err
	}
	if len(answers) == 0 {
		return false, nil
	}
	cp := rc.Checkpoint
	liveRevision := highestRevision(answers)

	mayOvertakeStaged := liveRevision > cp.Staged.Revision-SafeRevisionDistance
	if mayOvertakeStaged && cp.StagesOnClaims() {
		// The cleanup finds the claims only through a plan, so the new one replaces the old one at once.
		return true, planStaging(ctx, rc)
	}
	if mayOvertakeStaged {
		// Without a plan, StageRules start over.
		cp.Staged = nil
		return true, rc.SaveCheckpoint(ctx)
	}
	if quorum && safetyOutdated(cp.Safety, liveRevision, rc.Now()) {
		return true, rc.PlanSafetySnapshot(ctx, &checkpoint.SafetySnapshot{})
	}
	return false, nil
}

// safetyOutdated reports whether a safety snapshot is older than steps.MaxSafetyAge and lacks writes. The age counts
// from the end of its verification. Otherwise the snapshot of a large, busy cluster would always be too old.
func safetyOutdated(safety *checkpoint.SafetySnapshot, liveRevision int64, now time.Time) bool {
	if !safety.Ready() {
		return false
	}
	lacksWrites := liveRevision > safety.Verified.Revision
	tooOld := now.After(safety.ReadyAt.Add(steps.MaxSafetyAge))
	return lacksWrites && tooOld
}

// confirmSnapshots checks that the staged snapshot and the safety snapshot are still readable. A lifecycle rule or a
// user may have deleted them or the credentials.
func confirmSnapshots(ctx context.Context, rc *steps.Context) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()

	if err := confirmStaged(ctx, rc); err != nil {
		return fmt.Errorf("check the staged snapshot: %w", err)
	}
	if safety := rc.Checkpoint.Safety; safety.Ready() {
		object := snapshotinfo.StagedSnapshot{Key: safety.Source.Key, SizeBytes: safety.Verified.SizeBytes}
		if err := rc.Artifacts.CheckExists(ctx, rc.Job.Namespace, safety.Source, object); err != nil {
			return fmt.Errorf("check the safety snapshot: %w", err)
		}
	}
	return nil
}

func confirmStaged(ctx context.Context, rc *steps.Context) error {
	if rc.Checkpoint.StagesOnClaims() {
		return confirmClaims(ctx, rc)
	}
	return rc.Artifacts.CheckExists(ctx, rc.Job.Namespace, rc.Checkpoint.Source, *rc.Checkpoint.Staged)
}

// stagedObjectUnused reports whether there is a staged snapshot at the key, and no cluster needs it. The key is empty
// once the snapshot is deleted.
func stagedObjectUnused(s state.Observed, key string) bool {
	return key != "" && !BootstrapsFrom(s, key)
}

// BootstrapsFrom reports whether the cluster may still need the staged snapshot at the key. That is the case if it
// starts from that snapshot and has no cluster ID yet.
func BootstrapsFrom(s state.Observed, key string) bool {
	if s.Cluster == nil {
		return false
	}
	return s.Cluster.ClusterID == "" && s.Checkpoint.NeededFor(key, s.Cluster.SourceKey)
}

func deleteStagedSnapshot(ctx context.Context, rc *steps.Context) error {
	return rc.DeleteStaged(ctx, rc.Checkpoint, rc.Checkpoint.Staged)
}

func deleteStagedSafety(ctx context.Context, rc *steps.Context) error {
	return rc.DeleteStaged(ctx, rc.Checkpoint, rc.Checkpoint.Safety.Staged)
}
