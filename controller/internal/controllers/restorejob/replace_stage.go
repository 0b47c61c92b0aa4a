package restorejob

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
)

// stageRules store a copy of the snapshot with a revision above any that clients have seen. The new cluster starts from that copy.
var stageRules = append([]rule{
	{Name: "PlanStaging",
		When: func(s state.Observed) bool { return replaces(s) && s.Checkpoint.StagedKey == "" },
		Then: func(state.Observed) decision {
			return persist("PlanStaging", (*reconcileContext).planStaging, backupsv1alpha1.ReasonPreparing,
				"asking the members for their revisions")
		}},
}, backgroundRules("AwaitStaging", "Stage",
	func(s state.Observed) bool { return !s.Gates.Staged },
	(*reconcileContext).stageSnapshot, backupsv1alpha1.ReasonPreparing, func(state.Observed) string { return stagingMessage })...)

// planStaging records the key and the revision bump. The bump depends on the live members, which cannot be asked after the deletion.
func (rc *reconcileContext) planStaging(ctx context.Context) error {
	live, quorum, err := rc.liveAnswers(ctx)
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

func (rc *reconcileContext) stageSnapshot(ctx context.Context) error {
	if err := rc.Staging().SaveCredentials(ctx, rc.Checkpoint); err != nil {
		return err
	}
	namespace, owner, source, verified, plan := rc.Job.Namespace, string(rc.Job.UID), rc.Checkpoint.Source, *rc.Checkpoint.Verified,
		*rc.Checkpoint.Staged
	verified.Minor = cmp.Or(verified.Minor, database.MinorOf(rc.etcdVersion()))
	return rc.runUntilDeadline(ctx, stepStage, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		staged, err := rc.Artifacts.Stage(ctx, namespace, owner, source, verified, plan)
		return func(cp *checkpoint.Checkpoint) {
			cp.Staged = &staged
			planSafetyStaging(cp)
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
func (rc *reconcileContext) liveAnswers(ctx context.Context) (live []observed.MemberStatus, quorum bool, err error) {
	if rc.Cluster == nil {
		return nil, false, nil
	}
	hosts, err := rc.members().MemberHosts(ctx, rc.Cluster)
	if err != nil {
		return nil, false, err
	}
	voters := 0
	for _, a := range rc.members().Statuses(ctx, rc.Cluster, hosts) {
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
	// safeRevisionDistance is half of the margin that the bump adds to the live revision.
	safeRevisionDistance = 500_000
	// maxSafetyAge is how long a staged safety snapshot may wait for the deletion. It excludes the time to take and stage one, so that
	// large or busy clusters can be restored too.
	maxSafetyAge = 2 * time.Minute
)

// replanIfOutdated runs just before the intent to delete, since the restore may have waited for Flux, the fence or the operator. If too
// much was written meanwhile, it plans the staged snapshot or the safety snapshot again, and returns true.
func (rc *reconcileContext) replanIfOutdated(ctx context.Context) (bool, error) {
	live, quorum, err := rc.liveAnswers(ctx)
	if err != nil || len(live) == 0 {
		return false, err
	}
	cp, highest := rc.Checkpoint, highestRevision(live)
	switch {
	case highest > cp.Staged.Revision-safeRevisionDistance: // the cluster may pass the staged revision before it is deleted
		cp.Staged = nil
		return true, rc.Checkpoints.Save(ctx, cp)
	case quorum && safetyOutdated(cp.Safety, highest, rc.Now()):
		return true, rc.renewSafety(ctx)
	}
	return false, nil
}

// safetyOutdated reports whether a safety snapshot is older than maxSafetyAge and lacks writes.
func safetyOutdated(s *checkpoint.SafetySnapshot, live int64, now time.Time) bool {
	return s.Ready() && live > s.Verified.Revision && (s.ReadyAt == nil || now.After(s.ReadyAt.Add(maxSafetyAge)))
}

// confirmStaged checks that the staged snapshots are still readable. A lifecycle rule or a user may have deleted them or the credentials.
func (rc *reconcileContext) confirmStaged(ctx context.Context) error {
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
