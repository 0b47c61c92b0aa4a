package ratelimit

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// raceRetries is how often a reconcile may lose a race in a row before that is an error. These retries take at least
// five seconds, which is enough for a cache to catch up. An object that is still missing or conflicting by then is a
// real problem.
const raceRetries = 10

// retry handles a failed reconcile. It returns only real errors, because controller-runtime logs each returned error
// and counts it in controller_runtime_reconcile_errors_total. Expected errors are retried with the same backoff, and
// logged at the debug level.
func (b *backoff) retry(ctx context.Context, request reconcile.Request, err error) (reconcile.Result, error) {
	failures := b.countFailures(request, err)
	mayBeRace := failures <= raceRetries
	expected := func(err error) bool {
		if isWait(err) {
			return true
		}
		return mayBeRace && isRace(err)
	}
	shuttingDown := errors.Is(ctx.Err(), context.Canceled) // the next leader repeats the reconcile
	if shuttingDown || allCauses(err, expected) {
		log.FromContext(ctx).V(1).Info("retrying", "cause", err.Error())
		return reconcile.Result{RequeueAfter: b.When(request)}, nil
	}
	return reconcile.Result{}, err
}

// countFailures records the result of a reconcile, and returns how many reconciles have failed in a row. A success or a
// wait resets the count. NumRequeues cannot replace this count. It includes waits, and a success does not reset it at
// once.
func (b *backoff) countFailures(request reconcile.Request, err error) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil || allCauses(err, isWait) {
		delete(b.failures, request)
		return 0
	}
	b.failures[request]++
	return b.failures[request]
}

// isWait reports whether the error is a wait for something outside the controller, which may take any time.
func isWait(err error) bool {
	return fault.ClassOf(err) == fault.Waiting || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}

// isRace reports whether the reconcile may have worked on an outdated view.
func isRace(err error) bool {
	return fault.ClassOf(err) == fault.Conflict ||
		apierrors.IsConflict(err) ||
		apierrors.IsAlreadyExists(err) ||
		apierrors.IsNotFound(err)
}

// allCauses reports whether err matches. If err joins several errors, all of them must match, so that an expected error
// does not hide a real error.
func allCauses(err error, matches func(error) bool) bool {
	var joined interface{ Unwrap() []error }
	if !errors.As(err, &joined) {
		return matches(err)
	}
	for _, part := range joined.Unwrap() {
		if !allCauses(part, matches) {
			return false
		}
	}
	return true
}
