package restorejob

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/live"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// observeCheckpoint chooses the method and gives the rules their copy of the checkpoint, if there is a checkpoint.
func observeCheckpoint(rc *steps.Context) {
	cp := rc.Checkpoint
	if cp == nil {
		return
	}

	rc.Method = replace.Method
	if cp.Live() {
		rc.Method = live.Method
	}

	rc.State.Checkpoint = rc.CopyCheckpoint()
	rc.State.BackupName = rc.BackupName()
	_, rc.State.UnsavedWait = rc.Background.Waiting(rc.Job.UID)

	captured := meta.FindStatusCondition(rc.Job.Status.Conditions, backupsv1alpha1.ConditionCaptured)
	// The message of the condition Captured has the digest, so an equal message means that the status is up to date.
	if captured != nil && captured.Message == capturedMessage(rc) {
		rc.State.Job.CapturedDigest = cp.SHA256
	}
}

// observeSuperseded looks for a checkpoint that an earlier restore has kept. Such a checkpoint is obsolete once this
// restore has succeeded. The search waits until the lock is released.
func observeSuperseded(ctx context.Context, rc *steps.Context) error {
	cp := rc.Checkpoint
	if cp == nil || !state.Terminal(rc.State) {
		return nil
	}
	// Terminal implies that the checkpoint has an outcome.
	restoredData := cp.Outcome.Succeeded && !cp.DryRun
	if !restoredData || rc.State.Lock.Mine {
		return nil
	}

	older, err := rc.Checkpoints.FindSuperseded(ctx, cp)
	if err != nil {
		return err
	}
	if older != nil {
		rc.State.Superseded = checkpoint.Name(older.Job.UID)
	}
	return nil
}
