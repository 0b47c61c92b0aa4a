package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// recheckKeys is a fallback: the end of the background work requeues its job.
	recheckKeys = 5 * time.Second
	// recheckWrite is the interval of the check that no API server has started during the write.
	recheckWrite = time.Second
)

// LoadRules end a live restore, or compare its snapshot with the running etcd before the control planes are scaled down.
var LoadRules = []steps.Rule{
	{Name: "Written",
		When: func(s state.Observed) bool { return s.Checkpoint.Written != nil },
		Then: func(s state.Observed) steps.Decision {
			if readBack := s.Checkpoint.ReadBack; readBack != nil && !readBack.Confirmed() {
				return steps.RecordOutcome(unconfirmedOutcome(s.Checkpoint))
			}
			written, later := s.Checkpoint.Written, ""
			if written.ChangedSince > 0 {
				later = fmt.Sprintf("; running controllers have changed %s again since", text.Count(written.ChangedSince, "object"))
			}
			if s.Checkpoint.Partial() {
				return steps.RecordOutcome(partWrittenOutcome(s.Checkpoint, later))
			}
			return steps.RecordOutcome(state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded,
				Message: fmt.Sprintf(
					"%s is as %s, except for existing Nodes: what differed below %s was written back in %dms, "+
						"and no other key was changed%s",
					s.Checkpoint.Subject(), s.Checkpoint.RestoredState(), s.Checkpoint.Prefix, written.Milliseconds, later)})
		}},
	{Name: "ExtendWriting",
		When: func(s state.Observed) bool { return state.Writing(s) && s.NeedsGrace() },
		Then: steps.DecideExtendDeadline},
	{Name: "Unfinished",
		When: func(s state.Observed) bool { return state.Writing(s) && (s.Expired() || !s.Bootstrapped()) },
		Then: func(s state.Observed) steps.Decision {
			why := fmt.Sprintf("not all keys were written within %s", s.Timeout())
			switch {
			case !s.Bootstrapped():
				why = "the EtcdCluster was deleted while it was written to"
			case s.Live.LastError != "" || s.Job.LastMessage != "":
				why += fmt.Sprintf(" (last state: %s)", cmp.Or(s.Live.LastError, s.Job.LastMessage))
			}
			return steps.RecordOutcome(unfinishedOutcome(s, why))
		}},
	{Name: "AwaitKeys",
		When: func(s state.Observed) bool { return !s.Live.Loaded && s.Working },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(recheckKeys, backupsv1alpha1.ReasonPreparing, "comparing the snapshot with the running etcd%s",
				retryNote(s))
		}},
	{Name: "LoadKeys",
		When: func(s state.Observed) bool { return !s.Live.Loaded },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("LoadKeys", syncKeys, backupsv1alpha1.ReasonPreparing,
				"comparing the snapshot with the running etcd")
		}},
}

// WriteRules write the keys that differ. Only keys below the requested prefix are changed or deleted.
var WriteRules = []steps.Rule{
	{Name: "BeginWrite",
		When: func(s state.Observed) bool { return !s.Checkpoint.WriteIntended },
		Then: func(s state.Observed) steps.Decision {
			return steps.Persist("BeginWrite", beginWrite, backupsv1alpha1.ReasonWriting, "writing what differs below %s",
				s.Checkpoint.Prefix)
		}},
	{Name: "Write",
		When: func(s state.Observed) bool { return !s.Live.Writing },
		Then: func(s state.Observed) steps.Decision {
			return steps.Do("Write", startWriting, backupsv1alpha1.ReasonWriting, "writing what differs below %s",
				s.Checkpoint.Prefix)
		}},
	{Name: "AwaitWrite", When: steps.Always, Then: func(s state.Observed) steps.Decision {
		return steps.Decide.Wait(recheckWrite, backupsv1alpha1.ReasonWriting, "writing what differs below %s%s%s",
			s.Checkpoint.Prefix, retryNote(s), steps.ConflictNote(s))
	}},
}

// syncKeys downloads and compares in the background, and writes there once the control planes have stopped. If the controller restarts, it
// starts over: keys that were already written no longer differ.
func syncKeys(ctx context.Context, rc *steps.Context) error {
	job, req := rc.Job.DeepCopy(), syncRequest(rc)
	// The first write may extend the deadline, and the work must not end before the job does.
	limit := rc.State.Deadline().Sub(rc.State.Now) + state.GraceAfterRecreate
	ctx = actionlog.WithCause(ctx, rc.Cause("writing the keys that differ"))
	err := rc.RunInBackground(ctx, steps.StepSyncKeys, limit, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		written, err := rc.KeySync.Run(ctx, req, func() { rc.Background.Enqueue(job) })
		return func(cp *checkpoint.Checkpoint) { recordWritten(cp, written) }, err
	})
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonNotRunning)
	switch {
	case errors.Is(err, keysync.ErrNothingWritten):
		delete(rc.Checkpoint.Steps, checkpoint.StepWrite) // the control planes are intact, so they are scaled back up
		return rc.SaveOutcome(ctx, state.Outcome{Resume: true, Reason: reason, Message: err.Error()})
	case reason == backupsv1alpha1.ReasonControllerRestarted && state.Writing(rc.State):
		return rc.SaveOutcome(ctx, unfinishedOutcome(rc.State, err.Error()))
	}
	return err
}

