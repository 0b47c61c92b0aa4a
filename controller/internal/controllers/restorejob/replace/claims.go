package replace

import (
	"context"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/stagingclaim"
)

// With a private store, the snapshots are staged on temporary claims. See package stagingclaim.

// claimLister returns the claims of one staging, beginning with the one to fill.
type claimLister func(context.Context, *steps.Context) ([]stagingclaim.Claim, error)

// claimsToFill returns the claim for the Backup's snapshot. If a safety snapshot is to be expected, it adds the claim for
// the rollback, so that this one has its volume before anything is deleted.
func claimsToFill(ctx context.Context, rc *steps.Context) ([]stagingclaim.Claim, error) {
	cp := rc.Checkpoint
	claims := []stagingclaim.Claim{{Name: cp.StagingClaim().ClaimName, SnapshotBytes: stagedSize(cp.Verified)}}
	if cp.SkipSafetySnapshot {
		return claims, nil
	}
	answers, quorum, err := liveAnswers(ctx, rc)
	if err != nil || !quorum {
		return claims, err
	}

	rollback := stagingclaim.Claim{Name: cp.RollbackClaim().ClaimName}
	for _, answer := range answers {
		rollback.SnapshotBytes = max(rollback.SnapshotBytes, artifact.PreparedBytes(answer.DBSize, answer.DBInUse))
	}
	return append(claims, rollback), nil
}

func claimForRollback(_ context.Context, rc *steps.Context) ([]stagingclaim.Claim, error) {
	return []stagingclaim.Claim{rollbackClaim(rc)}, nil
}

func rollbackClaim(rc *steps.Context) stagingclaim.Claim {
	cp := rc.Checkpoint
	return stagingclaim.Claim{Name: cp.RollbackClaim().ClaimName, SnapshotBytes: stagedSize(cp.Safety.Verified)}
}

func claimTarget(ctx context.Context, rc *steps.Context, listClaims claimLister) (stagingclaim.Target, error) {
	cluster, err := recreatedCluster(rc)
	if err != nil {
		return stagingclaim.Target{}, err
	}
	claims, err := listClaims(ctx, rc)
	return stagingclaim.Target{Job: rc.Job.UID, Cluster: cluster, Claims: claims}, err
}

func newClaimStager(ctx context.Context, rc *steps.Context, listClaims claimLister) (stager, error) {
	target, err := claimTarget(ctx, rc, listClaims)
	restore := rc.Restore()
	fill := func(
		ctx context.Context, source location.Source, verified snapshotinfo.Verified, plan snapshotinfo.StagedSnapshot,
	) (staged snapshotinfo.StagedSnapshot, err error) {
		err = rc.Claims.Fill(ctx, target, func(send verifier.Send) (err error) {
			staged, err = rc.Artifacts.StageTo(ctx, restore, send, source, verified, plan)
			return err
		})
		return staged, err
	}
	return fill, err
}

// plannedClaims returns the sizes of the claims that the restore has yet to create. In a dry run, it also tries to
// create them and their writer, and adds a refusal to the obstacles.
func plannedClaims(ctx context.Context, rc *steps.Context) ([]resource.Quantity, error) {
	cp := rc.Checkpoint
	if !cp.StagesOnClaims() || cp.Staged != nil {
		return nil, nil
	}
	target, err := claimTarget(ctx, rc, claimsToFill)
	if err != nil {
		return nil, err
	}
	if cp.DryRun {
		if err := rc.Collect(nil, rc.Claims.DryRun(ctx, target)); err != nil {
			return nil, err
		}
	}

	var sizes []resource.Quantity
	for _, claim := range target.Claims {
		sizes = append(sizes, claim.Size())
	}
	return sizes, nil
}

// confirmClaims checks that the filled claim still exists, and that the other one can take the safety snapshot.
func confirmClaims(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if err := rc.Claims.CheckHolds(ctx, rc.Job.Namespace, stagingclaim.Claim{Name: cp.StagingClaim().ClaimName}); err != nil {
		return err
	}
	if !cp.Safety.Ready() {
		return nil
	}
	return rc.Claims.CheckHolds(ctx, rc.Job.Namespace, rollbackClaim(rc))
}

// keptClaimNote names the claim that a small cluster keeps, or returns "".
func keptClaimNote(s state.Observed) string {
	if !s.Checkpoint.StagesOnClaims() || s.Cluster.Replicas >= stagingclaim.MembersForRestart {
		return ""
	}
	return ". PersistentVolumeClaim " + s.Checkpoint.BootstrapClaim().ClaimName + " is deleted when the first member next gets " +
		"a new Pod. That member is not restarted now, because the cluster would lose its quorum"
}
