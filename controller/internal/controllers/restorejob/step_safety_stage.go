package restorejob

import (
	"cmp"
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// verifySafetyRules download and verify the safety snapshot.
var verifySafetyRules = backgroundRules("AwaitSafetyVerification", "VerifySafety",
	func(s state.Observed) bool { return needsSafety(s) && !s.Safety.Verified },
	withSafetyAdvice((*reconcileContext).verifySafety), backupsv1alpha1.ReasonProving,
	func(s state.Observed) string {
		return fmt.Sprintf("fetching and verifying the safety snapshot, Backup %q", s.Safety.Backup)
	})

// stageSafetyRules stage the safety snapshot before the deletion, so that a rollback needs no further work that could fail.
var stageSafetyRules = backgroundRules("AwaitSafetyStaging", "StageSafety", needsSafety,
	withSafetyAdvice((*reconcileContext).stageSafety), backupsv1alpha1.ReasonPreparing,
	func(s state.Observed) string {
		return fmt.Sprintf("staging the safety snapshot, Backup %q", s.Safety.Backup)
	})

// verifySafety skips the login check, since the snapshot is of the cluster that the login works with. It also checks that the snapshot
// fits the new volumes, because a rollback would be impossible otherwise.
func (rc *reconcileContext) verifySafety(ctx context.Context) error {
	namespace, source, version := rc.Job.Namespace, rc.Checkpoint.Safety.Source, rc.etcdVersion()
	source.SizeBytes, source.Checksum = rc.Safety.Backup.Status.Artifact.SizeBytes, rc.Safety.Backup.Status.Artifact.Checksum
	target, err := fitTarget(rc.Checkpoint, nil)
	if err != nil {
		return err
	}
	replace := replaces(rc.State)
	return rc.runUntilDeadline(ctx, stepVerifySafety, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		p, err := rc.Artifacts.Verify(ctx, namespace, source, verifier.Login{})
		if err == nil && replace {
			err = artifact.FitVolume(artifact.PreparedBytes(p.DatabaseBytes, p.InUseBytes), target)
		}
		p.Minor = cmp.Or(p.Minor, database.MinorOf(version))
		return func(cp *checkpoint.Checkpoint) {
			cp.Safety.Source, cp.Safety.Verified = source, &p
			planSafetyStaging(cp)
		}, err
	})
}

// etcdVersion returns the version of the captured cluster.
func (rc *reconcileContext) etcdVersion() string {
	spec, _ := rc.Checkpoint.Cluster["spec"].(map[string]any)
	version, _ := spec["version"].(string)
	return version
}

// rollbackDistance is how far the revision of the staged safety snapshot is above that of the staged snapshot. The restored cluster cannot
// serve that many revisions before it is given up.
const rollbackDistance = 1_000_000_000

// planSafetyStaging plans the staged safety snapshot once both revisions are known, and again if they have come too close.
func planSafetyStaging(cp *checkpoint.Checkpoint) {
	s := cp.Safety
	if !s.Wanted() || s.Verified == nil || !cp.Staged.Stored() {
		return
	}
	if s.Staged != nil && s.Verified.Revision+s.Staged.Bump >= cp.Staged.Revision+rollbackDistance/2 {
		return
	}
	key := artifact.PreparedKey(s.Source.Key, string(cp.Job.UID))
	if s.Staged != nil {
		key = s.Staged.Key // overwrite the outdated object
	}
	s.Staged = &verifier.StagedSnapshot{
		Key:  key,
		Bump: max(cp.Staged.Revision, s.Verified.Revision) + rollbackDistance - s.Verified.Revision,
	}
}

func (rc *reconcileContext) stageSafety(ctx context.Context) error {
	if err := rc.Staging().SaveCredentials(ctx, rc.Checkpoint); err != nil {
		return err
	}
	s := rc.Checkpoint.Safety
	namespace, owner, source, verified, plan := rc.Job.Namespace, string(rc.Job.UID), s.Source, *s.Verified, *s.Staged
	return rc.runUntilDeadline(ctx, stepStageSafety, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		staged, err := rc.Artifacts.Stage(ctx, namespace, owner, source, verified, plan)
		return func(cp *checkpoint.Checkpoint) {
			cp.Safety.Staged = &staged
			if cp.Safety.ReadyAt == nil { // staging it again does not make it newer
				cp.Safety.ReadyAt = new(metav1.NewTime(rc.Now()))
			}
		}, err
	})
}
