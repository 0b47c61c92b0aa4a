package restorejob

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// recheckKeys is a fallback: the end of the background work requeues its job.
	recheckKeys = 5 * time.Second
	// recheckWrite is the interval of the check that no API server has started during the write.
	recheckWrite = time.Second
)

// loadRules end a live restore, or compare its snapshot with the running etcd before the control planes are scaled down.
var loadRules = []rule{
	{Name: "Written",
		When: func(s state.Observed) bool { return s.Checkpoint.Written != nil },
		Then: func(s state.Observed) decision {
			written, later := s.Checkpoint.Written, ""
			if written.ChangedSince > 0 {
				later = fmt.Sprintf("; running controllers have changed %s again since", text.Count(written.ChangedSince, "object"))
			}
			if s.Checkpoint.Partial() {
				return recordOutcome(partWrittenOutcome(s.Checkpoint, later))
			}
			return recordOutcome(state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded, Message: fmt.Sprintf(
				"%s is as %s, except for existing Nodes: what differed below %s was written back in %dms, "+
					"and no other key was changed%s",
				s.Checkpoint.Subject(), s.Checkpoint.RestoredState(), s.Checkpoint.Prefix, written.Milliseconds, later)})
		}},
	{Name: "ExtendWriting",
		When: func(s state.Observed) bool { return state.Writing(s) && s.NeedsGrace() },
		Then: decideExtendDeadline},
	{Name: "Unfinished",
		When: func(s state.Observed) bool { return state.Writing(s) && (s.Expired() || !s.Bootstrapped()) },
		Then: func(s state.Observed) decision {
			why := fmt.Sprintf("not all keys were written within %s", s.Timeout())
			switch {
			case !s.Bootstrapped():
				why = "the EtcdCluster was deleted while it was written to"
			case s.Live.LastError != "" || s.Job.LastMessage != "":
				why += fmt.Sprintf(" (last state: %s)", cmp.Or(s.Live.LastError, s.Job.LastMessage))
			}
			return recordOutcome(unfinishedOutcome(s, why))
		}},
	{Name: "AwaitKeys",
		When: func(s state.Observed) bool { return !s.Live.Loaded && s.Working },
		Then: func(s state.Observed) decision {
			return decide.Wait(recheckKeys, backupsv1alpha1.ReasonPreparing, "comparing the snapshot with the running etcd%s", retryNote(s))
		}},
	{Name: "LoadKeys",
		When: func(s state.Observed) bool { return !s.Live.Loaded },
		Then: func(state.Observed) decision {
			return do("LoadKeys", (*reconcileContext).syncKeys, backupsv1alpha1.ReasonPreparing,
				"comparing the snapshot with the running etcd")
		}},
}

// writeRules write the keys that differ. Only keys below the requested prefix are changed or deleted.
var writeRules = []rule{
	{Name: "BeginWrite",
		When: func(s state.Observed) bool { return !s.Checkpoint.WriteIntended },
		Then: func(s state.Observed) decision {
			return persist("BeginWrite", (*reconcileContext).beginWrite, backupsv1alpha1.ReasonWriting, "writing what differs below %s",
				s.Checkpoint.Prefix)
		}},
	{Name: "Write",
		When: func(s state.Observed) bool { return !s.Live.Writing },
		Then: func(s state.Observed) decision {
			return do("Write", (*reconcileContext).startWriting, backupsv1alpha1.ReasonWriting, "writing what differs below %s",
				s.Checkpoint.Prefix)
		}},
	{Name: "AwaitWrite", When: always, Then: func(s state.Observed) decision {
		return decide.Wait(recheckWrite, backupsv1alpha1.ReasonWriting, "writing what differs below %s%s%s",
			s.Checkpoint.Prefix, retryNote(s), conflictNote(s))
	}},
}

// syncKeys downloads and compares in the background, and writes there once the control planes have stopped. If the controller restarts, it
// starts over: keys that were already written no longer differ.
func (rc *reconcileContext) syncKeys(ctx context.Context) error {
	job, req := rc.Job.DeepCopy(), rc.syncRequest()
	// The first write may extend the deadline, and the work must not end before the job does.
	limit := rc.State.Deadline().Sub(rc.State.Now) + state.GraceAfterRecreate
	ctx = actionlog.WithCause(ctx, rc.cause("writing the keys that differ"))
	err := rc.runInBackground(ctx, stepSyncKeys, limit, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		written, err := rc.KeySync.Run(ctx, req, func() { rc.Background.Enqueue(job) })
		return func(cp *checkpoint.Checkpoint) { recordWritten(cp, written) }, err
	})
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonNotRunning)
	switch {
	case errors.Is(err, keysync.ErrNothingWritten):
		delete(rc.Checkpoint.Steps, checkpoint.StepWrite) // the control planes are intact, so they are scaled back up
		return rc.saveOutcome(ctx, state.Outcome{Resume: true, Reason: reason, Message: err.Error()})
	case reason == backupsv1alpha1.ReasonControllerRestarted && state.Writing(rc.State):
		return rc.saveOutcome(ctx, unfinishedOutcome(rc.State, err.Error()))
	}
	return err
}

// syncRequest describes what this restore writes into the running etcd.
func (rc *reconcileContext) syncRequest() keysync.Request {
	o := keysync.Request{
		JobUID: rc.Job.UID, Members: rc.members(), Cluster: rc.Cluster.DeepCopy(), Source: rc.Checkpoint.Source, Prefix: rc.Checkpoint.Prefix,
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
	stopped, starts, undo := "", "", ""
	if s.Checkpoint.ScalesDown() {
		stopped, starts = " and stays scaled to zero, because its controllers could delete disks", " and scales it back up"
	}
	if s.Safety.Verified {
		undo = fmt.Sprintf("; with Backup %q it restores the previous state", s.Safety.Backup)
		if s.Checkpoint.Partial() {
			undo = fmt.Sprintf(". To go back, restore the whole control plane from Backup %q", s.Safety.Backup)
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

// checkLive returns why the verified snapshot cannot be written into the running etcd.
func checkLive(cp *checkpoint.Checkpoint) *observed.Problem {
	if f := cp.Findings; f != nil && f.Scope != nil && f.Scope.Reason != "" {
		return &observed.Problem{Reason: f.Scope.Reason, Message: f.Scope.Message}
	}
	return nil
}

// verifySnapshotLive also compares the values below the prefix.
func (rc *reconcileContext) verifySnapshotLive(ctx context.Context) error {
	req, version, reviewer := rc.syncRequest(), rc.Checkpoint.EtcdVersion, rc.newReviewer()
	req.Skip = reviewer.skip
	return rc.runUntilDeadline(ctx, stepVerify, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		e, err := rc.KeySync.Preview(ctx, req)
		if err != nil {
			return nil, err
		}
		e.Verified.Minor = cmp.Or(e.Verified.Minor, database.MinorOf(version))
		found := report.NewFindings(e.Facts, report.Live{Member: e.Member, Revision: e.Revision})
		found.Scope = &e.Scope
		err = reviewer.review(ctx, e.Facts, found)
		found.Warnings = append(found.Warnings, e.Warnings...)
		return func(cp *checkpoint.Checkpoint) { cp.Verified, cp.Findings = &e.Verified, found }, err
	})
}

func (rc *reconcileContext) beginWrite(ctx context.Context) error {
	rc.Checkpoint.SetIntent(checkpoint.StepWrite, rc.Now())
	rc.setStoppedAt()
	return rc.saveCheckpoint(ctx)
}

func (rc *reconcileContext) startWriting(context.Context) error {
	rc.KeySync.StartWriting(rc.Job.UID)
	return nil
}
