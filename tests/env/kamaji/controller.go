// Package kamaji is a fake of the parts of Kamaji that affect etcd. It validates DataStores. For each
// TenantControlPlane it signs a client certificate, creates an etcd user, role and key prefix, and maintains
// placeholder Pods. No API server runs in those Pods.
package kamaji

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/managed"
)

// Mode selects the Kamaji generation to simulate.
type Mode int

const (
	// Current is 26.9.4-edge. A DataStore may reference missing Secrets, and becomes ready once they exist. When
	// its CA changes, tenants get new certificates and their API servers are restarted.
	Current Mode = iota
	// Older is up to 26.3.1. A webhook rejects a DataStore whose Secrets are missing, and running API servers keep
	// their old certificate.
	Older
	// Unwatching is 26.3.2 to 26.5. Nothing is rejected, but Secrets are not watched, so a DataStore created before its
	// Secrets stays unready until it is modified.
	Unwatching
)

// Options configures the fake.
type Options struct {
	Config  *rest.Config
	Mode    Mode
	Resolve Resolve // how to reach an endpoint's host
	// Log receives one line per change. It may be nil.
	Log func(format string, args ...any)
}

// Controller is the running fake.
type Controller struct {
	opts    Options
	client  client.Client // uncached
	cache   client.Reader // maps events to the objects that they affect
	cancel  context.CancelFunc
	done    <-chan struct{}
	webhook *webhook

	mu      sync.Mutex
	frozen  bool
	refused map[types.NamespacedName]string // why a tenant could not be set up, for tests
}

// New prepares the fake; Start runs it.
func New(o Options) (*Controller, error) {
	if o.Log == nil {
		o.Log = func(string, ...any) {}
	}
	o.Config = rest.CopyConfig(o.Config)
	o.Config.QPS = -1
	o.Config.UserAgent = "kamaji"
	cl, err := client.New(o.Config, client.Options{Scheme: api.NewScheme()})
	if err != nil {
		return nil, fmt.Errorf("client of the fake Kamaji: %w", err)
	}
	return &Controller{opts: o, client: cl, refused: map[types.NamespacedName]string{}}, nil
}

// Start runs the fake until Stop is called or ctx is cancelled. It returns once the caches have synced.
func (c *Controller) Start(ctx context.Context) error {
	ctx, c.cancel = context.WithCancel(ctx)
	mgr, err := ctrl.NewManager(c.opts.Config, ctrl.Options{
		Scheme:  c.client.Scheme(),
		Metrics: metricsserver.Options{BindAddress: "0"},
	})
	if err == nil {
		err = c.setUp(mgr)
	}
	if err == nil && c.opts.Mode == Older {
		c.webhook, err = startWebhook(ctx, c.client)
	}
	if err != nil {
		c.cancel()
		c.cancel = nil
		return fmt.Errorf("start the fake Kamaji: %w", err)
	}
	if c.done, err = managed.Run(ctx, mgr); err != nil {
		return fmt.Errorf("run the fake Kamaji: %w", err)
	}
	return nil
}

// Stop stops the fake and removes its webhook, so that DataStores can still be created.
func (c *Controller) Stop() {
	if c.cancel == nil {
		return
	}
	if c.webhook != nil {
		c.webhook.stop(c.client)
	}
	c.cancel()
	<-c.done
}

