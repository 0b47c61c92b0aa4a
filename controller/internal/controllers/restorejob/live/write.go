package live

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

const (
	// recheckKeys is the requeue interval during the comparison. It is only a fallback, because the background work
	// requeues its job when it ends.
	recheckKeys = 5 * time.Second
	// recheckWrite is the interval of the check that no API server has started during the write.
	recheckWrite = time.Second

	recheckingMessage = "checking the snapshot against the current objects once more"
)

// LoadRules have two jobs. The first three rules deal with a write that has finished or is out of time, or whose
// cluster is gone. The last two compare the snapshot with the running etcd, before the control planes are scaled down.
var LoadRules = []steps.Rule{
	{
		Name: "Written",
		When: func(s state.Observed) bool { return s.Checkpoint.Written != nil },
		Then: func(s state.Observed) steps.Decision { return steps.RecordOutcome(writtenOutcome(s.Checkpoint)) },
	},
	{
		Name: "ExtendWriting",
		When: func(s state.Observed) bool { return state.Writing(s) && s.NeedsGrace() },
		Then: steps.DecideExtendDeadline,
	},
	{
		Name: "Unfinished",
		When: writeCannotFinish,
		Then: func(s state.Observed) steps.Decision {
			return steps.RecordOutcome(unfinishedOutcome(s, whyUnfinished(s)))
		},
	},
	{
		Name: "AwaitKeys",
		When: func(s state.Observed) bool { return !s.Live.Loaded && s.Working },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckKeys, backupsv1alpha1.ReasonPreparing,
				"comparing the snapshot with the running etcd%s", retryNote(s))
		},
	},
	{
		Name: "LoadKeys",
		When: func(s state.Observed) bool { return !s.Live.Loaded },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("LoadKeys", syncKeys, backupsv1alpha1.ReasonPreparing,
				"comparing the snapshot with the running etcd")
		},
	},
}

// RecheckRules repeat the checks of a live restore once the control plane has stopped. They are the last chance to
// refuse the restore. The next step saves the intent to write, a note in the checkpoint that the first key is about to
// be written.
var RecheckRules = []steps.Rule{
	{
		Name: "Recheck",
		When: func(s state.Observed) bool { return needsRecheck(s) && !s.Live.Rechecking },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("Recheck", startRecheck, backupsv1alpha1.ReasonPreparing, recheckingMessage)
		},
	},
	{
		Name: "AwaitRecheck",
		When: needsRecheck,
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckWrite, backupsv1alpha1.ReasonPreparing,
				recheckingMessage+"%s", retryNote(s))
		},
	},
}

// WriteRules write the keys that differ. Only keys below the requested prefix are changed or deleted.
var WriteRules = []steps.Rule{
	{
		Name: "BeginWrite",
		When: func(s state.Observed) bool { return !s.Checkpoint.HasIntent(checkpoint.StepWrite) },
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("BeginWrite", beginWrite, backupsv1alpha1.ReasonWriting,
				"writing what differs below %s", s.Checkpoint.Prefix)
		},
	},
	{
		Name: "Write",
		When: func(s state.Observed) bool { return !s.Live.Writing },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("Write", startWriting, backupsv1alpha1.ReasonWriting,
				"writing what differs below %s", s.Checkpoint.Prefix)
		},
	},
	{
		Name: "AwaitWrite",
		When: steps.Always,
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckWrite, backupsv1alpha1.ReasonWriting,
				"writing what differs below %s%s%s", s.Checkpoint.Prefix, retryNote(s), steps.ConflictNote(s))
		},
	},
}

// writeCannotFinish reports whether the write has begun, but the deadline has passed, the cluster is gone or was
// replaced, or Cozystack may have written the same keys.
func writeCannotFinish(s state.Observed) bool {
	if !state.Writing(s) {
		return false
	}
	return s.Expired() || clusterIsGone(s) || s.Marks.Conflict() != ""
}

// clusterIsGone also holds if another cluster has the name now. The checks and the safety snapshot were not of that one.
func clusterIsGone(s state.Observed) bool { return !s.Bootstrapped() || s.Cluster.UID != s.OldUID() }

func needsRecheck(s state.Observed) bool {
	return !s.Checkpoint.HasIntent(checkpoint.StepWrite) && !s.Live.Rechecked
}

// retryNote names the failure that the background work retries.
func retryNote(s state.Observed) string {
	if s.Live.LastError == "" {
		return ""
	}
	return "; retrying after: " + s.Live.LastError
}

