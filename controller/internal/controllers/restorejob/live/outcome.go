package live

import (
	"cmp"
	"fmt"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// writtenOutcome describes a restore that has written all its keys.
func writtenOutcome(cp *checkpoint.Checkpoint) state.Outcome {
	if cp.ReadBack != nil && !cp.ReadBack.Confirmed() {
		return unconfirmedOutcome(cp)
	}

	note := ""
	if cp.Partial() && cp.ScalesDown() {
		note = ", apart from leader Leases"
	}
	if changed := cp.Written.ChangedSince; changed > 0 {
		note += fmt.Sprintf("; running controllers have changed %s again since", text.Count(changed, "object"))
	}
	if cp.Partial() {
		return partWrittenOutcome(cp, note)
	}

	subject, exception := cp.Subject(), ""
	if cp.ControlPlane != "" && cp.Findings.HasWarning(checkpoint.CodePartOnly) {
		subject = "the part of " + subject + " that this etcd holds"
	}
	if cp.ReturnsApplication() {
		exception = ", without its old Nodes"
	} else if cp.ControlPlane != "" || cp.AllControlPlanes() {
		exception = ", except for existing Nodes"
	}
	return succeededOutcome(fmt.Sprintf("%s is as %s%s: what differed was written back in %dms%s",
		subject, restoredState(cp), exception, cp.Written.Milliseconds, note))
}

// partWrittenOutcome describes a finished partial restore. The note is appended to the message.
func partWrittenOutcome(cp *checkpoint.Checkpoint, note string) state.Outcome {
	if slices.ContainsFunc(cp.OnlyResources, isNeverUpdated) {
		note += ". Existing Nodes and CSINodes were kept as they are: a live restore only recreates deleted ones"
	}

	// Each format takes the selected objects, the control plane, the restored state, the milliseconds and the note.
	var format string
	switch {
	case cp.Undeletes() && cp.LeavesRemainder() && cp.Undelete.Type == kube.Namespaces:
		format = "%s of %s is only partly back as %s. It was written in %dms, and no existing object was changed%s"
	case cp.Undeletes() && cp.LeavesRemainder():
		format = "%s of %s was recreated as %s, but other objects of the same deletion are still missing. " +
			"It was written in %dms, and no existing object was changed%s"
	case cp.Undeletes():
		format = "%s of %s is back as %s. It was written in %dms, and no existing object was changed%s"
	case cp.LeavesRemainder():
		format = "%s of %s are only partly back as %s, because some objects were left out. " +
			"The others were written in %dms, and no other key was changed%s"
	case cp.AddOnly:
		format = "%s of %s: what was missing is back as %s. It was written in %dms, and no existing key was changed%s"
	default:
		format = "%s of %s are as %s: what differed was written back in %dms, and no other key was changed%s"
	}
	message := fmt.Sprintf(format, cp.Objects(), cp.Subject(), restoredState(cp), cp.Written.Milliseconds, note)
	return succeededOutcome(message)
}

// isNeverUpdated reports whether a live restore creates missing objects of a type, but never updates existing objects.
// resource may use any spelling that kubectl accepts.
func isNeverUpdated(resource string) bool {
	return resources.TreatmentOf(resources.BuiltIn(resource)) == resources.CreatedOnly
}

// unconfirmedOutcome describes a finished write after which some objects were deleted again, or could not be read.
func unconfirmedOutcome(cp *checkpoint.Checkpoint) state.Outcome {
	subject := cp.Subject()
	if cp.Partial() {
		subject = cp.Objects() + " of " + subject
	}
	return succeededOutcome(fmt.Sprintf("%s: the state %s was written in %dms, but %s",
		subject, restoredState(cp), cp.Written.Milliseconds, describeReadBack(cp.ReadBack)))
}

func succeededOutcome(message string) state.Outcome {
	return state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded, Message: message}
}

// whyUnfinished says why the write cannot finish.
func whyUnfinished(s state.Observed) string {
	if clusterIsGone(s) {
		return "the EtcdCluster was deleted while it was written to"
	}
	if conflict := s.Marks.Conflict(); conflict != "" {
		return conflict
	}
	why := fmt.Sprintf("not all keys were written within %s", s.Timeout())
	if lastState := cmp.Or(s.Live.LastError, s.Job.LastMessage); lastState != "" {
		why += fmt.Sprintf(" (last state: %s)", lastState)
	}
	return why
}

// unfinishedOutcome describes a restore that ends between its first and its last write, and says how to continue.
func unfinishedOutcome(s state.Observed, why string) state.Outcome {
	cp := s.Checkpoint
	if cp.Undeletes() {
		return state.Outcome{
			Resume:  true,
			Reason:  backupsv1alpha1.ReasonUndeleteUnfinished,
			Message: why + ": only some objects may be back, and their Namespace may be missing. Repeat the undelete",
		}
	}

	var staysStopped, scalesUp string
	if cp.ScalesDown() {
		staysStopped = " and stays scaled to zero, because its controllers could delete disks"
		scalesUp = " and scales it back up"
	}
	options := "the same options"
	if cp.RecoveryTime == checkpoint.RecoveryLatest {
		// The change log now ends with this restore's own writes, so "latest" no longer means the same state.
		options += fmt.Sprintf(", but recoveryRevision %d in place of recoveryTime", cp.BootstrapRevision())
	}

	message := fmt.Sprintf("%s: %s may be half restored%s. "+
		"Create another RestoreJob with %s: it writes what is missing%s%s",
		why, cp.Subject(), staysStopped, options, scalesUp, rollbackAdvice(s))
	return state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonWriteUnfinished, Message: message}
}

// rollbackAdvice says how to return to the state before the restore. It is empty without a verified safety snapshot.
func rollbackAdvice(s state.Observed) string {
	switch {
	case !s.Safety.Verified:
		return ""
	case s.Checkpoint.Partial():
		return fmt.Sprintf(". To go back, restore the whole control plane from Backup %q", s.Safety.Backup)
	case s.Checkpoint.FromPrefix != "":
		return fmt.Sprintf(". To go back, restore Backup %q without spec.options.fromPrefix", s.Safety.Backup)
	}
	return fmt.Sprintf("; with Backup %q it restores the previous state", s.Safety.Backup)
}

// restoredState names the restored state for a message, as in "the object is back as in the Backup".
func restoredState(cp *checkpoint.Checkpoint) string {
	if cp.HasRecoveryTarget() {
		return "at the recovery target"
	}
	return "in the Backup"
}
