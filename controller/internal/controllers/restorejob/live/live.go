// Package live writes the keys of control planes back into the running etcd, while these sleep. Nothing is deleted but keys below the prefix that was asked for.
package live

import (
	"cmp"
	"fmt"
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Applies tells that the restore writes into the running etcd. Its phase comes behind what all restores go through first: proof, report, safety snapshot.
func Applies(s state.Observed) bool {
	return s.Checkpoint != nil && s.Checkpoint.Live() && !state.Decided(s) && !s.Checkpoint.DeleteIntended
}

// StopRows lead from a verified snapshot to stopped control planes. They are scaled down only once everything that takes long is done.
var StopRows = []step.Row{
	statemachine.On("Written", func(s state.Observed) bool { return s.Checkpoint.Written != nil }, written),
	statemachine.On("ExtendWriting", func(s state.Observed) bool { return state.WritingBack(s) && s.Overdue() }, extend),
	statemachine.On("Unfinished", func(s state.Observed) bool { return state.WritingBack(s) && (s.Expired() || !s.Latched()) }, unfinished),
	statemachine.On("AwaitKeys", func(s state.Observed) bool { return !s.Live.Loaded && s.Working }, awaitKeys),
	statemachine.On("LoadKeys", func(s state.Observed) bool { return !s.Live.Loaded }, loadKeys),
	statemachine.On("IntendSleep", func(s state.Observed) bool { return !s.Checkpoint.SleepIntended && s.Checkpoint.Pauses() }, intendSleep),
	statemachine.On("HoldOwner", state.AnyPlane(observed.ControlPlane.Driven), holdOwner),
	statemachine.On("PutToSleep", state.AnyPlane(observed.ControlPlane.NeedsScaleDown), putToSleep),
	statemachine.On("Pause", state.AnyPlane(observed.ControlPlane.NeedsPause), pause),
	statemachine.On("AwaitSleep", func(s state.Observed) bool { return !s.Asleep() }, awaitSleep),
}

// WriteRows lead from there to the last write.
var WriteRows = []step.Row{
	statemachine.On("IntendWrite", func(s state.Observed) bool { return !s.Checkpoint.WriteIntended }, intendWrite),
	statemachine.On("Write", func(s state.Observed) bool { return !s.Live.Writing }, write),
	statemachine.On("AwaitWrite", step.Always, awaitWrite),
}

const (
	// recheckKeys is a net: the end of the work in the background wakes its job.
	recheckKeys = 5 * time.Second
	// recheckWrite is the time between two checks that no API server has started during the write.
	recheckWrite = time.Second
)

func written(s state.Observed) step.Decision {
	w, later := s.Checkpoint.Written, ""
	if w.ChangedSince > 0 {
		later = fmt.Sprintf("; running controllers have changed %s again since", text.Count(w.ChangedSince, "object"))
	}
	return step.Conclude(state.OutcomeFacts{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded, Message: fmt.Sprintf(
		"%s is as in the Backup, except for existing Nodes: what differed below %s was written back in %dms, and no other key was touched%s",
		s.Checkpoint.Subject(), s.Checkpoint.Prefix, w.Milliseconds, later)})
}

func extend(s state.Observed) step.Decision {
	return step.Intend(ActionExtend, backupsv1alpha1.ReasonProgressing, "the deadline passed while no controller was there: the restore has time until %s", s.GraceUntil().UTC().Format(time.RFC3339))
}

// unfinished ends a restore that had begun to write and cannot go on.
func unfinished(s state.Observed) step.Decision {
	why := fmt.Sprintf("not all keys were written within %s", s.Timeout())
	switch {
	case !s.Latched():
		why = "the EtcdCluster was deleted while it was written to"
	case s.Live.Trouble != "" || s.Job.Trouble != "":
		why += fmt.Sprintf(" (last state: %s)", cmp.Or(s.Live.Trouble, s.Job.Trouble))
	}
	return step.Conclude(unfinishedOutcome(s, why))
}

func unfinishedOutcome(s state.Observed, why string) state.OutcomeFacts {
	stopped, starts, undo := "", "", ""
	if s.Checkpoint.Pauses() {
		stopped, starts = " and stays scaled to zero, because its controllers could delete disks", " and scales it back up"
	}
	if s.Safety.Proven {
		undo = fmt.Sprintf("; with Backup %q it restores the previous state", s.Safety.Backup)
	}
	return state.OutcomeFacts{Resume: true, Reason: backupsv1alpha1.ReasonWriteUnfinished, Message: fmt.Sprintf(
		"%s: %s may be half restored%s. Create another RestoreJob with the same options: it writes what is missing%s%s",
		why, s.Checkpoint.Subject(), stopped, starts, undo)}
}

// retryNote names the failure that the work in the background retries.
func retryNote(s state.Observed) string {
	if s.Live.Trouble == "" {
		return ""
	}
	return "; retrying after: " + s.Live.Trouble
}

func awaitKeys(s state.Observed) step.Decision {
	return step.Wait(recheckKeys, backupsv1alpha1.ReasonPreparing, "comparing the snapshot with the running etcd%s", retryNote(s))
}

func loadKeys(state.Observed) step.Decision {
	return step.Do(ActionLoadKeys, backupsv1alpha1.ReasonPreparing, "comparing the snapshot with the running etcd")
}

func intendWrite(s state.Observed) step.Decision {
	return step.Intend(ActionIntendWrite, backupsv1alpha1.ReasonWriting, "writing what differs below %s", s.Checkpoint.Prefix)
}

func write(s state.Observed) step.Decision {
	return step.Do(ActionWrite, backupsv1alpha1.ReasonWriting, "writing what differs below %s", s.Checkpoint.Prefix)
}

func awaitWrite(s state.Observed) step.Decision {
	return step.Wait(recheckWrite, backupsv1alpha1.ReasonWriting, "writing what differs below %s%s%s",
		s.Checkpoint.Prefix, retryNote(s), s.ConflictNote())
}
