package steps

import (
	"cmp"
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// VerifySafetyRules download and verify the safety snapshot.
var VerifySafetyRules = BackgroundRules(
	"AwaitSafetyVerification", "VerifySafety",
	NeedsSafety,
	WithSafetyAdvice(verifySafety),
	backupsv1alpha1.ReasonProving,
	func(s state.Observed) string {
		return fmt.Sprintf("fetching and verifying the safety snapshot, Backup %q", s.Safety.Backup)
	},
)

// verifySafety starts to verify the safety snapshot in the background, or saves the result.
func verifySafety(ctx context.Context, rc *Context) error {
	restore := rc.Restore()
	clusterVersion := rc.EtcdVersion()
	canRollBack := usesReplace(rc.State)

	backup := rc.Safety.Backup
	uploaded := backup.Status.Artifact
	source := rc.Checkpoint.Safety.Source
	source.SizeBytes = uploaded.SizeBytes
	source.Checksum = uploaded.Checksum

	target, err := FitTarget(rc.Checkpoint)
	if err != nil {
		return err
	}

	return rc.RunUntilDeadline(ctx, stepVerifySafety, func(ctx context.Context) (checkpointUpdate, error) {
		// The operator's login needs no check, because the operator has just taken this snapshot with it.
		verified, err := rc.Artifacts.Verify(ctx, restore, source, verifier.Login{SkipCheck: true})
		if err != nil {
			return nil, err
		}

		// A rollback is possible only if the snapshot fits the volumes of the new cluster.
		if canRollBack {
			stagedBytes := artifact.PreparedBytes(verified.DatabaseBytes, verified.InUseBytes)
			if err := artifact.FitVolume(stagedBytes, target); err != nil {
				return nil, err
			}
		}

		verified.Minor = cmp.Or(verified.Minor, database.MinorOf(clusterVersion))
		return func(cp *checkpoint.Checkpoint) {
			cp.Safety.Source = source
			cp.Safety.Verified = &verified
			cp.Safety.TakenAt = backup.Spec.TakenAt
			cp.Safety.CompletedAt = completionOf(backup)
			cp.Safety.ReadyAt = metav1.NewTime(rc.Now())
		}, nil
	})
}

// completionOf returns when the operator completed a Backup's snapshot. The Backup may have been created much later.
func completionOf(backup *backupsv1alpha1.Backup) metav1.Time {
	if ready := meta.FindStatusCondition(backup.Status.Conditions, backupsv1alpha1.ConditionReady); ready != nil {
		return ready.LastTransitionTime
	}
	return backup.Spec.TakenAt
}

// EtcdVersion returns the version of the captured cluster.
func (rc *Context) EtcdVersion() string {
	spec, _ := rc.Checkpoint.Cluster["spec"].(map[string]any)
	version, _ := spec["version"].(string)
	return version
}
