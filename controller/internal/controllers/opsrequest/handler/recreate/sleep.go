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

// recheckPods is the time between two looks at Pods in a control plane's namespace, which no watch covers.
const recheckPods = 200 * time.Millisecond

// unstoppable says why the control planes on the etcd cannot be stopped for the request, or returns the empty string.
func unstoppable(w *handler.Context) string {
	for _, p := range w.Planes {
		job := p.For()
		if p.Seen.HalfRestored || (p.Seen.Asleep() && job != "" && job != w.Request.UID) {
			return fmt.Sprintf("control plane %s is half restored, or another request or restore left it scaled to zero: "+
				"complete a restore of it first", p.Seen.Name)
		}
		if p.Seen.Blocked != "" {
			return p.Seen.Blocked
		}
	}
	return ""
}

// sleepFirst stops the API servers of all control planes on the etcd. The RestoreJob scales them back up if it succeeds, and the request
// does otherwise.
func sleepFirst(ctx context.Context, w *handler.Context) error {
	if why := unstoppable(w); why != "" {
		return fault.Waitingf(opsv1alpha1.ReasonWaitingForSleep, "%s", why)
	}
	var all, waiting error
	for _, p := range w.Planes {
		if !p.Seen.Stopped() {
			all = errors.Join(all, w.Keeper().Stop(ctx, p))
			waiting = fault.Waitingf(opsv1alpha1.ReasonWaitingForSleep, "waiting until the API servers of %s have stopped: %s",
				p.Seen.Name, p.Seen.Obstacle())
		}
	}
	if all != nil || waiting == nil {
		return all
	}
	return statemachine.NewBackoffError(waiting, time.Now().Add(recheckPods))
}