func (c *Controller) setUp(mgr ctrl.Manager) error {
	c.cache = mgr.GetCache()
	skip := true
	options := controller.Options{
		SkipNameValidation:      &skip,
		MaxConcurrentReconciles: 8, // a tenant whose etcd is down blocks a worker until the timeout
		RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](
			100*time.Millisecond, 2*time.Second),
	}

	stores := ctrl.NewControllerManagedBy(mgr).
		Named("fake-datastore").
		For(&kamajiv1alpha1.DataStore{}, builder.WithPredicates(changed)).
		Watches(&kamajiv1alpha1.TenantControlPlane{}, handler.EnqueueRequestsFromMapFunc(storeOfTenant)).
		WithOptions(options)
	tenants := ctrl.NewControllerManagedBy(mgr).
		Named("fake-tenantcontrolplane").
		For(&kamajiv1alpha1.TenantControlPlane{}).
		Owns(&corev1.Secret{}).
		Owns(&appsv1.Deployment{}).
		Watches(&corev1.Pod{}, handler.EnqueueRequestsFromMapFunc(tenantOfPod)).
		Watches(&kamajiv1alpha1.DataStore{}, handler.EnqueueRequestsFromMapFunc(c.tenantsOfStore)).
		WithOptions(options)
	if c.opts.Mode == Current {
		stores.Watches(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(c.storesOfSecret))
		tenants.Watches(&corev1.Secret{}, handler.EnqueueRequestsFromMapFunc(c.tenantsOfSecret))
	}
	if err := stores.Complete(reconcile.Func(c.reconcileStore)); err != nil {
		return err
	}
	return tenants.Complete(reconcile.Func(c.reconcileTenant))
}

// Freeze stops the fake from changing anything until thaw is called, as if Kamaji's Pod were down.
func (c *Controller) Freeze() (thaw func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = true
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.frozen = false
	}
}

func (c *Controller) isFrozen() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.frozen
}

// changed ignores status updates of a DataStore, which would only cause a redundant reconcile.
var changed = predicate.Funcs{UpdateFunc: func(e event.UpdateEvent) bool {
	specChanged := e.ObjectOld.GetGeneration() != e.ObjectNew.GetGeneration()
	annotationsChanged := !maps.Equal(e.ObjectOld.GetAnnotations(), e.ObjectNew.GetAnnotations())
	finalizersChanged := !slices.Equal(e.ObjectOld.GetFinalizers(), e.ObjectNew.GetFinalizers())
	return specChanged || annotationsChanged || finalizersChanged
}}

// storeOfTenant maps a control plane to the DataStore in its status.
func storeOfTenant(_ context.Context, o client.Object) []reconcile.Request {
	tcp, ok := o.(*kamajiv1alpha1.TenantControlPlane)
	if !ok || tcp.Status.Storage.DataStoreName == "" {
		return nil
	}
	return []reconcile.Request{{Name: tcp.Status.Storage.DataStoreName}}
}

func (c *Controller) storesOfSecret(ctx context.Context, secret client.Object) []reconcile.Request {
	list := &kamajiv1alpha1.DataStoreList{}
	if err := c.cache.List(ctx, list); err != nil {
		return nil
	}
	var requests []reconcile.Request
	for i := range list.Items {
		for _, ref := range references(&list.Items[i]) {
			s := ref.ref.SecretReference
			if s != nil && s.Name == secret.GetName() && s.Namespace == secret.GetNamespace() {
				requests = append(requests, reconcile.Request{
					NamespacedName: client.ObjectKeyFromObject(&list.Items[i]),
				})
				break
			}
		}
	}
	return requests
}

func (c *Controller) tenantsOfStore(ctx context.Context, ds client.Object) []reconcile.Request {
	list := &kamajiv1alpha1.TenantControlPlaneList{}
	if err := c.cache.List(ctx, list); err != nil {
		return nil
	}
	var requests []reconcile.Request
	for i := range list.Items {
		if list.Items[i].Spec.DataStore == ds.GetName() {
			requests = append(requests, reconcile.Request{NamespacedName: client.ObjectKeyFromObject(&list.Items[i])})
		}
	}
	return requests
}

func (c *Controller) tenantsOfSecret(ctx context.Context, secret client.Object) []reconcile.Request {
	var requests []reconcile.Request
	for _, store := range c.storesOfSecret(ctx, secret) {
		ds := &kamajiv1alpha1.DataStore{}
		ds.Name = store.Name
		requests = append(requests, c.tenantsOfStore(ctx, ds)...)
	}
	return requests
}
