package restorejob

import (
	"context"
	"fmt"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

const recheckingMessage = "checking the snapshot against the current objects once more"

// recheckRules repeat the checks of a live restore once the control plane has stopped. They precede the intent to write, after which
// nothing is refused.
var recheckRules = []rule{
	{Name: "Recheck",
		When: func(s state.Observed) bool { return needsRecheck(s) && !s.Live.Rechecking },
		Then: func(state.Observed) decision {
			return do("Recheck", (*reconcileContext).startRecheck, backupsv1alpha1.ReasonPreparing, recheckingMessage)
		}},
	{Name: "AwaitRecheck", When: needsRecheck, Then: func(s state.Observed) decision {
		return decide.Wait(recheckWrite, backupsv1alpha1.ReasonPreparing, recheckingMessage+"%s", retryNote(s))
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
	return state.Outcome{Succeeded: true, Resume: true, Reason: backupsv1alpha1.ReasonSucceeded,
		Message: fmt.Sprintf(format, cp.Objects(), cp.Subject(), cp.RestoredState(), cp.Written.Milliseconds, later)}
}

func (rc *reconcileContext) startRecheck(context.Context) error {
	rc.KeySync.Recheck(rc.Job.UID)
	return nil
}
