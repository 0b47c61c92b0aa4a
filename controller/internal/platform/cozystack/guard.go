// Package cozystack keeps Cozystack's own strategy driver and the backup controllers out of each other's way: both act on the same objects, and two drivers on one cluster would
// delete it twice. Where admission policies leave etcds to us, both run, and each ends what it has begun; without them, the controllers begin nothing while that driver is alive.
package cozystack

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
)

// LeaseName is the leader-election Lease of Cozystack's backupstrategy-controller.
const LeaseName = "strategy.backups.cozystack.io"

// DefaultNamespace is where Cozystack runs that controller.
const DefaultNamespace = "cozy-backup-controller"

// Reasons of events: on the Lease, and on a job that waits.
const (
	ReasonStockDriverAlive = "StockDriverAlive"
	ReasonHeldBack         = "HeldBack"
)

const (
	// firstSight is how long a Lease that looks abandoned is watched at first: a driver that lives renews it every 2 seconds, whatever its clock says.
	firstSight = 5 * time.Second
	// patience is how long after the end of its Lease the driver counts as gone. Where its node fails, Kubernetes takes more than five minutes to start it on another,
	// and then it goes on with what it was doing, as with a restore that ours would be in the middle of.
	patience = 10 * time.Minute
)

// Guard watches the Lease. The driver counts as alive until the first look at it.
type Guard struct {
	Client client.Client
	Events events.EventRecorder
	Now    func() time.Time
	// Namespace is the driver's. A Lease of that name anywhere else counts for nothing, as any tenant can make one.
	Namespace string
	// Own is the namespace of this controller.
	Own string

	holder atomic.Pointer[coordinationv1.Lease]
	synced atomic.Bool
	off    atomic.Bool // and it was said

	mu        sync.Mutex
	sightings map[types.NamespacedName]sighting

	fence struct {
		sync.Mutex
		asked   time.Time
		problem string
	}
}

// sighting is when a state of the Lease was seen first, by the clock of this process. The driver's clock may be another.
type sighting struct {
	renewed time.Time
	at      time.Time
	first   bool // nobody has seen it change
}

// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=strategy.backups.cozystack.io,verbs=get;list;watch

// SetupWithManager starts the watch. The manager's cache must select the Lease by name (see the manager's options).
func (g *Guard) SetupWithManager(mgr ctrl.Manager) error {
	named := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetName() == LeaseName && o.GetNamespace() == g.Namespace })
	if err := mgr.Add(&firstLook{g}); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).Named("stock-driver-guard").
		WithOptions(controller.Options{NeedLeaderElection: ptr.To(false)}).
		For(&coordinationv1.Lease{}, builder.WithPredicates(named)).Complete(g)
}

// firstLook opens the guard once the cache shows that there is no such Lease at all.
type firstLook struct{ g *Guard }

// NeedLeaderElection implements manager.LeaderElectionRunnable: a replica that waits for the Lease must know too whether it would be free to work.
func (*firstLook) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (f *firstLook) Start(ctx context.Context) error {
	_, err := f.g.look(ctx)
	return err
}

// Reconcile looks again whenever the Lease changes, and when it would expire.
func (g *Guard) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	until, err := g.look(ctx)
	g.Blocked(ctx) // says so
	return ctrl.Result{RequeueAfter: until}, err
}

// look reads the Lease from the cache and returns how long the current holder is trusted to live; 0 means that nobody holds it.
func (g *Guard) look(ctx context.Context) (time.Duration, error) {
	var leases coordinationv1.LeaseList
	if err := g.Client.List(ctx, &leases); err != nil {
		return 0, fmt.Errorf("look for the Lease %s of Cozystack's driver: %w", LeaseName, err)
	}
	for i := range leases.Items {
		lease := &leases.Items[i]
		if lease.Namespace != g.Namespace {
			if !g.synced.Load() {
				log.FromContext(ctx).Info("a Lease of the name of Cozystack's driver counts for nothing here; if the driver does run there, set --stock-driver-namespace", "namespace", lease.Namespace)
			}
			continue
		}
		left, sure := g.alive(lease)
		if !sure && !g.synced.Load() {
			return left, nil
		}
		if left > 0 && sure {
			g.synced.Store(true)
			g.close(ctx, lease)
			return left, nil
		}
	}
	g.synced.Store(true)
	if g.holder.Swap(nil) != nil {
		log.FromContext(ctx).Info("Cozystack's backup strategy driver is gone")
	}
	return 0, nil
}

// alive tells how long the Lease's holder is trusted to live, by how long ago this process saw the Lease change. At first sight its own time has to do; where
// that is long ago the answer is not sure before a while has passed without a change.
func (g *Guard) alive(lease *coordinationv1.Lease) (left time.Duration, sure bool) {
	s := lease.Spec
	if lease.Name != LeaseName || s.HolderIdentity == nil || *s.HolderIdentity == "" || s.RenewTime == nil {
		return 0, true
	}
	lasts := time.Duration(ptr.Deref(s.LeaseDurationSeconds, 0)) * time.Second
	now := g.Now()
	seen := g.sight(types.NamespacedName{Namespace: lease.Namespace, Name: lease.Name}, s.RenewTime.Time, now)
	since := seen.at
	if seen.first && s.RenewTime.Time.Before(since) {
		since = s.RenewTime.Time
	}
	left = since.Add(lasts + patience).Sub(now)
	if watch := seen.at.Add(firstSight).Sub(now); seen.first && left <= 0 && watch > 0 {
		return watch, false
	}
	return left, true
}

func (g *Guard) sight(lease types.NamespacedName, renewed, now time.Time) sighting {
	g.mu.Lock()
	defer g.mu.Unlock()
	seen, known := g.sightings[lease]
	if !known || !seen.renewed.Equal(renewed) {
		if g.sightings == nil {
			g.sightings = map[types.NamespacedName]sighting{}
		}
		seen = sighting{renewed: renewed, at: now, first: !known}
		g.sightings[lease] = seen
	}
	return seen
}

func (g *Guard) close(ctx context.Context, lease *coordinationv1.Lease) {
	if before := g.holder.Swap(lease); before == nil || holderOf(before) != holderOf(lease) {
		log.FromContext(ctx).Info("Cozystack's backup strategy driver is alive", "lease", lease.Namespace+"/"+lease.Name, "holder", holderOf(lease))
	}
}

func holderOf(lease *coordinationv1.Lease) string {
	return lease.Namespace + "/" + *lease.Spec.HolderIdentity
}

// Alive tells that the driver may be at work.
func (g *Guard) Alive() bool { return !g.synced.Load() || g.holder.Load() != nil }
