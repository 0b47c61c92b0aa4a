// Package step has what the rows of all phases share.
package step

import (
	"context"
	"fmt"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/world"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

type (
	// Decision is what to do next. Its detail belongs to Conclude: how the restore ends.
	Decision = statemachine.Decision[*world.World, state.OutcomeFacts]
	// Row is one state of a restore.
	Row = statemachine.Rule[state.Observed, *world.World, state.OutcomeFacts]
	// Action is one change that a restore makes.
	Action = statemachine.Action[*world.World]
)

// Times between two looks where a watch is only expected, and where no watch can tell.
const (
	Recheck     = 30 * time.Second
	RecheckEtcd = 500 * time.Millisecond
	// RecheckUnready is for members that are not ready and may say why.
	RecheckUnready = 2 * time.Second
)

// Do makes a change, and goes on at once.
func Do(a Action, reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Do, Action: a, SkipStatus: true, RequeueAfter: statemachine.Immediately, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Intend records something, and goes on at once.
func Intend(a Action, reason, format string, args ...any) Decision {
	d := Do(a, reason, format, args...)
	d.Verb = statemachine.Persist
	return d
}

// Shown puts a step into the status that takes a while, or that only the status shows.
func Shown(d Decision) Decision {
	d.SkipStatus = false
	return d
}

// Wait looks again after a while; watches may wake the restore before.
func Wait(d time.Duration, reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Wait, RequeueAfter: d, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Fail ends a restore that has nothing to undo.
func Fail(reason, format string, args ...any) Decision {
	return Decision{Verb: statemachine.Fail, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Conclude records how the restore ends; undoing and reporting follow from the record.
func Conclude(o state.OutcomeFacts) Decision {
	d := Intend(Action{Name: ActionConclude.Name, Do: func(w *world.World, ctx context.Context) error { return w.Conclude(ctx, o) }}, o.Reason, "%s", o.Message)
	d.Detail = o
	return d
}

// Undone ends a restore that has not deleted anything: the release goes back to work.
func Undone(reason, format string, args ...any) Decision {
	return Conclude(state.OutcomeFacts{Reason: reason, Message: fmt.Sprintf(format, args...), Resume: true})
}

// Noted changes the record and saves it.
func Noted(change func(*world.World)) func(*world.World, context.Context) error {
	return func(w *world.World, ctx context.Context) error {
		change(w)
		return w.Records.Save(ctx, w.Checkpoint)
	}
}

// Always applies.
func Always(state.Observed) bool { return true }
