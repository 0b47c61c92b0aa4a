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

// Status points to the standard fields of an object's status. Conditions is required. Each other pointer is nil if the
// kind lacks that field.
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

// final reports whether the status has a phase in which the operation has ended.
func (s Status) final() bool {
	if s.Phase == nil {
		return false
	}
	phase := *s.Phase
	return phase == s.Phases.Succeeded || phase == s.Phases.Failed || slices.Contains(s.Phases.Others, phase)
}

// finish saves the outcome of a reconcile with one patch and schedules the next reconcile. Nothing else writes the
// status.
func (o *Operation[O, S, P, X]) finish(
	ctx context.Context, object O, s S, p P, d Decision[P, X], actionErr error,
) (ctrl.Result, error) {
	if isConflict(actionErr) {
		return ctrl.Result{RequeueAfter: AfterConflict}, nil
	}
	if o.ended(object, s) {
		// An error during the cleanup must not change the final status.
		return ctrl.Result{RequeueAfter: d.RequeueAfter}, actionErr
	}

	d, retryErr := d.withError(actionErr, o.RetryForever)
	if d.Verb == Idle {
		return ctrl.Result{}, retryErr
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

		if changed && o.Uncached == nil {
			o.written.Record(after)
		}
		if o.AfterStatusPatch != nil {
			o.AfterStatusPatch(object, after, p, d, changed)
		}
	}
	return ctrl.Result{RequeueAfter: o.requeueAfter(s, d)}, retryErr
}

func (o *Operation[O, S, P, X]) ended(object O, s S) bool {
	if o.Ended != nil {
		return o.Ended(s)
	}
	return o.Status(object).final()
}

// patchStatus saves the status and reports whether it changed. After a conflict it retries once, so that a tool that
// keeps updating an annotation cannot block the operation. The retry needs an uncached reader. It happens only if the
// object's UID, deletion time and status are unchanged.
func (o *Operation[O, S, P, X]) patchStatus(ctx context.Context, before, after O) (bool, error) {
	changed, err := status.Patch(ctx, o.Client, before, after)
	if !apierrors.IsConflict(err) || o.Uncached == nil {
		return changed, err
	}

	current := o.New()
	if err := o.Uncached.Get(ctx, client.ObjectKeyFromObject(before), current); err != nil {
		return false, err
	}
	sameObject := current.GetUID() == before.GetUID()
	sameDeletion := current.GetDeletionTimestamp().Equal(before.GetDeletionTimestamp())
	if !sameObject || !sameDeletion {
		return false, err
	}
	if !equality.Semantic.DeepEqual(o.Status(current), o.Status(before)) {
		return false, err
	}

	before.SetResourceVersion(current.GetResourceVersion())
	after.SetResourceVersion(current.GetResourceVersion())
	return status.Patch(ctx, o.Client, before, after)
}

func isConflict(err error) bool {
	if err == nil {
		return false
	}
	return apierrors.IsConflict(err) || fault.ClassOf(err) == fault.Conflict
}

// setStatus applies a decision to the object's status in memory.
func (o *Operation[O, S, P, X]) setStatus(object O, s S, p P, d Decision[P, X]) {
	st := o.Status(object)
	now := metav1.NewTime(o.Now())
	if d.Starts && st.notStarted() {
		*st.StartedAt = &now
	}
	if d.ends() && st.CompletedAt != nil {
		*st.CompletedAt = &now
	}

	conditions := status.Conditions{List: st.Conditions, Generation: object.GetGeneration()}
	switch {
	case o.Message != nil:
		d.Message = o.Message(s, p, d)
	case d.Err != nil:
		d.Message = d.Err.Error()
	}
	if d.keepsMessageOf(st) {
		d.Message = *st.Message
	}
	if o.UpdateStatus != nil {
		o.UpdateStatus(object, s, p, d, conditions)
	}

	phase := st.Phases.Running
	if st.notStarted() {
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

	// A final phase never reverts to Pending or Running, even if another client set it.
	mayChangePhase := !st.final() || d.ends()
	if st.Phase != nil && mayChangePhase {
		*st.Phase = phase
	}
	if st.Message != nil {
		*st.Message = status.Truncate(d.Message)
	}
}

// notStarted reports whether the kind has a start time, and that time is still unset.
func (s Status) notStarted() bool {
	return s.StartedAt != nil && *s.StartedAt == nil
}

// ends reports whether the decision ends the operation.
func (d Decision[P, X]) ends() bool {
	return d.Verb == Succeed || d.Verb == Fail
}

// keepsMessageOf reports whether the message in the status stays, instead of being replaced by the decision's.
func (d Decision[P, X]) keepsMessageOf(st Status) bool {
	if st.Message == nil {
		return false
	}
	if d.KeepMessage && d.Reason == status.ReadyReason(*st.Conditions) {
		return true
	}
	return d.Reason == reasonRetrying && sameExceptNumbers(d.Message, *st.Message)
}

// numbers matches what varies between occurrences of the same error: ports, times and IDs. Saving each variant would
// trigger a reconcile through the watch, and so defeat the backoff.
var numbers = regexp.MustCompile(`\w*\d\w*`)

func sameExceptNumbers(one, other string) bool {
	return numbers.ReplaceAllString(one, "") == numbers.ReplaceAllString(other, "")
}

// requeueAfter returns the delay of the next reconcile: the decision's own, or the time until the deadline if that is
// shorter.
func (o *Operation[O, S, P, X]) requeueAfter(s S, d Decision[P, X]) time.Duration {
	next := d.RequeueAfter
	if next == 0 && d.ends() {
		return 0
	}
	if o.Deadline == nil {
		return next
	}

	deadline := o.Deadline(s)
	left := deadline.Sub(o.Now())
	if deadline.IsZero() {
		return next
	}

	hasTimer := next != 0
	if left <= 0 {
		// The deadline has passed, but the operation continues. It must not depend on a watch event alone.
		if hasTimer {
			return next
		}
		return time.Second
	}
	if hasTimer {
		return min(next, left)
	}
	return left
}

// maxEventNote is below the 1024 bytes to which the events API limits a message.
const maxEventNote = 1000

// EventNote truncates a message to the length that the events API accepts.
func EventNote(message string) string { return text.Truncate(message, maxEventNote) }
