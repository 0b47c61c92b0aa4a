package planning

import (
	"cmp"
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
)

// Await calls obstacle until that returns "" or a lasting error. After --timeout, it also returns the last obstacle.
func (p *Planner) Await(ctx context.Context, obstacle func(context.Context) (string, error)) (string, error) {
	var last string
	cleared := func(ctx context.Context) (bool, error) {
		current, err := obstacle(ctx)
		if serverIsBusy(err) {
			last = command.Explain(err)
			return false, nil
		}
		last = cmp.Or(current, last)
		return current == "", err
	}
	const immediately = true
	err := wait.PollUntilContextTimeout(ctx, time.Second, p.Timeout, immediately, cleared)

	interruptedByUser := ctx.Err() != nil
	timedOut := wait.Interrupted(err) || errors.Is(err, context.DeadlineExceeded)
	if timedOut && !interruptedByUser {
		return last, err
	}
	return "", err
}

// serverIsBusy reports whether the API server has failed a request that may succeed when it is repeated.
func serverIsBusy(err error) bool {
	overloaded := apierrors.IsTooManyRequests(err) || apierrors.IsServiceUnavailable(err)
	timedOut := apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err)
	return overloaded || timedOut || apierrors.IsInternalError(err)
}

// HelmReleaseMessage returns what Flux says about a release that has not been installed, as the continuation of a
// sentence. It returns "" if Flux says nothing.
func (p *Planner) HelmReleaseMessage(ctx context.Context, name client.ObjectKey) string {
	release := &fluxv2.HelmRelease{}
	if err := p.Reader.Get(ctx, name, release); err != nil {
		return ""
	}
	ready := meta.FindStatusCondition(release.Status.Conditions, fluxv2.ConditionReady)
	if ready == nil {
		return ""
	}
	return ", and its HelmRelease reports: " + ready.Message
}
