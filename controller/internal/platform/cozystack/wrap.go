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
	// recheck is how often what is held back is looked at again.
	recheck = 5 * time.Second
	// lag is how long the API server may take to know a new job before somebody has to hear of it.
	lag = 10 * time.Second
)

// jobs is a reconciler of jobs that either driver may begin. It gives a job as the cache has it; nil where the guard has no say, as over jobs of other kinds.
type jobs interface {
	Begun(ctx context.Context, key types.NamespacedName) (client.Object, By)
}

// Wrap lets a reconciler work beside the driver: a job that either has begun it also ends, and new ones need the fence.
func (g *Guard) Wrap(inner reconcile.Reconciler) reconcile.Reconciler {
	work, _ := inner.(jobs)
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		if again := g.hold(ctx, work, req.NamespacedName); again > 0 {
			return reconcile.Result{RequeueAfter: again}, nil
		}
		return inner.Reconcile(ctx, req)
	})
}

// WrapAlone keeps a reconciler off while the driver is alive, whatever the fence: it does that one's work.
func (g *Guard) WrapAlone(inner reconcile.Reconciler) reconcile.Reconciler {
	return reconcile.Func(func(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
		if g.Alive() {
			return reconcile.Result{RequeueAfter: recheck}, nil
		}
		return inner.Reconcile(ctx, req)
	})
}

// hold is how long something is to be left alone.
func (g *Guard) hold(ctx context.Context, work jobs, key types.NamespacedName) time.Duration {
	why := g.HandingBack(ctx)
	switch {
	case why == "" && !g.Alive():
		return 0
	case work == nil && g.Blocked(ctx) != "":
		return recheck
	case work == nil:
		return 0
	}
	job, by := work.Begun(ctx, key)
	switch {
	case job == nil, by == Us, by == Over:
		return 0
	case by == Other, g.Blocked(ctx) != "":
		return recheck
	}
	if why == "" {
		why = g.unfencedJob(ctx, job)
	}
	switch {
	case why == "":
		return 0
	case g.Now().Sub(job.GetCreationTimestamp().Time) < lag:
		return recheck / 10
	}
	g.Events.Eventf(job, nil, corev1.EventTypeWarning, ReasonHeldBack, "Guard", "This job does not begin: %s", why)
	return recheck
}

// Blocked says why no new job is begun; empty where nothing is in the way.
func (g *Guard) Blocked(ctx context.Context) string {
	if !g.Alive() {
		return g.on(ctx)
	}
	problem := g.unfenced(ctx)
	lease := g.holder.Load()
	switch {
	case problem == "":
		return g.on(ctx)
	case lease == nil:
		return "the Lease of Cozystack's driver has not been looked at yet"
	}
	why := fmt.Sprintf("Cozystack's backup strategy driver is alive (Lease %s held by %s), and %s: set takeover.enabled of the chart etcd-controller; or scale that driver to 0, and then delete the Lease",
		LeaseName, holderOf(lease), problem)
	if !g.off.Swap(true) {
		log.FromContext(ctx).Info("the backup controllers begin nothing new: " + why)
		g.Events.Eventf(lease, nil, corev1.EventTypeWarning, ReasonStockDriverAlive, "Guard", "The backup controllers of cozy-etcd begin nothing new: %s", why)
	}
	return why
}

func (g *Guard) on(ctx context.Context) string {
	if g.off.Swap(false) {
		log.FromContext(ctx).Info("the backup controllers begin new jobs again")
	}
	return ""
}

// Check is the readiness detail (healthz.Checker).
func (g *Guard) Check(r *http.Request) error {
	if why := g.Blocked(r.Context()); why != "" {
		return fmt.Errorf("the backup controllers begin nothing new: %s", why)
	}
	return nil
}
