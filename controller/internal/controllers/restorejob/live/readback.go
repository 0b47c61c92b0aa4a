package live

import (
	"context"
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/log"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// readBackDelay lets the running controllers act on the written objects. The time of the write is rounded down to a second, so the
	// delay is 3 seconds on average.
	readBackDelay = 3500 * time.Millisecond
	// readBackTimeout bounds the reads. After it, the job ends without knowing what has become of the objects.
	readBackTimeout = time.Minute

	readingBackMessage = "checking that the written objects stay"
)

// ReadBackRules read the written objects again after a restore beside running API servers, whose controllers may delete them at once.
var ReadBackRules = []steps.Rule{
	{Name: "AwaitControllers",
		When: func(s state.Observed) bool { return needsReadBack(s) && untilReadBack(s) > 0 },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(untilReadBack(s), backupsv1alpha1.ReasonReadingBack, readingBackMessage)
		}},
	{Name: "AwaitReadBack",
		When: func(s state.Observed) bool { return needsReadBack(s) && s.Working },
		Then: func(state.Observed) steps.Decision {
			return steps.Decide.Wait(steps.RecheckBackground, backupsv1alpha1.ReasonReadingBack, readingBackMessage)
		}},
	{Name: "ReadBack", When: needsReadBack, Then: func(state.Observed) steps.Decision {
		return steps.Do("ReadBack", readBack, backupsv1alpha1.ReasonReadingBack, readingBackMessage)
	}},
}

func needsReadBack(s state.Observed) bool {
	return s.Checkpoint.Written != nil && s.Checkpoint.WritesPlanned && s.Checkpoint.ReadBack == nil
}

// untilReadBack returns the rest of the delay. It ignores a time of the write that came from a clock far ahead of this one.
func untilReadBack(s state.Observed) time.Duration {
	left := s.Checkpoint.Written.At.Add(readBackDelay).Sub(s.Now)
	if left > readBackTimeout {
		return 0
	}
	return left
}

// readBack never fails the restore, because all keys are written. If it cannot read them, it records that.
func readBack(ctx context.Context, rc *steps.Context) error {
	planned := rc.Checkpoint.PlannedWrites
	unread := &checkpoint.ReadBack{Unread: planned.Count()}
	if !rc.State.Bootstrapped() {
		rc.Checkpoint.ReadBack = unread
		return rc.SaveCheckpoint(ctx)
	}
	req := syncRequest(rc)
	err := rc.RunInBackground(ctx, steps.StepReadBack, 2*readBackTimeout, func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		reading, cancel := context.WithTimeout(ctx, readBackTimeout)
		defer cancel()
		result, err := rc.KeySync.ReadBack(reading, req, planned)
		if ctx.Err() != nil { // The controller is shutting down, and the next leader reads the objects.
			return nil, ctx.Err()
		}
		if err != nil {
			log.FromContext(ctx).Error(err, "cannot read the written objects again")
			result = unread
		}
		return func(cp *checkpoint.Checkpoint) { cp.ReadBack = result }, nil
	})
	if fault.ReasonOf(err, "") == backupsv1alpha1.ReasonControllerRestarted {
		rc.Checkpoint.ReadBack = unread
		return rc.SaveCheckpoint(ctx)
	}
	return err
}

// unconfirmedOutcome describes a finished write whose objects were not all found intact afterwards.
func unconfirmedOutcome(cp *state.Checkpoint) state.Outcome {
	subject := cp.Subject()
	if cp.Partial() {
		subject = cp.Objects() + " of " + subject
	}
	return state.Outcome{
		Succeeded: true,
		Resume:    true,
		Reason:    backupsv1alpha1.ReasonSucceeded,
		Message: fmt.Sprintf("%s: the state %s was written in %dms, but %s",
			subject, cp.RestoredState(), cp.Written.Milliseconds, describeReadBack(cp.ReadBack)),
	}
}

// describeReadBack names the objects that did not stay. It mentions nothing outside the control plane, so descendants may see it.
func describeReadBack(r *checkpoint.ReadBack) string {
	var parts []string
	if n := r.Deleted; n.Count > 0 {
		parts = append(parts, fmt.Sprintf("%s %s deleted again (%s)",
			text.Count(n.Count, "object"), text.Form(n.Count, "was", "were"), report.Names(n).Join(n.Count)))
	}
	if n := r.Terminating; n.Count > 0 {
		parts = append(parts, fmt.Sprintf("%s %s being deleted (%s)",
			text.Count(n.Count, "object"), text.Form(n.Count, "is", "are"), report.Names(n).Join(n.Count)))
	}
	if r.Unread > 0 {
		parts = append(parts, text.Count(r.Unread, "object")+" could not be read again")
	}
	remedy := "Check in the control plane that the objects exist"
	if r.Lost() {
		remedy = "Restore a time before their deletion began, restore their owners first, or suspend the controller that deletes them"
	}
	return strings.Join(parts, ", and ") + ". " + remedy
}

// SetReadBackCondition reports what has become of the written objects, once they were read again.
func SetReadBackCondition(cp *checkpoint.Checkpoint, c status.Conditions) {
	const kind = backupsv1alpha1.ConditionObjectsPresent
	r := cp.ReadBack
	switch {
	case r == nil:
		return
	case r.Confirmed():
		c.Set(kind, metav1.ConditionTrue, backupsv1alpha1.ReasonObjectsPresent, "no written object was deleted again")
	case r.Lost():
		c.Set(kind, metav1.ConditionFalse, backupsv1alpha1.ReasonDeletedAgain, "%s", describeReadBack(r))
	default:
		c.Set(kind, metav1.ConditionUnknown, backupsv1alpha1.ReasonNotReadBack, "%s", describeReadBack(r))
	}
}
