package statemachine

import (
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Operation is a reconcile.Reconciler that runs a Table on the objects of one kind.
type Operation[O client.Object, S, P, X any] struct {
	// Client writes, and reads from a cache.
	Client client.Client
	// New returns an empty object.
	New func() O
	// Status returns pointers to the standard fields in the object's status.
	Status func(O) Status
	Table  Table[S, P, X]
	// Observe returns the observed state for the rules and the reconcile context for the actions. With an error, it
	// still returns what it has read so far, because the hooks receive it.
	Observe func(context.Context, O) (S, P, error)
	Now     func() time.Time

	Hooks[O, S, P, X]

	// written detects a stale cache. It is the only state that is kept between reconciles. An Operation with an
	// uncached reader does not use it.
	written status.WriteTracker
}

// Hooks customize an Operation. All of them are optional.
type Hooks[O client.Object, S, P, X any] struct {
	// Uncached, if set, reads the object again before Observe. Also, a status patch is then retried after
	// a conflict, provided that the other write has left the status unchanged.
	Uncached *deps.Uncached
	// Skip reports whether the cached object needs no reconcile. It saves all API calls for objects that have finished.
	Skip func(O) bool
	// OnDeleted is called when the object no longer exists.
	OnDeleted func(context.Context, types.NamespacedName)
	// OnObserveError returns the decision to report when Observe fails. If it returns false, the status is left
	// unchanged. The reconcile is retried with backoff, unless the decision is Fail.
	OnObserveError func(S, error) (Decision[P, X], bool)
	// ObserveDeadline returns when an operation expires if its state cannot be read; zero means no deadline yet. S may
	// be incomplete.
	ObserveDeadline func(O, S) time.Time
	// Abandon ends or releases an operation whose state cannot be read, once it has expired, is being deleted or has
	// ended. S and P may be incomplete. If acting without the full state is unsafe, it returns false, and the reconcile
	// is retried.
	Abandon func(S, P, Unreadable) (Decision[P, X], bool)
	// BeforeAction is a last check before each action. If it returns an error, the action does not run and fails with
	// that error.
	BeforeAction func(context.Context, P, Decision[P, X]) error
	// Cause returns why a decision's action runs, for the log of disruptive actions. The default is the decision's
	// message.
	Cause func(P, Decision[P, X]) string
	// OnActionError can replace the decision after its action has failed; the replacement's action then runs too. If it
	// returns false, the error is handled according to its fault.Class.
	OnActionError func(S, P, Decision[P, X], error) (Decision[P, X], bool)
	// RetryForever retries a failed action whatever its fault.Class, so that only OnActionError can end the operation.
	RetryForever bool
	// Message returns the status message, in place of the decision's message or error.
	Message func(S, P, Decision[P, X]) string
	// Ended reports whether the operation has ended and its status is frozen. The default is whether the phase is
	// final.
	Ended func(S) bool
	// UpdateStatus sets the controller's own status fields and conditions. The phase, message and standard conditions
	// are set after it.
	UpdateStatus func(O, S, P, Decision[P, X], status.Conditions)
	// Deadline returns a time at which the object is reconciled even without an event; zero means none.
	Deadline func(S) time.Time
	// AfterStatusPatch is called once the status reflects the decision, to emit events and metrics. changed is false if
	// the status was already up to date.
	AfterStatusPatch func(before, after O, p P, d Decision[P, X], changed bool)
}

// BackoffError is the error of an action that must not be retried before Until.
type BackoffError struct {
	error
	Until time.Time
}

// Unwrap returns the cause.
func (e *BackoffError) Unwrap() error { return e.error }

// NewBackoffError wraps err with the time of the next attempt.
func NewBackoffError(err error, until time.Time) *BackoffError {
	return &BackoffError{error: err, Until: until}
}

// AfterConflict is the delay before a reconcile that worked on a stale object is repeated. The watch event usually
// arrives sooner.
const AfterConflict = 200 * time.Millisecond

// Reconcile implements reconcile.Reconciler.
func (o *Operation[O, S, P, X]) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	object := o.New()
	if err := o.Client.Get(ctx, req.NamespacedName, object); err != nil {
		if apierrors.IsNotFound(err) {
			if o.OnDeleted != nil {
				o.OnDeleted(ctx, req.NamespacedName)
			}
			return ctrl.Result{}, nil
		}
		return ctrl.Result{}, fmt.Errorf("read %T %s: %w", object, req, err)
	}

	if o.Uncached == nil && o.written.IsStale(object) {
		return ctrl.Result{RequeueAfter: AfterConflict}, nil
	}
	if o.Skip != nil && o.Skip(object) {
		return ctrl.Result{}, nil
	}

	if o.Uncached != nil {
		if err := o.Uncached.Get(ctx, req.NamespacedName, object); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}
	}
	return o.run(ctx, object)
}

// run observes, decides, acts and saves the status.
func (o *Operation[O, S, P, X]) run(ctx context.Context, object O) (ctrl.Result, error) {
	s, p, err := o.Observe(ctx, object)
	if err != nil {
		return o.unreadable(ctx, object, s, p, err)
	}

	d := o.Table.Decide(s)
	err = o.runAction(ctx, p, d)
	if err != nil && o.OnActionError != nil {
		if next, replaced := o.OnActionError(s, p, d, err); replaced {
			if next.Verb != Wait {
				log.FromContext(ctx).Error(err, "giving up on a failed action", "row", d.Rule, "reason", next.Reason)
			}
			d = next
			err = o.runAction(ctx, p, d)
		}
	}

	// The released log keys "row" and "deed" stand for the rule and the action.
	log.FromContext(ctx).V(1).Info("reconciled",
		"row", d.Rule, "verb", d.Verb, "deed", d.Action.Name, "reason", d.Reason)
	return o.finish(ctx, object, s, p, d, err)
}

func (o *Operation[O, S, P, X]) runAction(ctx context.Context, p P, d Decision[P, X]) error {
	if d.Action.Do == nil {
		return nil
	}
	if o.BeforeAction != nil {
		if err := o.BeforeAction(ctx, p, d); err != nil {
			return err
		}
	}
	cause := d.Message
	if o.Cause != nil {
		cause = o.Cause(p, d)
	}
	return d.Action.Do(p, actionlog.WithCause(ctx, cause))
}

// withError adjusts a decision whose action has failed. A terminal error fails the operation, a waiting error reports
// what is missing, and a BackoffError waits until its time. Any other error is returned, so that the work queue retries
// with backoff. With retryForever, terminal and waiting errors are returned too.
func (d Decision[P, X]) withError(err error, retryForever bool) (Decision[P, X], error) {
	if err == nil {
		return d, nil
	}
	d.Err = err
	d.Verb = Wait
	d.Reason = reasonRetrying
	d.RequeueAfter = 0
	d.SkipStatus = false
	class := fault.ClassOf(err)

	if backoff, ok := errors.AsType[*BackoffError](err); ok {
		d.RequeueAfter = max(Immediately, time.Until(backoff.Until))
		if class == fault.Waiting {
			d.Reason = fault.ReasonOf(err, reasonRetrying)
		}
		return d, nil
	}
	if retryForever {
		return d, err
	}

	if class == fault.Terminal {
		d.Verb = Fail
		d.Reason = fault.ReasonOf(err, ReasonInternalError)
		return d, nil
	}
	if class == fault.Waiting {
		d.Reason = fault.ReasonOf(err, reasonRetrying)
		d.RequeueAfter = waitingRecheck
		return d, nil
	}
	return d, err
}
