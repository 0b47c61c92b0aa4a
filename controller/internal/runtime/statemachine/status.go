package statemachine

import (
	"context"
	"regexp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	reasonRetrying = "Retrying"
	// waitingRecheck is the fallback timer after an action has returned a waiting error.
	waitingRecheck = 30 * time.Second
)

// Status points to the standard fields of an object's status. All pointers but Conditions are nil for a kind without that field.
type Status struct {
	Phase                  *string
	Phases                 Phases
	StartedAt, CompletedAt **metav1.Time
	Message                *string
	Conditions             *[]metav1.Condition
}

// Phases are the values of a kind's status.phase. All but Pending and Running are final.
type Phases struct {
	Pending, Running, Succeeded, Failed string
	Others                              []string // further final phases, for Decision.Phase
}

// JobPhases are the phases of Cozystack's BackupJob and RestoreJob.
var JobPhases = Phases{Pending: "Pending", Running: "Running", Succeeded: "Succeeded", Failed: "Failed"}

func (s Status) final() bool {
	return s.Phase != nil && (*s.Phase == s.Phases.Succeeded || *s.Phase == s.Phases.Failed || slices.Contains(s.Phases.Others, *s.Phase))
}

// finish saves the outcome of a reconcile with one patch and schedules the next reconcile. Nothing else writes the status. err is the
// error of the action.
func (o *Operation[O, S, P, X]) finish(ctx context.Context, object O, s S, p P, d Decision[P, X], err error) (ctrl.Result, error) {
	if isConflict(err) {
		return ctrl.Result{RequeueAfter: AfterConflict}, nil
	}
	if o.ended(object, s) {
		return ctrl.Result{RequeueAfter: d.RequeueAfter}, err // a cleanup error must not change the final status
	}
	d, retry := d.withError(err, o.RetryForever)
	if d.Verb == Idle {
		return ctrl.Result{}, retry
	}
	if !d.SkipStatus {
		after := object.DeepCopyObject().(O)
		o.setStatus(after, s, p, d)
		changed, err := o.patchStatus(ctx, object, after)
		switch {
		case apierrors.IsNotFound(err):
			return ctrl.Result{}, nil
		case isConflict(err):
			return ctrl.Result{RequeueAfter: AfterConflict}, nil
		case err != nil:
			return ctrl.Result{}, err
		}
		if changed && o.APIReader == nil {
			o.written.Record(after)
		}
		if o.AfterStatusPatch != nil {
			o.AfterStatusPatch(object, after, p, d, changed)
		}
	}
	return ctrl.Result{RequeueAfter: o.requeueAfter(s, d)}, retry
}

func (o *Operation[O, S, P, X]) ended(object O, s S) bool {
	if o.Ended != nil {
		return o.Ended(s)
	}
	return o.Status(object).final()
}

// patchStatus saves the status and reports whether it changed. After a conflict it retries once if the object is the same and its status
// is unchanged, so that a tool that keeps updating an annotation cannot block the operation.
func (o *Operation[O, S, P, X]) patchStatus(ctx context.Context, before, after O) (bool, error) {
	changed, err := status.Patch(ctx, o.Client, before, after)
	if !apierrors.IsConflict(err) || o.APIReader == nil {
		return changed, err
	}
	now := o.New()
	if err := o.APIReader.Get(ctx, client.ObjectKeyFromObject(before), now); err != nil {
		return false, err
	}
	same := now.GetUID() == before.GetUID() && now.GetDeletionTimestamp().Equal(before.GetDeletionTimestamp()) &&
		equality.Semantic.DeepEqual(o.Status(now), o.Status(before))
	if !same {
		return false, err
	}
	before.SetResourceVersion(now.GetResourceVersion())
	after.SetResourceVersion(now.GetResourceVersion())
	return status.Patch(ctx, o.Client, before, after)
}

func isConflict(err error) bool {
	return apierrors.IsConflict(err) || (err != nil && fault.ClassOf(err) == fault.Conflict)
}

// setStatus applies a decision to the object's status in memory.
func (o *Operation[O, S, P, X]) setStatus(object O, s S, p P, d Decision[P, X]) {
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
	keep := d.KeepMessage && d.Reason == status.ReadyReason(*st.Conditions)
	if st.Message != nil && (keep || d.Reason == reasonRetrying && sameExceptNumbers(d.Message, *st.Message)) {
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
		*st.Phase = phase // a final phase never reverts to Pending or Running, even if another client set it
	}
	if st.Message != nil {
		*st.Message = status.Truncate(d.Message)
	}
}

// numbers matches what varies between occurrences of the same error: ports, times and IDs. Saving each variant would trigger a reconcile
// through the watch, and so defeat the backoff.
var numbers = regexp.MustCompile(`\w*\d\w*`)

func sameExceptNumbers(one, other string) bool {
	return numbers.ReplaceAllString(one, "") == numbers.ReplaceAllString(other, "")
}

// requeueAfter returns the delay of the next reconcile: the decision's own, or the time until the deadline if that is shorter.
func (o *Operation[O, S, P, X]) requeueAfter(s S, d Decision[P, X]) time.Duration {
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

// EventNote truncates a message to the length that the events API accepts.
func EventNote(message string) string { return text.Truncate(message, 1000) }
