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

// unstoppable explains why the control planes cannot be scaled to zero for the request, or returns an empty string.
func unstoppable(h *handler.Context) string {
	for _, p := range h.ControlPlanes {
		job := p.ScaledDownFor()
		if p.Observed.HalfRestored || (p.Observed.ScaledToZero() && job != "" && job != h.Request.UID) {
			return fmt.Sprintf("control plane %s is half restored, or another request or restore left it scaled to zero: "+
				"complete a restore of it first", p.Observed.Name)
		}
		if p.Observed.Blocked != "" {
			return p.Observed.Blocked
		}
	}
	return ""
}

// scaleDown stops the API servers of all control planes on the etcd. The RestoreJob scales them back up if it succeeds, and the request
// does otherwise.
func scaleDown(ctx context.Context, h *handler.Context) error {
	if why := unstoppable(h); why != "" {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForSleep, "%s", why)
	}
	var all, waiting error
	for _, p := range h.ControlPlanes {
		if !p.Observed.Stopped() {
			all = errors.Join(all, h.Scaler().Stop(ctx, p))
			waiting = fault.Waitingf(opsv1alpha1.ReasonWaitingForSleep, "waiting until the API servers of %s have stopped: %s",
				p.Observed.Name, p.Observed.WhyNotStopped())
		}
	}
	if all != nil || waiting == nil {
		return all
	}
	return statemachine.NewBackoffError(waiting, time.Now().Add(recheckPods))
}
