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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/sleep"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/record"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/restorereport"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/writeback"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/seen"
)

// Changes of this phase.
var (
	// The record of the restore: intents and facts.
	ActionIntendSleep = step.Action{Name: "IntendSleep", Do: intend(record.StepSleep)}
	ActionIntendWrite = step.Action{Name: "IntendWrite", Do: step.Noted(func(w *world.World) {
		w.Record.Intend(record.StepWrite, w.Now())
		w.NoteStopped()
	})}
	ActionExtend   = step.Action{Name: "ExtendWriting", Do: step.Noted(func(w *world.World) { w.Record.GraceUntil = new(metav1.NewTime(w.Seen.GraceUntil())) })}
	ActionNoteKept = step.Action{Name: "NoteKept", Do: step.Noted(func(w *world.World) {
		w.Record.KeptMilliseconds = max(1, w.Now().Sub(w.Record.AsleepAt.Time).Milliseconds())
	})}
	ActionNoteSleep = step.Action{Name: "NoteSleep", Do: func(w *world.World, ctx context.Context) error { return noteSlept(ctx, w) }}

	// The keys.
	ActionLoadKeys = step.Action{Name: "LoadKeys", Do: func(w *world.World, ctx context.Context) error { return load(ctx, w) }}
	ActionWrite    = step.Action{Name: "Write", Do: func(w *world.World, _ context.Context) error { w.WriteBacks.Begin(w.Job.UID); return nil }}

	// Control planes, and what sets their replicas.
	ActionHoldOwner        = step.Action{Name: "HoldOwner", Do: each(where(seen.Plane.Driven), sleep.Keeper.HoldOwner)}
	ActionPutToSleep       = step.Action{Name: "PutToSleep", Do: each(where(seen.Plane.NeedsScaleDown), sleep.Keeper.PutToSleep)}
	ActionPause            = step.Action{Name: "Pause", Do: each(where(seen.Plane.NeedsPause), sleep.Keeper.Pause)}
	ActionStop             = step.Action{Name: "StopHalfRestored", Do: each(where(needsStep), sleep.Keeper.Stop)}
	ActionMarkHalfRestored = step.Action{Name: "MarkHalfRestored", Do: each(needsMark, sleep.Keeper.MarkHalfRestored)}
	ActionWake             = step.Action{Name: "Wake", Do: each(needsWake, sleep.Keeper.Wake)}
	ActionReleaseOwner     = step.Action{Name: "ReleaseOwner", Do: each(needsRelease, sleep.Keeper.ReleaseOwner)}
)

// each changes all selected control planes. The changes do not depend on each other: the next pass finds those that are still to be made.
func each(is selector, do func(sleep.Keeper, context.Context, *sleep.Plane) error) func(*world.World, context.Context) error {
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
	if w.Seen.Live.ScaledBy == w.Record.ScaledBy {
		return nil
	}
	w.Record.ScaledBy = w.Seen.Live.ScaledBy
	if err := w.Records.Save(ctx, w.Record); err != nil {
		return err
	}
	w.Events.Eventf(w.Job, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonReplicasConflict, "Restore",
		"%s", strings.TrimPrefix(w.Seen.ConflictNote(), "; "))
	return nil
}

// noteSlept also completes the report, which has said in advance how long that would be.
func noteSlept(ctx context.Context, w *world.World) error {
	w.Record.SleptSeconds = max(1, int64(w.Seen.Now.Sub(w.Record.Steps[record.StepSleep].Time).Seconds()))
	err := step.ChangeReport(ctx, w, nil, func(r *restorereport.Report) {
		if r.Scope != nil {
			r.Scope.SleptSeconds, r.Scope.KeptMilliseconds = w.Record.SleptSeconds, w.Record.KeptMilliseconds
		}
	})
	if err != nil {
		return err
	}
	return w.Records.Save(ctx, w.Record)
}

func intend(s record.Step) func(*world.World, context.Context) error {
	return step.Noted(func(w *world.World) { w.Record.Intend(s, w.Now()) })
}

// load fetches and compares in the background, and writes there once the control planes have stopped. If the controller restarts, it
// starts over: keys that were already written no longer differ.
func load(ctx context.Context, w *world.World) error {
	job, order := w.Job.DeepCopy(), w.Order()
	// The first write may extend the deadline, and the work must not end before the job does.
	limit := w.Seen.Deadline().Sub(w.Seen.Now) + state.GraceAfterRecreate
	err := w.Advance(ctx, "WriteBack", limit, func(ctx context.Context) (func(*record.Record), error) {
		written, err := w.WriteBacks.Work(ctx, order, func() { w.Background.Look(job) })
		return func(rec *record.Record) { rec.Written = written }, err
	})
	reason := fault.ReasonOf(err, backupsv1alpha1.ReasonNotRunning)
	switch {
	case errors.Is(err, writeback.ErrNothingWritten):
		delete(w.Record.Steps, record.StepWrite) // the control planes are intact, so they are scaled back up
		return w.Conclude(ctx, state.OutcomeFacts{Resume: true, Reason: reason, Message: err.Error()})
	case reason == backupsv1alpha1.ReasonControllerRestarted && state.WritingBack(w.Seen):
		return w.Conclude(ctx, unfinishedOutcome(w.Seen, err.Error()))
	}
	return err
}
