package live

import (
	"context"
	"errors"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// Changes of this phase.
var (
	// The record of the restore: intents and facts.
	ActionIntendSleep = step.Action{Name: "IntendSleep", Do: intend(checkpoint.StepSleep)}
	ActionIntendWrite = step.Action{Name: "IntendWrite", Do: step.Noted(func(w *world.World) {
		w.Checkpoint.Intend(checkpoint.StepWrite, w.Now())
		w.NoteStopped()
	})}
	ActionExtend   = step.Action{Name: "ExtendWriting", Do: step.Noted(func(w *world.World) { w.Checkpoint.GraceUntil = new(metav1.NewTime(w.Seen.GraceUntil())) })}
	ActionNoteKept = step.Action{Name: "NoteKept", Do: step.Noted(func(w *world.World) {
		w.Checkpoint.KeptMilliseconds = max(1, w.Now().Sub(w.Checkpoint.AsleepAt.Time).Milliseconds())
	})}
	ActionNoteSleep = step.Action{Name: "NoteSleep", Do: func(w *world.World, ctx context.Context) error { return noteSlept(ctx, w) }}

	// The keys.
	ActionLoadKeys = step.Action{Name: "LoadKeys", Do: func(w *world.World, ctx context.Context) error { return load(ctx, w) }}
	ActionWrite    = step.Action{Name: "Write", Do: func(w *world.World, _ context.Context) error { w.WriteBacks.Begin(w.Job.UID); return nil }}

	// Control planes, and what sets their replicas.
	ActionHoldOwner        = step.Action{Name: "HoldOwner", Do: each(where(observed.ControlPlane.Driven), kamaji.Keeper.HoldOwner)}
	ActionPutToSleep       = step.Action{Name: "PutToSleep", Do: each(where(observed.ControlPlane.NeedsScaleDown), kamaji.Keeper.PutToSleep)}
	ActionPause            = step.Action{Name: "Pause", Do: each(where(observed.ControlPlane.NeedsPause), kamaji.Keeper.Pause)}
	ActionStop             = step.Action{Name: "StopHalfRestored", Do: each(where(needsStep), kamaji.Keeper.Stop)}
	ActionMarkHalfRestored = step.Action{Name: "MarkHalfRestored", Do: each(needsMark, kamaji.Keeper.MarkHalfRestored)}
	ActionWake             = step.Action{Name: "Wake", Do: each(needsWake, kamaji.Keeper.Wake)}
	ActionReleaseOwner     = step.Action{Name: "ReleaseOwner", Do: each(needsRelease, kamaji.Keeper.ReleaseOwner)}
)

// each changes all selected control planes. The changes do not depend on each other: the next pass finds those that are still to be made.
func each(is selector, do func(kamaji.Keeper, context.Context, *kamaji.Plane) error) func(*world.World, context.Context) error {
	return func(w *world.World, ctx context.Context) error {
		if err := recordConflict(ctx, w); err != nil {
			return err
		}
		var all error
		for _, p := range w.Sleepers {
			if is(w.Seen, p.Seen) {
				all = errors.Join(all, do(w.Keeper(), ctx, p))
			}
		}
		return all
	}
}

// recordConflict saves the field manager that has set replicas back, before our next change erases the evidence.
func recordConflict(ctx context.Context, w *world.World) error {
	if w.Seen.Live.ScaledBy == w.Checkpoint.ScaledBy {
		return nil
	}
	w.Checkpoint.ScaledBy = w.Seen.Live.ScaledBy
	if err := w.Records.Save(ctx, w.Checkpoint); err != nil {
		return err
	}
	w.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonReplicasConflict, "Restore",
		"%s", strings.TrimPrefix(w.Seen.ConflictNote(), "; "))
	return nil
}

// noteSlept also completes the report, which has said in advance how long that would be.
func noteSlept(ctx context.Context, w *world.World) error {
	w.Checkpoint.SleptSeconds = max(1, int64(w.Seen.Now.Sub(w.Checkpoint.Steps[checkpoint.StepSleep].Time).Seconds()))
	err := step.ChangeReport(ctx, w, nil, func(r *report.Report) {
		if r.Scope != nil {
			r.Scope.SleptSeconds, r.Scope.KeptMilliseconds = w.Checkpoint.SleptSeconds, w.Checkpoint.KeptMilliseconds
		}
	})
	if err != nil {
		return err
	}
	return w.Records.Save(ctx, w.Checkpoint)
}

func intend(s checkpoint.Step) func(*world.World, context.Context) error {
	return step.Noted(func(w *world.World) { w.Checkpoint.Intend(s, w.Now()) })
}

// load fetches and compares in the background, and writes there once the control planes have stopped. If the controller restarts, it
// starts over: keys that were already written no longer differ.
func load(ctx context.Context, w *world.World) error {
	job, order := w.Job.DeepCopy(), w.Order()
	// The first write may extend the deadline, and the work must not end before the job does.
	limit := w.Seen.Deadline().Sub(w.Seen.Now) + state.GraceAfterRecreate
	err := w.Advance(ctx, "WriteBack", limit, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		written, err := w.WriteBacks.Work(ctx, order, func() { w.Background.Enqueue(job) })
		return func(rec *checkpoint.Checkpoint) { rec.Written = written }, err
	})
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonNotRunning)
	switch {
	case errors.Is(err, keysync.ErrNothingWritten):
		delete(w.Checkpoint.Steps, checkpoint.StepWrite) // the control planes are intact, so they are scaled back up
		return w.Conclude(ctx, state.OutcomeFacts{Resume: true, Reason: reason, Message: err.Error()})
	case reason == backupsv1alpha1.ReasonControllerRestarted && state.WritingBack(w.Seen):
		return w.Conclude(ctx, unfinishedOutcome(w.Seen, err.Error()))
	}
	return err
}
