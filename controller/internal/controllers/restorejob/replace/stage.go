package replace

import (
	"cmp"
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

const stagingMessage = "staging a copy of the snapshot"

// StageRules store a copy of the snapshot with a revision above any that clients have seen. The new cluster starts from that copy.
var StageRules = append([]steps.Rule{
	{Name: "PlanStaging",
		When: func(s state.Observed) bool { return !s.Checkpoint.Live() && s.Checkpoint.StagedKey == "" },
		Then: func(state.Observed) steps.Decision {
			return steps.Persist("PlanStaging", planStaging, backupsv1alpha1.ReasonPreparing,
				"asking the members for their revisions")
		}},
}, steps.BackgroundRules("AwaitStaging", "Stage",
	func(s state.Observed) bool { return !s.Gates.Staged },
	stageSnapshot, backupsv1alpha1.ReasonPreparing, func(state.Observed) string { return stagingMessage })...)

// planStaging records the key and the revision bump. The bump depends on the live members, which cannot be asked after the deletion.
func planStaging(ctx context.Context, rc *steps.Context) error {
	live, quorum, err := liveAnswers(ctx, rc)
	if err != nil {
		return err
	}
	cp := rc.Checkpoint
	// The members of another lineage, such as an etcd that was installed again empty, know nothing of the lost cluster's last writes.
	quorum = quorum && cp.PreviousLineage == cp.Lineage
	cp.Staged = &verifier.StagedSnapshot{Key: artifact.PreparedKey(cp.Source.Key, string(rc.Job.UID)), Live: highestRevision(live)}
	cp.Staged.Bump = artifact.Bump(artifact.Revisions{
		Snapshot: cp.Verified.Revision, Live: []int64{cp.Staged.Live}, HighWater: cp.HighWater, Quorum: quorum,
	})
	return rc.Checkpoints.Save(ctx, cp)
}

func stageSnapshot(ctx context.Context, rc *steps.Context) error {
	if err := rc.Staging().SaveCredentials(ctx, rc.Checkpoint); err != nil {
		return err
	}
	namespace, owner, source, verified, plan := rc.Job.Namespace, string(rc.Job.UID), rc.Checkpoint.Source, *rc.Checkpoint.Verified,
		*rc.Checkpoint.Staged
	verified.Minor = cmp.Or(verified.Minor, database.MinorOf(rc.EtcdVersion()))
	return rc.RunUntilDeadline(ctx, steps.StepStage, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		staged, err := rc.Artifacts.Stage(ctx, namespace, owner, source, verified, plan)
		return func(cp *checkpoint.Checkpoint) {
			cp.Staged = &staged
			steps.PlanSafetyStaging(cp)
		}, err
	})
}

// highestRevision returns the highest revision in the answers, or 0.
func highestRevision(answers []observed.MemberStatus) (highest int64) {
	for _, a := range answers {
		highest = max(highest, a.Revision)
	}
	return highest
}

// liveAnswers returns the status of the members that answer. If they form a quorum, no client has seen a higher revision.
func liveAnswers(ctx context.Context, rc *steps.Context) (live []observed.MemberStatus, quorum bool, err error) {
	if rc.Cluster == nil {
		return nil, false, nil
	}
	hosts, err := rc.Members().MemberHosts(ctx, rc.Cluster)
	if err != nil {
		return nil, false, err
	}
	voters := 0
	for _, a := range rc.Members().Statuses(ctx, rc.Cluster, hosts) {
		if a.Error != "" || a.ClusterID != rc.State.Cluster.ClusterID {
			continue
		}
		live = append(live, a)
		if !a.Learner {
			voters++
		}
	}
	return live, voters > max(len(hosts), int(rc.State.Cluster.Replicas))/2, nil
}

const (
	// SafeRevisionDistance is half of the margin that the bump adds to the live revision.
	SafeRevisionDistance = 500_000
	// MaxSafetyAge is how long a staged safety snapshot may wait for the deletion. It excludes the time to take and stage one, so that
	// large or busy clusters can be restored too.
	MaxSafetyAge = 2 * time.Minute
)

// replanIfOutdated runs just before the intent to delete, since the restore may have waited for Flux, the fence or the operator. If too
// much was written meanwhile, it plans the staged snapshot or the safety snapshot again, and returns true.
func replanIfOutdated(ctx context.Context, rc *steps.Context) (bool, error) {
	live, quorum, err := liveAnswers(ctx, rc)
	if err != nil || len(live) == 0 {
		return false, err
	}
	cp, highest := rc.Checkpoint, highestRevision(live)
	switch {
	case highest > cp.Staged.Revision-SafeRevisionDistance: // the cluster may pass the staged revision before it is deleted
		cp.Staged = nil
		return true, rc.Checkpoints.Save(ctx, cp)
	case quorum && safetyOutdated(cp.Safety, highest, rc.Now()):
		return true, renewSafety(ctx, rc)
	}
	return false, nil
}

