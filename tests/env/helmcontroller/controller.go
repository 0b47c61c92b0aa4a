// Package helmcontroller is a fake of Flux's helm-controller. It runs Helm for every HelmRelease, and tests can make it
// fail, block or reconcile at any time. It does not implement sources, remote kubeconfigs, impersonation, chart tests
// or post-renderers.
package helmcontroller

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
	"github.com/cozy-etcd/cozy-etcd/tests/env/managed"
)

// Mode selects the Flux generation to simulate.
type Mode int

const (
	// ServerSide is Flux 2.7 and later, with Helm 4: server-side apply with force unless a release says otherwise,
	// readiness by kstatus.
	ServerSide Mode = iota
	// ClientSide is Flux before 2.7, with Helm 3: patches computed from the old and the new manifest.
	ClientSide
)

// Options configures the fake.
type Options struct {
	Config *rest.Config
	Mode   Mode
	// Charts maps the name in spec.chart.spec.chart or spec.chartRef.name to a chart's directory.
	Charts map[string]string
	// Log receives one line per action. It may be nil.
	Log func(format string, args ...any)
}

// Controller is the running fake.
type Controller struct {
	opts   Options
	sdk    *sdk
	client client.Client // uncached: with a stale status, our own release would look unmanaged
	faults faults.Set[Point]

	mu     sync.Mutex
	charts map[string]string
	locks  map[types.NamespacedName]*sync.Mutex

	cancel context.CancelFunc
	done   <-chan struct{}
}

// New prepares the fake; Start runs it.
func New(o Options) (*Controller, error) {
	if o.Log == nil {
		o.Log = func(string, ...any) {}
	}
	sdk, err := newSDK(o.Config)
	if err != nil {
		return nil, err
	}

	cl, err := client.New(sdk.config, client.Options{Scheme: api.NewScheme(), Mapper: sdk.mapper})
	if err != nil {
		return nil, fmt.Errorf("client of the fake helm-controller: %w", err)
	}
	c := &Controller{
		opts:   o,
		sdk:    sdk,
		client: cl,
		charts: map[string]string{},
		locks:  map[types.NamespacedName]*sync.Mutex{},
	}
	maps.Copy(c.charts, o.Charts)
	return c, nil
}

// Start runs the fake until Stop is called or ctx is cancelled. It returns once the caches have synced.
func (c *Controller) Start(ctx context.Context) error {
	ctx, c.cancel = context.WithCancel(ctx)
	mgr, err := ctrl.NewManager(c.sdk.config, ctrl.Options{
		Scheme:  c.client.Scheme(),
		Metrics: metricsserver.Options{BindAddress: "0"},
	})
	if err != nil {
		c.cancel()
		c.cancel = nil
		return fmt.Errorf("manager of the fake helm-controller: %w", err)
	}

	skip := true
	err = ctrl.NewControllerManagedBy(mgr).
		Named("fake-helmrelease").
		For(&fluxv2.HelmRelease{}, builder.WithPredicates(reconcileTriggers)).
		WithOptions(controller.Options{
			MaxConcurrentReconciles: 4,
			SkipNameValidation:      &skip,
			RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](
				200*time.Millisecond, 30*time.Second),
		}).
		Complete(reconcile.Func(c.reconcile))
	if err != nil {
		c.cancel()
		c.cancel = nil
		return fmt.Errorf("controller of the fake helm-controller: %w", err)
	}
	if c.done, err = managed.Run(ctx, mgr); err != nil {
		return fmt.Errorf("run the fake helm-controller: %w", err)
	}
	return nil
}

// Stop stops the fake and waits for the action in progress.
func (c *Controller) Stop() {
	if c.cancel != nil {
		c.cancel()
		<-c.done
	}
}

// SetChart maps a chart name to another directory. Releases pick it up at their next interval.
func (c *Controller) SetChart(name, path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.charts[name] = path
}

// lock serializes the actions on one release.
func (c *Controller) lock(key types.NamespacedName) (unlock func()) {
	c.mu.Lock()
	l := c.locks[key]
	if l == nil {
		l = &sync.Mutex{}
		c.locks[key] = l
	}
	c.mu.Unlock()
	l.Lock()
	return l.Unlock
}
