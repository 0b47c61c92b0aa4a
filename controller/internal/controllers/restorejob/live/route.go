package live

import (
	"context"
	"errors"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// decideAwaitScaleUp waits until the kubelet reports a ready API server. Meanwhile it routes each Service to API servers
// that already serve.
func decideAwaitScaleUp(s state.Observed) steps.Decision {
	wait := steps.Decide.Wait(steps.RecheckPods, backupsv1alpha1.ReasonWaking,
		"waiting until an API server of %s is ready", steps.JoinNames(steps.StartingControlPlanes(s)))
	if steps.AnyControlPlane(mayRouteEarly)(s) {
		wait.Action.Name = "RouteEarly"
		wait.Action.Do = func(rc *steps.Context, ctx context.Context) error { return routeEarly(ctx, rc) }
	}
	return wait
}

// routeEarly works in parallel, because each probe may run into its timeout.
func routeEarly(ctx context.Context, rc *steps.Context) error {
	errs := make([]error, len(rc.ControlPlanes))
	members.InParallel(len(errs), func(i int) {
		if controlPlane := rc.ControlPlanes[i]; mayRouteEarly(controlPlane.Observed) {
			errs[i] = rc.Scaler().RouteEarly(ctx, controlPlane)
		}
	})
	return errors.Join(errs...)
}

func mayRouteEarly(controlPlane observed.ControlPlane) bool {
	return controlPlane.Routable && controlPlane.Starting()
}

// earlyRouteIsOver reports whether a control plane has a ready API server, or the job no longer waits for one.
func earlyRouteIsOver(s state.Observed, controlPlane observed.ControlPlane) bool {
	stillAwaited := controlPlane.Starting() && awaitsScaleUp(s)
	return controlPlane.RoutedEarly && !stillAwaited
}

func decideEndEarlyRoute(s state.Observed) steps.Decision {
	end := steps.ForEachControlPlane(earlyRouteIsOver, kamaji.Scaler.EndEarlyRoute)
	return steps.Do("EndEarlyRoute", end, backupsv1alpha1.ReasonWaking,
		"removing publishNotReadyAddresses from the Service of %s", s.Checkpoint.Subject())
}
