// Package cozystack integrates with the Cozystack platform. It looks up the state of applications, coordinates with
// Cozystack's built-in backup driver, and hands etcd jobs back to that driver.
//
// Both drivers act on the same objects, and two restores of one cluster would delete it twice. The takeover policies
// are admission policies that reserve etcd jobs for this controller. If they are active, both drivers run and each
// finishes the jobs it started. Otherwise this controller starts no job while the built-in driver is running.
package cozystack

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/source"
)

// LeaseName is the leader-election Lease of Cozystack's backupstrategy-controller.
const LeaseName = "strategy.backups.cozystack.io"

// DefaultNamespace is where Cozystack runs that controller.
const DefaultNamespace = "cozy-backup-controller"

// Reasons of the events on the Lease and on a waiting job.
const (
	ReasonBuiltInDriverRunning = "StockDriverAlive"
	ReasonHeldBack             = "HeldBack"
)

const (
	// initialWatch is how long an apparently abandoned Lease is watched at startup. A running driver renews it every 2
	// seconds, whatever its clock shows.
	initialWatch = 5 * time.Second
	// gracePeriod is how long the driver still counts as running after its Lease has expired. After a node failure,
	// Kubernetes takes more than five minutes to reschedule the driver. The driver then resumes its work, possibly in
	// the middle of one of our restores.
	gracePeriod = 10 * time.Minute
)

// Guard watches the built-in driver's Lease. The driver counts as running until the Lease has been read.
type Guard struct {
	Client client.Client
	Events events.EventRecorder
	Now    func() time.Time
	// DriverNamespace is where the built-in driver runs. A Lease elsewhere is ignored, because any tenant can create
	// one.
	DriverNamespace string
	// ControllerNamespace is where this controller runs.
	ControllerNamespace string

	heldLease atomic.Pointer[coordinationv1.Lease]
	synced    atomic.Bool
	blocked   atomic.Bool // new jobs are blocked, and that has been logged

	lastRenewal renewal // only Reconcile uses it, which has one worker

	// probe caches the result of probePolicy.
	probe struct {
		sync.Mutex
		at      time.Time
		problem string
	}
}

// renewal is when this process first observed a renewTime. The driver's clock may differ from ours.
type renewal struct {
	renewTime  time.Time
	observedAt time.Time
	first      bool // the Lease has not been observed to change
}

// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=strategy.backups.cozystack.io,verbs=get;list;watch

// SetupWithManager starts the watch. The manager's cache must select the Lease by name (see the manager's options).
func (g *Guard) SetupWithManager(mgr ctrl.Manager) error {
	named := predicate.NewPredicateFuncs(func(o client.Object) bool {
		return o.GetName() == LeaseName && o.GetNamespace() == g.DriverNamespace
	})
	// No event arrives for a Lease that does not exist, so one reconcile is requested at the start.
	atStart := source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[ctrl.Request]) error {
		queue.Add(ctrl.Request{Namespace: g.DriverNamespace, Name: LeaseName})
		return nil
	})

	// The guard needs no leader election, because standby replicas also report whether they would be blocked.
	return ctrl.NewControllerManagedBy(mgr).
		Named("stock-driver-guard").
		WithOptions(controller.Options{NeedLeaderElection: new(false)}).
		For(&coordinationv1.Lease{}, builder.WithPredicates(named)).
		WatchesRawSource(atStart).
		Complete(g)
}

// Reconcile runs at the start, when the Lease changes and when it would expire.
func (g *Guard) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	until, err := g.refresh(ctx)
	g.Blocked(ctx) // logs a change and emits the event
	return ctrl.Result{RequeueAfter: until}, err
}

// refresh reads the Lease from the cache and returns how long its holder still counts as running, or 0 if it has none.
// It records the holder for DriverRunning.
func (g *Guard) refresh(ctx context.Context) (time.Duration, error) {
	var leases coordinationv1.LeaseList
	if err := g.Client.List(ctx, &leases); err != nil {
		return 0, fmt.Errorf("look up the Lease %s of Cozystack's built-in driver: %w", LeaseName, err)
	}
	for i := range leases.Items {
		lease := &leases.Items[i]
		if lease.Namespace != g.DriverNamespace {
			if !g.synced.Load() {
				log.FromContext(ctx).Info("ignoring a Lease with the name of Cozystack's built-in driver in "+
					"another namespace; if the driver runs there, set --stock-driver-namespace", "namespace",
					lease.Namespace)
			}
			continue
		}

		left, certain := g.remaining(lease)
		// At startup, the Guard stays unsynced until the result is certain. The driver counts as running meanwhile.
		if !certain && !g.synced.Load() {
			return left, nil
		}
		if left > 0 && certain {
			g.synced.Store(true)
			g.setHolder(ctx, lease)
			return left, nil
		}
	}

	g.synced.Store(true)
	if g.heldLease.Swap(nil) != nil {
		log.FromContext(ctx).Info("Cozystack's built-in driver has stopped")
	}
	return 0, nil
}

// remaining returns how long the Lease's holder still counts as running, measured from when this process saw the Lease
// change. The first observation has to rely on renewTime. If that is long ago, the result is uncertain until
// initialWatch has passed.
func (g *Guard) remaining(lease *coordinationv1.Lease) (left time.Duration, certain bool) {
	spec := lease.Spec
	isHeld := ptr.Deref(spec.HolderIdentity, "") != "" && spec.RenewTime != nil
	if lease.Name != LeaseName || !isHeld {
		return 0, true
	}

	now := g.Now()
	renewTime := spec.RenewTime.Time
	if !g.lastRenewal.renewTime.Equal(renewTime) {
		first := g.lastRenewal.observedAt.IsZero()
		g.lastRenewal = renewal{renewTime: renewTime, observedAt: now, first: first}
	}

	last := g.lastRenewal
	since := last.observedAt
	if last.first && renewTime.Before(since) {
		since = renewTime
	}
	duration := time.Duration(ptr.Deref(spec.LeaseDurationSeconds, 0)) * time.Second
	left = since.Add(duration + gracePeriod).Sub(now)

	looksAbandoned := last.first && left <= 0
	watchLeft := last.observedAt.Add(initialWatch).Sub(now)
	if looksAbandoned && watchLeft > 0 {
		return watchLeft, false
	}
	return left, true
}

func (g *Guard) setHolder(ctx context.Context, lease *coordinationv1.Lease) {
	if before := g.heldLease.Swap(lease); before == nil || holderOf(before) != holderOf(lease) {
		log.FromContext(ctx).Info("Cozystack's built-in driver is running", "lease", lease.Namespace+"/"+lease.Name,
			"holder", holderOf(lease))
	}
}

func holderOf(lease *coordinationv1.Lease) string {
	return lease.Namespace + "/" + *lease.Spec.HolderIdentity
}

// DriverRunning reports whether the built-in driver may be running.
func (g *Guard) DriverRunning() bool { return !g.synced.Load() || g.heldLease.Load() != nil }
