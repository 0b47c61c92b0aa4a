package statemachine

import (
	"context"
	"regexp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	reasonRetrying = "Retrying"
	// waitingRecheck is a net below the watches for what a deed found missing.
	waitingRecheck = 30 * time.Second
)

// Status points to what every operation's status has. Phase, StartedAt, CompletedAt and Message are nil where a kind has none.
type Status struct {
	Phase                  *string
	Phases                 Phases
	StartedAt, CompletedAt **metav1.Time
	Message                *string
	Conditions             *[]metav1.Condition
}

// Phases are a kind's words for the summary of an operation. All but the first two are final: nothing changes a status that has one.
type Phases struct {
	Pending, Running, Succeeded, Failed string
	Others                              []string // that a decision may end with
}

// JobPhases are those of Cozystack's jobs.
var JobPhases = Phases{Pending: "Pending", Running: "Running", Succeeded: "Succeeded", Failed: "Failed"}

func (s Status) final() bool {
	return s.Phase != nil && (*s.Phase == s.Phases.Succeeded || *s.Phase == s.Phases.Failed || slices.Contains(s.Phases.Others, *s.Phase))
}

// settle saves the outcome of a pass with one patch, tells of it, and says when to look again. It is the only writer of the status.
func (o *Operation[O, S, P, X]) settle(ctx context.Context, object O, s S, p P, d Decision[P, X], err error) (ctrl.Result, error) {
	if conflict(err) {
		return ctrl.Result{RequeueAfter: AfterConflict}, nil
	}
	if o.ended(object, s) {
		return ctrl.Result{RequeueAfter: d.RequeueAfter}, err // how it ended stays, whatever hinders the cleaning up
	}
	d, retry := d.withError(err, o.RetryForever)
	if d.Verb == Idle {
		return ctrl.Result{}, retry
	}
	if !d.SkipStatus {
		after, ok := object.DeepCopyObject().(O)
		if !ok {
			return ctrl.Result{}, fault.Terminalf(ReasonInternalError, "%T copies itself as another type", object)
		}
		o.write(after, s, p, d)
		news, err := o.save(ctx, object, after)
		switch {
		case apierrors.IsNotFound(err):
			return ctrl.Result{}, nil
		case conflict(err):
			return ctrl.Result{RequeueAfter: AfterConflict}, nil
		case err != nil:
			return ctrl.Result{}, err
		}
		if news {
			o.written.Note(after)
		}
		if o.AfterStatusPatch != nil {
			o.AfterStatusPatch(object, after, p, d, news)
		}
	}
	return ctrl.Result{RequeueAfter: o.again(s, d)}, retry
}

func (o *Operation[O, S, P, X]) ended(object O, s S) bool {
	if o.Ended != nil {
		return o.Ended(s)
	}
	return o.Status(object).final()
}

// save writes the status, also over a newer version of the object where only others' fields have changed, such as an annotation that a tool keeps fresh.
func (o *Operation[O, S, P, X]) save(ctx context.Context, before, after O) (bool, error) {
	news, err := status.Patch(ctx, o.Client, before, after)
	if !apierrors.IsConflict(err) || o.APIReader == nil {
		return news, err
	}
	now := o.New()
	if err := o.APIReader.Get(ctx, client.ObjectKeyFromObject(before), now); err != nil {
		return false, err
	}
	same := now.GetUID() == before.GetUID() && now.GetDeletionTimestamp().Equal(before.GetDeletionTimestamp()) && equality.Semantic.DeepEqual(o.Status(now), o.Status(before))
	if !same {
		return false, err
	}
	before.SetResourceVersion(now.GetResourceVersion())
	after.SetResourceVersion(now.GetResourceVersion())
	return status.Patch(ctx, o.Client, before, after)
}

func conflict(err error) bool {
	return apierrors.IsConflict(err) || (err != nil && fault.ClassOf(err) == fault.Conflict)
}

// write puts a decision into the status.
func (o *Operation[O, S, P, X]) write(object O, s S, p P, d Decision[P, X]) {
	st := o.Status(object)
	now := metav1.NewTime(o.Now())
	if d.Starts && st.StartedAt != nil && *st.StartedAt == nil {
		*st.StartedAt = &now
	}
	if (d.Verb == Succeed || d.Verb == Fail) && st.CompletedAt != nil {
		*st.CompletedAt = &now
	}
	conditions := status.Conditions{List: st.Conditions, Generation: object.GetGeneration()}
	switch {
	case o.Message != nil:
		d.Message = o.Message(s, p, d)
	case d.Err != nil:
		d.Message = d.Err.Error()
	}
	if st.Message != nil && (d.KeepMessage && d.Reason == readyReason(*st.Conditions) || d.Reason == reasonRetrying && alike(d.Message, *st.Message)) {
		d.Message = *st.Message
	}
	if o.UpdateStatus != nil {
		o.UpdateStatus(object, s, p, d, conditions)
	}
	phase := st.Phases.Running
	if st.StartedAt != nil && *st.StartedAt == nil {
		phase = st.Phases.Pending
	}
	switch d.Verb {
	case Succeed:
		phase = st.Phases.Succeeded
		conditions.Done(d.Reason, "%s", d.Message)
	case Fail:
		phase = st.Phases.Failed
		conditions.Failed(d.Reason, "%s", d.Message)
	default:
		conditions.Progressing(d.Reason, "%s", d.Message)
	}
	if d.Phase != "" {
		phase = d.Phase
	}
	if st.Phase != nil && (!st.final() || d.Verb == Succeed || d.Verb == Fail) {
		*st.Phase = phase // a final one never goes back to one that is not, whoever wrote it
	}
	if st.Message != nil {
		*st.Message = status.Bound(d.Message)
	}
}

func readyReason(conditions []metav1.Condition) string {
	if ready := meta.FindStatusCondition(conditions, status.Ready); ready != nil {
		return ready.Reason
	}
	return ""
}

// numbers are what makes an error that is met again look new: ports, times, IDs. To write it anew would wake the operation at once, past every back-off.
var numbers = regexp.MustCompile(`\w*\d\w*`)

func alike(one, other string) bool {
	return numbers.ReplaceAllString(one, "") == numbers.ReplaceAllString(other, "")
}

// again is when to look next, whatever the watches say.
func (o *Operation[O, S, P, X]) again(s S, d Decision[P, X]) time.Duration {
	next := d.RequeueAfter
	if next == 0 && (d.Verb == Succeed || d.Verb == Fail) {
		return 0
	}
	if o.Deadline == nil {
		return next
	}
	at := o.Deadline(s)
	switch left := at.Sub(o.Now()); {
	case at.IsZero():
	case left <= 0 && next == 0:
		next = time.Second
	case left <= 0:
	case next == 0 || left < next:
		next = left
	}
	return next
}

// Note bounds a text to what the events API takes.
func Note(message string) string { return text.Truncate(message, 1000) }
