package cozystack

import (
	"context"
	"fmt"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

const (
	// requeueInterval is how often a blocked object is reconciled again.
	requeueInterval = 5 * time.Second
	// newJobInterval is how often a job that is younger than admissionLag is probed again.
	newJobInterval = requeueInterval / 10
	// admissionLag is how long the policies may take to see a new job. No warning is emitted before that.
	admissionLag = 10 * time.Second
)

// jobReconciler reconciles jobs that either driver may start. Started returns the cached job and its owner. The job is
// nil if the guard does not apply, for example to a job of another application kind.
type jobReconciler interface {
	Started(ctx context.Context, key types.NamespacedName) (client.Object, JobOwner)
}

// Wrap lets a reconciler run alongside the built-in driver. Each driver finishes the jobs it started, and a new job
// starts only if the takeover policies are effective.
func (g *Guard) Wrap(inner reconcile.Reconciler) reconcile.Reconciler {
	jobs, _ := inner.(jobReconciler)
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		if after := g.delay(ctx, jobs, req.NamespacedName); after > 0 {
			return reconcile.Result{RequeueAfter: after}, nil
		}
		return inner.Reconcile(ctx, req)
	})
}

// WrapExclusive suspends a reconciler while the built-in driver is running, regardless of the policies. It is for
// reconcilers that do that driver's work.
func (g *Guard) WrapExclusive(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		if g.DriverRunning() {
			return reconcile.Result{RequeueAfter: requeueInterval}, nil
		}
		return inner.Reconcile(ctx, req)
	})
}

// delay returns how long to postpone the reconcile, or 0 to run it now.
func (g *Guard) delay(ctx context.Context, jobs jobReconciler, key types.NamespacedName) time.Duration {
	// why is the reason that a new job must wait. A hand-back is one: the chart is being uninstalled, or etcd jobs are
	// returning to the built-in driver.
	why := g.HandBackMessage(ctx)
	if why == "" && !g.DriverRunning() {
		return 0
	}
	if jobs == nil {
		// This reconciler handles no jobs. It waits only while new jobs are blocked.
		if g.Blocked(ctx) != "" {
			return requeueInterval
		}
		return 0
	}

	job, owner := jobs.Started(ctx, key)
	if job == nil {
		return 0
	}
	switch owner {
	case ThisController, Finished:
		return 0
	case OtherDriver:
		return requeueInterval
	}

	// No driver has started the job yet.
	if g.Blocked(ctx) != "" {
		return requeueInterval
	}
	if why == "" {
		why = g.probeJob(ctx, job)
	}
	if why == "" {
		return 0
	}

	age := g.Now().Sub(job.GetCreationTimestamp().Time)
	if age < admissionLag {
		return newJobInterval
	}
	g.Events.Eventf(job, nil, corev1.EventTypeWarning, ReasonHeldBack, "Guard", "This job cannot start: %s", why)
	return requeueInterval
}

// Blocked returns why no new job can start, or "".
func (g *Guard) Blocked(ctx context.Context) string {
	if !g.DriverRunning() {
		return g.unblock(ctx)
	}

	problem := g.probePolicy(ctx)
	lease := g.heldLease.Load()
	switch {
	case problem == "":
		return g.unblock(ctx)
	case lease == nil:
		return "the Lease of Cozystack's built-in driver has not been read yet"
	}

	why := fmt.Sprintf("Cozystack's built-in driver is running (Lease %s held by %s), and %s: "+
		"set takeover.enabled in the chart etcd-controller, or scale that driver to 0 and then delete the Lease. "+
		"After an install, this lasts only until the controller passes its other readiness checks",
		LeaseName, holderOf(lease), problem)
	if !g.blocked.Swap(true) {
		log.FromContext(ctx).Info("the backup controllers start no new jobs: " + why)
		g.Events.Eventf(lease, nil, corev1.EventTypeWarning, ReasonBuiltInDriverRunning, "Guard",
			"The backup controllers of cozy-etcd start no new jobs: %s", why)
	}
	return why
}

// unblock logs the end of a block once. It returns "", the result of Blocked when new jobs can start.
func (g *Guard) unblock(ctx context.Context) string {
	if g.blocked.Swap(false) {
		log.FromContext(ctx).Info("the backup controllers start new jobs again")
	}
	return ""
}

// Check is a healthz.Checker that fails while new jobs are blocked.
func (g *Guard) Check(r *http.Request) error {
	if why := g.Blocked(r.Context()); why != "" {
		return fmt.Errorf("the backup controllers start no new jobs: %s", why)
	}
	return nil
}
