package statemachine

import (
	"fmt"
	"time"
)

// Decider builds the decisions of one operation without repeating the type parameters. Declare one per controller:
//
//	var decide statemachine.Decider[*reconcileContext, effects]
type Decider[P, X any] struct{}

// Idle does nothing and leaves the status as it is.
func (Decider[P, X]) Idle() Decision[P, X] { return Decision[P, X]{Verb: Idle} }

// Do runs an action and reconciles again immediately.
func (Decider[P, X]) Do(action Action[P], reason, format string, args ...any) Decision[P, X] {
	return Decision[P, X]{
		Verb:         Do,
		Action:       action,
		RequeueAfter: Immediately,
		Reason:       reason,
		Message:      fmt.Sprintf(format, args...),
	}
}

// Wait reports what the operation is waiting for. With requeueAfter 0, only a watch or the deadline triggers the next
// reconcile.
func (Decider[P, X]) Wait(requeueAfter time.Duration, reason, format string, args ...any) Decision[P, X] {
	return Decision[P, X]{Verb: Wait, RequeueAfter: requeueAfter, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Succeed ends the operation successfully.
func (Decider[P, X]) Succeed(reason, format string, args ...any) Decision[P, X] {
	return Decision[P, X]{Verb: Succeed, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Fail ends the operation with a failure.
func (Decider[P, X]) Fail(reason, format string, args ...any) Decision[P, X] {
	return Decision[P, X]{Verb: Fail, Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// With returns the decision with the operation's own detail.
func (d Decision[P, X]) With(detail X) Decision[P, X] {
	d.Detail = detail
	return d
}

// WithAction returns the decision with an action.
func (d Decision[P, X]) WithAction(action Action[P]) Decision[P, X] {
	d.Action = action
	return d
}

// Requeue returns the decision with another RequeueAfter.
func (d Decision[P, X]) Requeue(after time.Duration) Decision[P, X] {
	d.RequeueAfter = after
	return d
}

// WithoutStatus returns the decision with SkipStatus set.
func (d Decision[P, X]) WithoutStatus() Decision[P, X] {
	d.SkipStatus = true
	return d
}

// Starting returns the decision with Starts set.
func (d Decision[P, X]) Starting() Decision[P, X] {
	d.Starts = true
	return d
}
