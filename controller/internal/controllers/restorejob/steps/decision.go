// Package steps has the steps that both methods of a restore share, and what all steps work with: the reconcile context and the
// decisions. Each step has one file with its rules, conditions and actions. The order of the steps is in package restorejob.
package steps

import (
	"context"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

type (
	// Rule is one state of a restore.
	Rule = statemachine.Rule[state.Observed, *Context, Detail]
	// Decision is what to do next.
	Decision = statemachine.Decision[*Context, Detail]
	// Action makes one change, or reads one part of the state.
	Action = func(context.Context, *Context) error
)

// Detail is what a restore adds to a decision: the outcome that it records, if any, and the properties of its action.
type Detail struct {
	state.Outcome
	// Refresh is set if the action patches the EtcdCluster or the HelmRelease, which are then read again just before.
	Refresh bool
	Retry   RetryPolicy
}

// Recheck is the requeue interval as a fallback for watches.
const Recheck = 30 * time.Second

// Decide builds the decisions that have no action.
var Decide statemachine.Decider[*Context, Detail]

// Do runs an action. It skips the status update, since the next reconcile follows immediately.
func Do(name string, run Action, reason, format string, args ...any) Decision {
	action := statemachine.Action[*Context]{Name: name}
	if run != nil {
		action.Do = func(rc *Context, ctx context.Context) error { return run(ctx, rc) }
	}
	return Decide.Do(action, reason, format, args...).WithoutStatus()
}

// Persist is like Do, for an action that only saves an intent or a fact. Without run, it only changes the status.
func Persist(name string, run Action, reason, format string, args ...any) Decision {
	d := Do(name, run, reason, format, args...)
	d.Verb = statemachine.Persist
	return d
}

// WithStatus makes a decision update the status, for steps that take long or that only the status shows.
func WithStatus(d Decision) Decision {
	d.SkipStatus = false
	return d
}

// Always is the condition of a rule that applies whenever no earlier one does.
func Always(state.Observed) bool { return true }

// replaces reports whether the restore uses the method Replace.
func replaces(s state.Observed) bool { return !s.Checkpoint.Live() }

// RetryPolicy says how long the transient errors of an action are retried.
type RetryPolicy int

const (
	_ RetryPolicy = iota // the default: until the deadline
	// RetryLate is for actions that protect or recreate a deleted cluster. They may first run at or after the deadline, and a single
	// error must not lose the data.
	RetryLate
	// RetryForever is for saving the outcome, a rollback or a new deadline. Their error would prevent saving a failure too.
	RetryForever
)