// syncKeys starts the background work of a live restore, or saves its result. That work downloads the snapshot and
// compares it with the running etcd. It then waits for startRecheck and startWriting, which come once the control
// planes have stopped. If the controller restarts, the work starts over. It writes no key twice, because a written key
// no longer differs.
func syncKeys(ctx context.Context, rc *steps.Context) error {
	job := rc.Job.DeepCopy()
	request := syncRequest(rc)
	run := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		written, err := rc.KeySync.Run(ctx, request, func() { rc.Background.Enqueue(job) })
		if err != nil {
			return nil, err
		}
		return func(cp *checkpoint.Checkpoint) { recordWritten(cp, written) }, nil
	}

	// The first write may extend the deadline by GraceAfterRecreate, and the background work must not end before the
	// job does.
	limit := rc.State.Deadline().Sub(rc.State.Now) + state.GraceAfterRecreate
	ctx = actionlog.WithCause(ctx, rc.Cause("writing the keys that differ"))
	err := rc.RunInBackground(ctx, steps.StepSyncKeys, limit, run)

	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonNotRunning)
	switch {
	case errors.Is(err, keysync.ErrNothingWritten):
		// The control planes are intact. Without the intent to write, they are scaled back up.
		delete(rc.Checkpoint.Steps, checkpoint.StepWrite)
		return rc.SaveOutcome(ctx, state.Outcome{Resume: true, Reason: reason, Message: err.Error()})
	case reason == backupsv1alpha1.ReasonControllerRestarted && state.Writing(rc.State):
		// The controller was killed too often during the write.
		return rc.SaveOutcome(ctx, unfinishedOutcome(rc.State, err.Error()))
	}
	return err
}

// syncRequest describes what this restore writes into the running etcd.
func syncRequest(rc *steps.Context) keysync.Request {
	cp := rc.Checkpoint
	_, precedesRestore := rc.Lock.WriteAfter(cp.RecoveryRevision)
	request := keysync.Request{
		Restore:             rc.Restore(),
		Members:             rc.Members(),
		Cluster:             rc.Cluster.DeepCopy(),
		Source:              cp.Source,
		Prefix:              cp.Prefix,
		FromPrefix:          cp.FromPrefix,
		MachinesGone:        cp.ReturnsApplication(),
		Selection:           cp.Selection,
		AllowVolumeDeletion: cp.AcceptsVolumeDeletion(),
		QuotaBytes:          rc.State.Cluster.QuotaBytes,
		KeepRunning:         cp.KeepRunning,
		Resumed:             cp.HasIntent(checkpoint.StepWrite),
		OnlyOverrides:       cp.OnlyOverrides,
		Undoes:              cp.Origin.SafetySnapshot || precedesRestore,
	}
	if findings := cp.Findings; findings != nil {
		// The verification has already decided on the exceptions.
		request.Exceptions = func(context.Context, database.Facts) (keysync.Exceptions, error) {
			return keysync.Exceptions{Skipped: findings.Skipped, Recreated: findings.Recreated}, nil
		}
	}
	for _, controlPlane := range rc.ControlPlanes {
		request.ScaledDown = append(request.ScaledDown, controlPlane.Observed.Prefix)
	}
	return request
}

// startRecheck tells the background work to repeat its checks.
func startRecheck(_ context.Context, rc *steps.Context) error {
	rc.KeySync.Recheck(rc.Job.UID)
	return nil
}

// beginWrite saves the intent to write, with the objects that the last check has planned to write.
func beginWrite(ctx context.Context, rc *steps.Context) error {
	progress := rc.KeySync.Progress(rc.Job.UID)
	if !progress.Rechecked {
		return fault.Conflictf(backupsv1alpha1.ReasonPreparing, "the background work has ended since it was observed")
	}

	if err := rc.ConfirmSafetyBackup(ctx); err != nil {
		return err
	}

	rc.Checkpoint.PlannedWrites = progress.PlannedWrites
	if changeLogRuns(ctx, rc) {
		rc.Checkpoint.UndoRevision = progress.Revisions.Current
	}
	rc.Checkpoint.SetIntent(checkpoint.StepWrite, rc.Now())
	setStoppedAt(rc)
	return rc.SaveCheckpoint(ctx)
}

// startWriting tells the background work that the intent is saved, so it may write.
func startWriting(_ context.Context, rc *steps.Context) error {
	rc.KeySync.StartWriting(rc.Job.UID)
	return nil
}

// recordWritten puts the result of the write into the checkpoint. It also adds any new warnings from the last check
// before the write.
func recordWritten(cp *checkpoint.Checkpoint, written *checkpoint.WriteResult) {
	cp.Written = written
	if written == nil {
		return
	}
	for _, warning := range written.Warnings {
		if !slices.Contains(checkpoint.Texts(cp.Findings.Warnings), warning) {
			cp.Findings.Warn(warning)
		}
	}
}
