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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// Operation runs a table on the objects of one kind. It is a reconcile.Reconciler.
type Operation[O client.Object, S, P, X any] struct {
	// Client writes, and reads from a cache.
	Client client.Client
	// New makes an empty object.
	New func() O
	// Status points into the status of an object.
	Status func(O) Status
	Table  Table[S, P, X]
	// Observe is the only reader of a pass: facts, and the pass that the deeds work on. What it has found is returned beside an error, too.
	Observe func(context.Context, O) (S, P, error)
	Now     func() time.Time

	Hooks[O, S, P, X]

	written status.Written
}

// Hooks are what an operation may add. Each may be nil.
type Hooks[O client.Object, S, P, X any] struct {
	// APIReader reads an object anew once the cache says that there is something to do.
	APIReader client.Reader
	// Skip spares an object that has ended every read.
	Skip func(O) bool
	// OnDeleted is told of an object that is not there any more.
	OnDeleted func(context.Context, types.NamespacedName)
	// OnObserveError decides where the world could not be read. False leaves it at the back-off.
	OnObserveError func(S, error) (Decision[P, X], bool)
	// ObserveDeadline is when an operation whose state cannot be read has expired; zero means not yet. S may be incomplete.
	ObserveDeadline func(O, S) time.Time
	// Abandon ends or releases an operation whose state cannot be read, once it has expired, is being deleted or has ended.
	// S and P may be incomplete. False keeps retrying, for what is unsafe to do without the full state.
	Abandon func(S, P, Unreadable) (Decision[P, X], bool)
	// BeforeAction is the last look before a deed. An error keeps it from being done.
	BeforeAction func(context.Context, P, Decision[P, X]) error
	// OnActionError decides what a failed deed comes to, in place of the class of its error. False leaves it at that.
	OnActionError func(S, P, Decision[P, X], error) (Decision[P, X], bool)
	// RetryForever leaves every error of a deed to Overcome: where that does not end the operation, the deed is tried again without end.
	RetryForever bool
	// Message is what the status says of a decision, in place of its message or the error of its deed.
	Message func(S, P, Decision[P, X]) string
	// Ended tells that the operation has ended, where the phase alone does not.
	Ended func(S) bool
	// UpdateStatus writes what the status has of its own.
	UpdateStatus func(O, S, P, Decision[P, X], status.Conditions)
	// Deadline is when the operation is looked at whatever the watches say; zero means never.
	Deadline func(S) time.Time
	// AfterStatusPatch hears of each pass whose decision stands in the status, and whether that was news.
	AfterStatusPatch func(before, after O, p P, d Decision[P, X], news bool)
}

// BackoffError is the error of a deed that is not tried again before a certain time.
type BackoffError struct {
	error
	Until time.Time
}

// Unwrap gives the cause.
func (p *BackoffError) Unwrap() error { return p.error }

// NewBackoffError makes one.
func NewBackoffError(err error, until time.Time) *BackoffError { return &BackoffError{err, until} }

// AfterConflict is when a pass is repeated that met a newer object; its event usually comes first.
const AfterConflict = 200 * time.Millisecond

// Reconcile makes one pass.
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
	if o.APIReader == nil && o.written.Behind(object) {
		return ctrl.Result{RequeueAfter: AfterConflict}, nil
	}
	if o.Skip != nil && o.Skip(object) {
		return ctrl.Result{}, nil
	}
	if o.APIReader != nil {
		if err := o.APIReader.Get(ctx, req.NamespacedName, object); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}
	}
	return o.pass(ctx, object)
}

func (o *Operation[O, S, P, X]) pass(ctx context.Context, object O) (ctrl.Result, error) {
	s, p, err := o.Observe(ctx, object)
	if err != nil {
		return o.unreadable(ctx, object, s, p, err)
	}
	d := o.Table.Decide(s)
	err = o.carryOut(ctx, p, d)
	if err != nil && o.OnActionError != nil {
		if end, over := o.OnActionError(s, p, d, err); over {
			if end.Verb != Wait {
				log.FromContext(ctx).Error(err, "a step is given up", "row", d.Rule, "reason", end.Reason)
			}
			d = end
			err = o.carryOut(ctx, p, d)
		}
	}
	log.FromContext(ctx).V(1).Info("pass", "row", d.Rule, "verb", d.Verb, "deed", d.Action.Name, "reason", d.Reason)
	return o.settle(ctx, object, s, p, d, err)
}

func (o *Operation[O, S, P, X]) carryOut(ctx context.Context, p P, d Decision[P, X]) error {
	if d.Action.Do == nil {
		return nil
	}
	if o.BeforeAction != nil {
		if err := o.BeforeAction(ctx, p, d); err != nil {
			return err
		}
	}
	return d.Action.Do(p, ctx)
}

// withError turns what was decided into what happened: a terminal error ends the operation, a waiting one names the blocker, any other is tried again with back-off.
func (d Decision[P, X]) withError(err error, patient bool) (Decision[P, X], error) {
	if err == nil {
		return d, nil
	}
	d.Err, d.RequeueAfter, d.SkipStatus = err, 0, false
	var pause *BackoffError
	switch class := fault.ClassOf(err); {
	case errors.As(err, &pause):
		d.Verb, d.Reason, d.RequeueAfter = Wait, reasonRetrying, max(Immediately, time.Until(pause.Until))
		if class == fault.Waiting {
			d.Reason = fault.ReasonOf(err, reasonRetrying)
		}
		return d, nil
	case patient:
	case class == fault.Terminal:
		d.Verb, d.Reason = Fail, fault.ReasonOf(err, ReasonInternalError)
		return d, nil
	case class == fault.Waiting:
		d.Verb, d.Reason, d.RequeueAfter = Wait, fault.ReasonOf(err, reasonRetrying), waitingRecheck
		return d, nil
	}
	d.Verb, d.Reason = Wait, reasonRetrying
	return d, err
}
