package prepare

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// FinalSafetyRows plan a second safety snapshot once the control planes of a live restore have stopped; SafetyRows then take it.
// The first one shows before any downtime that snapshots work, and is verified. Only the second has every acknowledged write.
var FinalSafetyRows = []step.Row{
	statemachine.On("IntendFinalSafety", func(s state.Observed) bool {
		return s.Checkpoint.Pauses() && !s.Safety.Off && !s.Live.FinalSafety && !s.Checkpoint.WriteIntended
	}, intendFinalSafety),
}

// ActionIntendFinalSafety records the names of the second safety snapshot and its Backup.
var ActionIntendFinalSafety = preparation("IntendFinalSafety", Preparing.intendFinalSafety)

func intendFinalSafety(s state.Observed) step.Decision {
	return step.Intend(ActionIntendFinalSafety, backupsv1alpha1.ReasonSnapshotRunning,
		"taking a safety snapshot now that the API servers of %s have stopped", s.Checkpoint.Subject())
}

func (w Preparing) intendFinalSafety(ctx context.Context) error {
	w.NoteStopped()
	renewed := w.Checkpoint.Safety.Renewed + 1
	return w.planSnapshot(ctx, &checkpoint.Safety{Final: true, Renewed: renewed, Snapshot: renewedName(w.Job, renewed)})
}