// safetyOutdated reports whether a safety snapshot is older than MaxSafetyAge and lacks writes.
func safetyOutdated(s *checkpoint.SafetySnapshot, live int64, now time.Time) bool {
	return s.Ready() && live > s.Verified.Revision && (s.ReadyAt == nil || now.After(s.ReadyAt.Add(MaxSafetyAge)))
}

// confirmStaged checks that the staged snapshots are still readable. A lifecycle rule or a user may have deleted them or the credentials.
func confirmStaged(ctx context.Context, rc *steps.Context) error {
	ctx, cancel := context.WithTimeout(ctx, staging.ConfirmTimeout)
	defer cancel()
	if err := rc.Artifacts.CheckExists(ctx, rc.Job.Namespace, rc.Checkpoint.Source, *rc.Checkpoint.Staged); err != nil {
		return fmt.Errorf("check the staged snapshot: %w", err)
	}
	if s := rc.Checkpoint.Safety; s.Ready() {
		if err := rc.Artifacts.CheckExists(ctx, rc.Job.Namespace, s.Source, *s.Staged); err != nil {
			return fmt.Errorf("check the staged safety snapshot: %w", err)
		}
	}
	return nil
}

// StageSafetyRules stage the safety snapshot before the deletion, so that a rollback needs no further work that could fail.
var StageSafetyRules = steps.BackgroundRules("AwaitSafetyStaging", "StageSafety", steps.NeedsSafety,
	steps.WithSafetyAdvice(stageSafety), backupsv1alpha1.ReasonPreparing,
	func(s state.Observed) string {
		return fmt.Sprintf("staging the safety snapshot, Backup %q", s.Safety.Backup)
	})

func stageSafety(ctx context.Context, rc *steps.Context) error {
	if err := rc.Staging().SaveCredentials(ctx, rc.Checkpoint); err != nil {
		return err
	}
	s := rc.Checkpoint.Safety
	namespace, owner, source, verified, plan := rc.Job.Namespace, string(rc.Job.UID), s.Source, *s.Verified, *s.Staged
	return rc.RunUntilDeadline(ctx, steps.StepStageSafety, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		staged, err := rc.Artifacts.Stage(ctx, namespace, owner, source, verified, plan)
		return func(cp *checkpoint.Checkpoint) {
			cp.Safety.Staged = &staged
			if cp.Safety.ReadyAt == nil { // staging it again does not make it newer
				cp.Safety.ReadyAt = new(metav1.NewTime(rc.Now()))
			}
		}, err
	})
}

// renewSafety plans another safety snapshot. The previous Backup stays; its staged copy is replaced.
func renewSafety(ctx context.Context, rc *steps.Context) error {
	before := rc.Checkpoint.Safety
	return rc.PlanSafetySnapshot(ctx, &checkpoint.SafetySnapshot{
		Retakes: before.Retakes + 1, Snapshot: steps.RetakeName(rc.Job, before.Retakes+1),
		Staged: &verifier.StagedSnapshot{Key: before.Staged.Key},
	})
}

// DeleteStagedRules delete the staged snapshots of a job that has ended.
var DeleteStagedRules = []steps.Rule{
	{Name: "DeleteStaged",
		When: func(s state.Observed) bool {
			return state.Decided(s) && s.Checkpoint.StagedKey != "" && !BootstrapsFrom(s, s.Checkpoint.StagedKey)
		},
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("DeleteStaged", deleteStagedSnapshot, backupsv1alpha1.ReasonSucceeded,
				"the staged snapshot %s is no longer needed", s.Checkpoint.StagedKey)
		}},
	{Name: "DeleteStagedSafety",
		When: func(s state.Observed) bool {
			return state.Decided(s) && s.Safety.Key != "" && !BootstrapsFrom(s, s.Safety.Key)
		},
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("DeleteStagedSafety", deleteStagedSafety, backupsv1alpha1.ReasonSucceeded,
				"the staged safety snapshot %s is no longer needed", s.Safety.Key)
		}},
}

// BootstrapsFrom reports whether a cluster without a cluster ID refers to a staged snapshot, which its first member may still need.
func BootstrapsFrom(s state.Observed, key string) bool {
	return s.Cluster != nil && s.Cluster.ClusterID == "" && s.Cluster.SourceKey == key
}

func deleteStagedSnapshot(ctx context.Context, rc *steps.Context) error {
	return rc.DeleteStaged(ctx, rc.Checkpoint, rc.Checkpoint.Staged)
}

func deleteStagedSafety(ctx context.Context, rc *steps.Context) error {
	return rc.DeleteStaged(ctx, rc.Checkpoint, rc.Checkpoint.Safety.Staged)
}