// syncRequest describes what this restore writes into the running etcd.
func syncRequest(rc *steps.Context) keysync.Request {
	o := keysync.Request{
		JobUID: rc.Job.UID, Members: rc.Members(), Cluster: rc.Cluster.DeepCopy(), Source: rc.Checkpoint.Source,
		Prefix: rc.Checkpoint.Prefix, FromPrefix: rc.Checkpoint.FromPrefix,
		QuotaBytes: rc.State.Cluster.QuotaBytes, Selection: rc.Checkpoint.Selection, AllowVolumeDeletion: rc.Checkpoint.AcceptsVolumeDeletion(),
		KeepRunning: rc.Checkpoint.KeepRunning, Resumed: rc.Checkpoint.HasIntent(checkpoint.StepWrite),
	}
	if f := rc.Checkpoint.Findings; f != nil {
		o.Skip = func(context.Context, artifact.Facts) ([]string, error) { return f.Skipped, nil }
	}
	for _, p := range rc.ControlPlanes {
		o.ScaledDown = append(o.ScaledDown, p.Observed.Prefix)
	}
	return o
}

func unfinishedOutcome(s state.Observed, why string) state.Outcome {
	if s.Checkpoint.Undeletes() {
		return state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonUndeleteUnfinished,
			Message: why + ": only some objects may be back, and their Namespace may be missing. Repeat the undelete"}
	}
	stopped, starts, undo := "", "", ""
	if s.Checkpoint.ScalesDown() {
		stopped, starts = " and stays scaled to zero, because its controllers could delete disks", " and scales it back up"
	}
	if s.Safety.Verified {
		undo = fmt.Sprintf("; with Backup %q it restores the previous state", s.Safety.Backup)
		if s.Checkpoint.Partial() {
			undo = fmt.Sprintf(". To go back, restore the whole control plane from Backup %q", s.Safety.Backup)
		} else if s.Checkpoint.FromPrefix != "" {
			undo = fmt.Sprintf(". To go back, restore Backup %q without spec.options.fromPrefix", s.Safety.Backup)
		}
	}
	options := "the same options"
	if s.Checkpoint.RecoveryTime == checkpoint.RecoveryLatest { // the change log now ends with this restore's writes
		options += fmt.Sprintf(", but recoveryRevision %d in place of recoveryTime", s.Checkpoint.Revision)
	}
	return state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonWriteUnfinished, Message: fmt.Sprintf(
		"%s: %s may be half restored%s. Create another RestoreJob with %s: it writes what is missing%s%s",
		why, s.Checkpoint.Subject(), stopped, options, starts, undo)}
}

// retryNote names the failure that the background work retries.
func retryNote(s state.Observed) string {
	if s.Live.LastError == "" {
		return ""
	}
	return "; retrying after: " + s.Live.LastError
}

func beginWrite(ctx context.Context, rc *steps.Context) error {
	progress := rc.KeySync.Progress(rc.Job.UID)
	if !progress.Rechecked {
		return fault.Conflictf(backupsv1alpha1.ReasonPreparing, "the background work has ended since it was observed")
	}
	rc.Checkpoint.PlannedWrites = progress.PlannedWrites
	rc.Checkpoint.SetIntent(checkpoint.StepWrite, rc.Now())
	setStoppedAt(rc)
	return rc.SaveCheckpoint(ctx)
}

func startWriting(_ context.Context, rc *steps.Context) error {
	rc.KeySync.StartWriting(rc.Job.UID)
	return nil
}

const recheckingMessage = "checking the snapshot against the current objects once more"

// RecheckRules repeat the checks of a live restore once the control plane has stopped. They precede the intent to write, after which
// nothing is refused.
var RecheckRules = []steps.Rule{
	{Name: "Recheck",
		When: func(s state.Observed) bool { return needsRecheck(s) && !s.Live.Rechecking },
		Then: func(state.Observed) steps.Decision {
			return steps.Do("Recheck", startRecheck, backupsv1alpha1.ReasonPreparing, recheckingMessage)
		}},
	{Name: "AwaitRecheck", When: needsRecheck, Then: func(s state.Observed) steps.Decision {
		return steps.Decide.Wait(recheckWrite, backupsv1alpha1.ReasonPreparing, recheckingMessage+"%s", retryNote(s))
	}},
}

func needsRecheck(s state.Observed) bool {
	return !s.Checkpoint.WriteIntended && !s.Live.Rechecked
}

// recordWritten saves the result of the write, with the warnings that only the last check found.
func recordWritten(cp *checkpoint.Checkpoint, written *checkpoint.WriteResult) {
	if cp.Written = written; written == nil {
		return
	}
	for _, warning := range written.Warnings {
		if !slices.Contains(cp.Findings.Warnings, warning) {
			cp.Findings.Warnings = append(cp.Findings.Warnings, warning)
		}
	}
}

// partWrittenOutcome describes a finished partial restore.
func partWrittenOutcome(cp *state.Checkpoint, later string) state.Outcome {
	format := "%s of %s are as %s: what differed was written back in %dms, and no other key was changed%s"
	if slices.ContainsFunc(cp.OnlyResources, func(word string) bool {
		return resources.TreatmentOf(resources.BuiltIn(word)) == resources.CreatedOnly
	}) {
		later += ". Existing Nodes and CSINodes were kept as they are: a live restore only recreates deleted ones"
	}
	if cp.AddOnly {
		format = "%s of %s: what was missing is back as %s. It was written in %dms, and no existing key was changed%s"
	}
	if cp.Undeletes() {
		format = "%s of %s is back as %s. It was written in %dms, and no existing object was changed%s"
	}
	if cp.Undeletes() && cp.Incomplete {
		format = "%s of %s is only partly back as %s. It was written in %dms, and no existing object was changed%s"
	}
	return state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded,
		Message: fmt.Sprintf(format, cp.Objects(), cp.Subject(), cp.RestoredState(), cp.Written.Milliseconds, later)}
}

func startRecheck(_ context.Context, rc *steps.Context) error {
	rc.KeySync.Recheck(rc.Job.UID)
	return nil
}
