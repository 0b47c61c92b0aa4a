package main

import (
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// leaderElectionID names the Lease in the controller's namespace.
const leaderElectionID = "etcd-controller.cozy-etcd.io"

// +kubebuilder:rbac:groups=events.k8s.io,resources=events,verbs=create;patch
// The events of the leader election are of the core group.
// +kubebuilder:rbac:groups="",resources=events,namespace=system,verbs=create;patch
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,namespace=system,verbs=create
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=etcd-controller.cozy-etcd.io,namespace=system,verbs=get;update

func newManager(config *rest.Config, o options) (ctrl.Manager, error) {
	config.UserAgent = "etcd-controller"
	// Rely on the server's API Priority and Fairness. A client-side limit would only hide where time is spent.
	config.QPS = -1
	stop := 30 * time.Second
	w := &watchHealth{gracePeriod: watchGracePeriod}
	backfill, kinds := jobcache.NewBackfill(time.Now()), &jobcache.StartupMapper{}
	mgr, err := ctrl.NewManager(config, ctrl.Options{
		Scheme:                        api.NewScheme(),
		Metrics:                       metricsserver.Options{BindAddress: o.metricsAddress},
		HealthProbeBindAddress:        o.healthAddress,
		LeaderElection:                o.leaderElect,
		LeaderElectionID:              leaderElectionID,
		LeaderElectionNamespace:       o.namespace,
		LeaderElectionReleaseOnCancel: true,
		GracefulShutdownTimeout:       &stop,
		Controller:                    ctrlconfig.Controller{CacheSyncTimeout: cacheSyncTimeout},
		Client:                        jobcache.ClientOptions(),
		NewClient:                     actionlog.NewClient,
		MapperProvider:                kinds.Provide,
		Cache: cache.Options{
			ByObject:         cacheSelectors(o.namespace),
			DefaultTransform: trim,
			NewInformer:      backfill.NewInformer,
			// Otherwise a cache that never syncs would show only in the log.
			DefaultWatchErrorHandler: w.failed,
		},
	})
	if err != nil {
		return nil, fmt.Errorf("set up the manager: %w", err)
	}
	kinds.CacheCreated()
	if err := mgr.AddHealthzCheck("ping", healthz.Ping); err != nil {
		return nil, err
	}
	if err := mgr.AddReadyzCheck("watches", w.check); err != nil {
		return nil, err
	}
	if err := backfill.SetupWithManager(mgr); err != nil {
		return nil, err
	}
	if err := setupResourceChecks(mgr); err != nil {
		return nil, err
	}
	return mgr, setup(mgr, o, w)
}

// setupResourceChecks adds the readiness checks for memory and caches.
func setupResourceChecks(mgr ctrl.Manager) error {
	m, f := newMemoryCheck(), &cacheSync{cache: mgr.GetCache(), elected: mgr.Elected()}
	return errors.Join(mgr.Add(m), mgr.AddReadyzCheck("memory", m.check), mgr.Add(f), mgr.AddReadyzCheck("caches", f.check))
}

// setupStateMetrics adds the metrics that are computed from the cache.
func setupStateMetrics(mgr ctrl.Manager) error {
	served := func(kinds []schema.GroupVersionKind) bool { return len(missingKinds(mgr.GetRESTMapper(), kinds)) == 0 }
	c := &state.Collector{Cache: mgr.GetCache(), Registry: ctrlmetrics.Registry, Ops: served(opsKinds), GitOps: served(gitopsKinds)}
	c.Autoscalers, c.Protections = served(autoscalerKinds), served(protectionKinds)
	if served(kamajiKinds) {
		c.Kamaji = metadata.NewForConfigOrDie(mgr.GetConfig()) // the manager has made its own clients from it
	}
	return mgr.Add(c)
}

// add registers a controller with the manager.
func add(mgr ctrl.Manager, name string, c interface{ SetupWithManager(ctrl.Manager) error }) error {
	if err := c.SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up %s: %w", name, err)
	}
	return nil
}

// setup adds the guard against Cozystack's built-in driver, and all controllers.
func setup(mgr ctrl.Manager, o options, w *watchHealth) error {
	g := &cozystack.Guard{
		Client: mgr.GetClient(), Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now,
		DriverNamespace: o.builtInDriver, ControllerNamespace: o.namespace,
	}
	if err := add(mgr, "the guard", g); err != nil {
		return err
	}
	if err := mgr.AddReadyzCheck("stock-driver", g.Check); err != nil {
		return err
	}
	if err := mgr.AddReadyzCheck("kinds", kindsServed(mgr.GetRESTMapper())); err != nil {
		return err
	}
	waiting := missingKinds(mgr.GetRESTMapper(), optionalKinds())
	if err := mgr.Add(&kindWatcher{mapper: mgr.GetRESTMapper(), waiting: waiting, apis: mgr.GetCache(), every: kindsRecheck}); err != nil {
		return err
	}
	leases, err := lock.NewCache(mgr, w.failed)
	if err != nil {
		return err
	}
	if err := setupBackups(mgr, o, leases, g); err != nil {
		return err
	}
	if err := setupPlans(mgr, o, g.Wrap); err != nil {
		return err
	}
	if err := setupRetention(mgr, o, g.Wrap); err != nil {
		return err
	}
	locks := &lock.Store{Client: mgr.GetClient(), Leases: mgr.GetAPIReader(), Live: mgr.GetAPIReader(), Now: time.Now}
	fences := &lock.FenceReconciler{Store: locks, Leases: leases, Events: mgr.GetEventRecorder("etcd-controller"), Wrap: g.Wrap}
	if err := add(mgr, "the fence controller", fences); err != nil {
		return err
	}
	v, err := newVerifier(mgr.GetAPIReader(), o)
	if err != nil {
		return err
	}
	v.Credentials = copier(mgr, o)
	err = errors.Join(setupOps(mgr, o, leases, v, g), setupGitOps(mgr, o, leases), setupEndedPods(mgr, o), setupStateMetrics(mgr))
	if err != nil {
		return err
	}
	if err := errors.Join(setupVerification(mgr, o, v, g.Wrap), setupProtections(mgr, o)); err != nil {
		return err
	}
	return setupRestores(mgr, o, leases, v, g.Wrap)
}
