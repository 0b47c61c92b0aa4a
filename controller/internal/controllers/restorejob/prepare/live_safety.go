package prepare

import (
	"context"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/record"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"
)

// FinalSafetyRows plan a second safety snapshot once the control planes of a live restore have stopped; SafetyRows then take it.
// The first one shows before any downtime that snapshots work, and is verified. Only the second has every acknowledged write.
var FinalSafetyRows = []step.Row{
	engine.On("IntendFinalSafety", func(s state.Seen) bool {
		return s.Record.Pauses() && !s.Safety.Off && !s.Live.FinalSafety && !s.Record.WriteIntended
	}, intendFinalSafety),
}

// ActionIntendFinalSafety records the names of the second safety snapshot and its Backup.
var ActionIntendFinalSafety = preparation("IntendFinalSafety", Preparing.intendFinalSafety)

func intendFinalSafety(s state.Seen) step.Decision {
	return step.Intend(ActionIntendFinalSafety, backupsv1alpha1.ReasonSnapshotRunning,
		"taking a safety snapshot now that the API servers of %s have stopped", s.Record.Subject())
}

func (w Preparing) intendFinalSafety(ctx context.Context) error {
	w.NoteStopped()
	renewed := w.Record.Safety.Renewed + 1
	return w.planSnapshot(ctx, &record.Safety{Final: true, Renewed: renewed, Snapshot: renewedName(w.Job, renewed)})
}
