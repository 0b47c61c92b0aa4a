package ratelimit

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// raceRetries is how often a reconcile may lose a race in a row before that is an error. These retries take at least five seconds, which
// is enough for a cache to catch up. An object that is still missing or conflicting by then is a real problem.
const raceRetries = 10

// retry handles a failed reconcile. It returns only real errors, which controller-runtime logs and counts in
// controller_runtime_reconcile_errors_total. Expected ones are retried with the same backoff, and logged at the debug level.
func (p *backoff) retry(ctx context.Context, request reconcile.Request, err error) (reconcile.Result, error) {
	failures := p.countFailures(request, err)
	expected := func(err error) bool { return isWait(err) || isRace(err) && failures <= raceRetries }
	shuttingDown := errors.Is(ctx.Err(), context.Canceled) // the next leader repeats the reconcile
	if !shuttingDown && !allCauses(err, expected) {
		return reconcile.Result{}, err
	}
	log.FromContext(ctx).V(1).Info("retrying", "cause", err.Error())
	return reconcile.Result{RequeueAfter: p.When(request)}, nil
}

// countFailures records the result of a reconcile, and returns how many have failed in a row. NumRequeues would also count waits, and
// failures before a recent success.
func (p *backoff) countFailures(request reconcile.Request, err error) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil || allCauses(err, isWait) {
		delete(p.failures, request)
		return 0
	}
	p.failures[request]++
	return p.failures[request]
}

// isWait reports whether the error ends without the controller's doing, however long that takes.
func isWait(err error) bool {
	return fault.ClassOf(err) == fault.Waiting || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}

// isRace reports whether the reconcile may have worked on an outdated view.
func isRace(err error) bool {
	return fault.ClassOf(err) == fault.Conflict || apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
}

// allCauses reports whether err matches, or each of its parts if it joins several. One expected error must not hide a real one.
func allCauses(err error, matches func(error) bool) bool {
	var joined interface{ Unwrap() []error }
	if !errors.As(err, &joined) {
		return matches(err)
	}
	return !slices.ContainsFunc(joined.Unwrap(), func(part error) bool { return !allCauses(part, matches) })
}
