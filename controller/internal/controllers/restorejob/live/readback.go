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
	// readBackDelay lets the running controllers act on the written objects. The time of the write is rounded down to
	// a second, so the delay is 3 seconds on average.
	readBackDelay = 3500 * time.Millisecond
	// readBackTimeout bounds the reads. After it, the job ends without knowing what has become of the objects.
	readBackTimeout = time.Minute

	readingBackMessage = "checking that the written objects stay"
)

// ReadBackRules read the written objects again if the API servers kept running during the restore. The controllers of a
// running control plane may delete the objects again at once.
var ReadBackRules = []steps.Rule{
	{
		Name: "AwaitControllers",
		When: func(s state.Observed) bool { return needsReadBack(s) && untilReadBack(s) > 0 },
		Then: func(s state.Observed) steps.Decision {
			return steps.Decide.Wait(untilReadBack(s), backupsv1alpha1.ReasonReadingBack, readingBackMessage)
		},
	},
	{
		Name: "AwaitReadBack",
		When: func(s state.Observed) bool { return needsReadBack(s) && s.Working },
		Then: func(state.Observed) steps.Decision {
			return steps.Decide.Wait(steps.RecheckBackground, backupsv1alpha1.ReasonReadingBack, readingBackMessage)
		},
	},
	{
		Name: "ReadBack",
		When: needsReadBack,
		Then: func(state.Observed) steps.Decision {
			return steps.Do("ReadBack", readBack, backupsv1alpha1.ReasonReadingBack, readingBackMessage)
		},
	},
}

func needsReadBack(s state.Observed) bool {
	wroteWhileRunning := s.Checkpoint.Written != nil && s.Checkpoint.PlannedWrites != nil
	return wroteWhileRunning && s.Checkpoint.ReadBack == nil
}

// untilReadBack returns how much of readBackDelay is left.
func untilReadBack(s state.Observed) time.Duration {
	left := s.Checkpoint.Written.At.Add(readBackDelay).Sub(s.Now)
	if clockSkewed := left > readBackTimeout; clockSkewed {
		// The time of the write came from a clock that was far ahead of this controller's.
		return 0
	}
	return left
}

// readBack reads the written objects again in the background. It never fails the restore, because all keys are written.
// If it cannot read the objects, it records them as unread.
func readBack(ctx context.Context, rc *steps.Context) error {
	planned := rc.Checkpoint.PlannedWrites
	allUnread := &checkpoint.ReadBack{Unread: planned.Count()}
	// If the cluster was deleted meanwhile, there is nothing to read from.
	if clusterIsGone(rc.State) {
		rc.Checkpoint.ReadBack = allUnread
		return rc.SaveCheckpoint(ctx)
	}

	request := syncRequest(rc)
	read := func(ctx context.Context) (func(*checkpoint.Checkpoint), error) {
		readCtx, cancel := context.WithTimeout(ctx, readBackTimeout)
		defer cancel()
		result, err := rc.KeySync.ReadBack(readCtx, request, planned)
		if ctx.Err() != nil {
			// The controller is shutting down, and the next leader reads the objects.
			return nil, ctx.Err()
		}
		if err != nil {
			log.FromContext(ctx).Error(err, "cannot read the written objects again")
			result = allUnread
		}
		return func(cp *checkpoint.Checkpoint) { cp.ReadBack = result }, nil
	}

	// The step has more time than the reads, so that it can still record that they have timed out.
	err := rc.RunInBackground(ctx, steps.StepReadBack, 2*readBackTimeout, read)
	if fault.ReasonOf(err, "") == backupsv1alpha1.ReasonControllerRestarted {
		// The controller was killed too often during this step.
		rc.Checkpoint.ReadBack = allUnread
		return rc.SaveCheckpoint(ctx)
	}
	return err
}

// describeReadBack names the objects that did not stay, with a remedy. The text mentions nothing outside the control
// plane. So it may be shown to a tenant that owns the control plane but not the etcd.
func describeReadBack(result *checkpoint.ReadBack) string {
	var parts []string
	if deleted := result.Deleted; deleted.Count > 0 {
		parts = append(parts, fmt.Sprintf("%s %s deleted again (%s)",
			text.Count(deleted.Count, "object"), text.Form(deleted.Count, "was", "were"), listNames(deleted)))
	}
	if terminating := result.Terminating; terminating.Count > 0 {
		parts = append(parts, fmt.Sprintf("%s %s being deleted (%s)",
			text.Count(terminating.Count, "object"), text.Form(terminating.Count, "is", "are"), listNames(terminating)))
	}
	if result.Unread > 0 {
		parts = append(parts, text.Count(result.Unread, "object")+" could not be read again")
	}

	remedy := "Check in the control plane that the objects exist"
	if result.Lost() {
		remedy = "Restore a time before their deletion began, restore their owners first, " +
			"or suspend the controller that deletes them"
	}
	return strings.Join(parts, ", and ") + ". " + remedy
}

func listNames(names checkpoint.Names) string { return report.Names(names).Join(names.Count) }

// SetReadBackCondition reports what has become of the written objects, once they were read again.
func SetReadBackCondition(cp *checkpoint.Checkpoint, c status.Conditions) {
	result := cp.ReadBack
	if result == nil {
		return
	}

	const condition = backupsv1alpha1.ConditionObjectsPresent
	switch {
	case result.Confirmed():
		c.Set(condition, metav1.ConditionTrue, backupsv1alpha1.ReasonObjectsPresent,
			"no written object was deleted again")
	case result.Lost():
		c.Set(condition, metav1.ConditionFalse, backupsv1alpha1.ReasonDeletedAgain, "%s", describeReadBack(result))
	default:
		c.Set(condition, metav1.ConditionUnknown, backupsv1alpha1.ReasonNotReadBack, "%s", describeReadBack(result))
	}
}
