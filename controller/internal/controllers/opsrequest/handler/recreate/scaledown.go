package recreate

import (
	"context"
	"errors"
	"fmt"
	"time"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// recheckPods is the polling interval for Pods in a control plane's namespace, which no watch covers.
const recheckPods = 200 * time.Millisecond

// whyNoScaleDown explains why the control planes cannot be scaled to zero for the request. It returns an empty string
// if they can.
func whyNoScaleDown(h *handler.Context) string {
	for _, controlPlane := range h.ControlPlanes {
		job := controlPlane.ScaledDownFor() // This is the UID of the request or restore that scaled it down, if any.
		markedByOtherJob := job != "" && job != h.Request.UID
		stoppedByOtherJob := markedByOtherJob && controlPlane.Observed.ScaledToZero()
		// A control plane is half restored if a restore has written only a part of its keys.
		if controlPlane.Observed.HalfRestored || stoppedByOtherJob {
			return fmt.Sprintf("control plane %s is half restored, or another request or restore "+
				"left it scaled to zero: complete a restore of it first", controlPlane.Observed.Name)
		}
		if controlPlane.Observed.Blocked != "" {
			return controlPlane.Observed.Blocked
		}
	}
	return ""
}

// scaleDown stops the API servers of all control planes on the etcd, and returns a waiting fault until they have all
// stopped. A RestoreJob that succeeds scales the control planes back up. In any other case the request does that.
func scaleDown(ctx context.Context, h *handler.Context) error {
	if why := whyNoScaleDown(h); why != "" {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForSleep, "%s", why)
	}

	var stopErrs, waiting error
	for _, controlPlane := range h.ControlPlanes {
		if controlPlane.Observed.Stopped() {
			continue
		}
		stopErrs = errors.Join(stopErrs, h.Scaler().Stop(ctx, controlPlane))
		waiting = fault.Waitingf(opsv1alpha1.ReasonWaitingForSleep,
			"waiting until the API servers of %s have stopped: %s",
			controlPlane.Observed.Name, controlPlane.Observed.WhyNotStopped())
	}

	if stopErrs != nil {
		return stopErrs
	}
	if waiting != nil {
		return statemachine.NewBackoffError(waiting, time.Now().Add(recheckPods))
	}
	return nil
}
