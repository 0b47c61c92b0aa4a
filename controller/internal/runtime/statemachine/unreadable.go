package statemachine

import (
	"context"
	"errors"
	"fmt"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Unreadable describes an operation whose state cannot be read.
type Unreadable struct {
	Err error
	// Expired reports that the deadline has passed, and that the previous reconcile failed too.
	// A single error never expires an operation: a controller that comes back late may find that it completed in time.
	Expired  bool
	Deleting bool
	// Ended reports that the status has a final phase.
	Ended bool
}

// unreadable handles a reconcile whose Observe failed. Deadline and deletion still apply; otherwise the error is
// reported and retried.
func (o *Operation[O, S, P, X]) unreadable(ctx context.Context, object O, s S, p P, err error) (ctrl.Result, error) {
	if d, ok := o.abandon(object, s, p, err); ok {
		d.ObserveFailed = true
		return o.finish(ctx, object, s, p, d, o.runAction(ctx, p, d))
	}

	d, report := o.decideOnObserveError(s, err)
	if !report {
		return ctrl.Result{}, err
	}
	d.ObserveFailed = true
	result, saveErr := o.finish(ctx, object, s, p, d, nil)
	if d.Verb == Fail {
		return result, saveErr
	}
	return ctrl.Result{}, errors.Join(err, saveErr)
}

// abandon calls the Abandon hook if the operation has expired, is being deleted or has ended. It reports whether the
// hook has made a decision.
func (o *Operation[O, S, P, X]) abandon(object O, s S, p P, err error) (Decision[P, X], bool) {
	if o.Abandon == nil {
		return Decision[P, X]{}, false
	}
	st := o.Status(object)
	u := Unreadable{Err: err, Deleting: !object.GetDeletionTimestamp().IsZero(), Ended: st.final()}
	// The reason Retrying shows that the previous reconcile has failed too.
	if o.ObserveDeadline != nil && status.ReadyReason(*st.Conditions) == reasonRetrying {
		deadline := o.ObserveDeadline(object, s)
		u.Expired = !deadline.IsZero() && !o.Now().Before(deadline)
	}
	if u.Expired || u.Deleting || u.Ended {
		return o.Abandon(s, p, u)
	}
	return Decision[P, X]{}, false
}

// decideOnObserveError returns the decision that reports the error, and whether to save it in the status. Without the
// hook OnObserveError, the decision is saved only if the operation can be abandoned. Such an operation expires only
// once its status shows an earlier failure.
func (o *Operation[O, S, P, X]) decideOnObserveError(s S, err error) (Decision[P, X], bool) {
	if o.OnObserveError != nil {
		return o.OnObserveError(s, err)
	}
	err = fmt.Errorf("cannot read the current state: %w", err)
	canBeAbandoned := o.Abandon != nil
	return Decision[P, X]{Verb: Wait, Reason: reasonRetrying, Message: err.Error(), Err: err}, canBeAbandoned
}
