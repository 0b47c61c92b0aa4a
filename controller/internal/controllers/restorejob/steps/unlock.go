package steps

import (
	"context"
	"crypto/sha256"
	"encoding/hex"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func decideUnlock(state.Observed) Decision {
	return Do("Unlock", unlock, backupsv1alpha1.ReasonSucceeded, "releasing the lock of the application")
}

// unlock releases the lock. It also stores on the lock what later restores need to know: the highest revision that
// clients may have seen, and when a live restore wrote keys.
func unlock(ctx context.Context, rc *Context) error {
	rc.Lock.Release()
	rc.Lock.RaiseHighWater(rc.highestRevisionServed())
	if write, wrote := liveWriteOf(rc.Checkpoint); wrote {
		rc.Lock.RecordWrite(write)
	}
	return rc.Locks.Save(ctx, rc.Lock)
}

// highestRevisionServed returns the highest revision that clients may have seen, or 0 if that is unknown.
func (rc *Context) highestRevisionServed() int64 {
	cp := rc.Checkpoint
	if cp == nil {
		return 0
	}

	// Staging raises the revision of the snapshot. But without the intent to delete, no cluster has started from it, so
	// no client has seen that revision. Staged.Live is the revision that the running members reported at the staging.
	stagedButUnused := cp.Staged != nil && !cp.HasIntent(checkpoint.StepDelete)
	if stagedButUnused {
		return max(cp.HighWater, cp.Staged.Live)
	}
	return cp.HighestRevision()
}

// partDigestBytes is how much of the digest of a selection is stored on the lock.
const partDigestBytes = 8

// liveWriteOf returns the period in which a live restore wrote the keys of control planes. They were half restored
// during that period. It reports false if there was no such period. An undelete has none, because it never leaves a
// control plane half restored.
func liveWriteOf(cp *checkpoint.Checkpoint) (lock.LiveWrite, bool) {
	if cp == nil || !cp.HasIntent(checkpoint.StepWrite) {
		return lock.LiveWrite{}, false
	}
	writesControlPlanes := cp.ControlPlane != "" || cp.AllControlPlanes()
	if !writesControlPlanes || cp.Undeletes() {
		return lock.LiveWrite{}, false
	}

	write := lock.LiveWrite{ControlPlane: cp.ControlPlane, From: cp.Steps[checkpoint.StepWrite], After: cp.UndoRevision}
	if cp.Written != nil {
		write.Until = cp.Written.At
	}
	if cp.Partial() {
		digest := sha256.Sum256([]byte(cp.Part()))
		write.Part = hex.EncodeToString(digest[:partDigestBytes])
	}
	return write, true
}
