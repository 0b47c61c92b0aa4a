package main

import (
	"errors"
	"fmt"
	"time"

	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// leaderElectionID names the Lease in the controller's namespace.
const leaderElectionID = "etcd-controller.cozy-etcd.io"

// noClientRateLimit as the QPS of a rest.Config disables client-side rate limiting.
const noClientRateLimit = -1

// +kubebuilder:rbac:groups=events.k8s.io,resources=events,verbs=create;patch
// The events of the leader election are of the core group.
// +kubebuilder:rbac:groups="",resources=events,namespace=system,verbs=create;patch
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,namespace=system,verbs=create
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=etcd-controller.cozy-etcd.io,namespace=system,verbs=get;update

func newManager(config *rest.Config, o options) (ctrl.Manager, error) {
	config.UserAgent = "etcd-controller"
	// Rely on the server's API Priority and Fairness. A client-side limit would only hide where time is spent.
	config.QPS = noClientRateLimit

	watches := &watchHealth{gracePeriod: watchGracePeriod}
	backfill := jobcache.NewBackfill(time.Now())
	kinds := &jobcache.StartupMapper{}
	mgr, err := ctrl.NewManager(config, ctrl.Options{
		Scheme:                        api.NewScheme(),
		Metrics:                       metricsserver.Options{BindAddress: o.metricsAddress},
		HealthProbeBindAddress:        o.healthAddress,
		PprofBindAddress:              o.pprofAddress,
		LeaderElection:                o.leaderElect,
		LeaderElectionID:              leaderElectionID,
		LeaderElectionNamespace:       o.namespace,
		LeaderElectionReleaseOnCancel: true,
		GracefulShutdownTimeout:       new(30 * time.Second),
		Controller:                    ctrlconfig.Controller{CacheSyncTimeout: cacheSyncTimeout},
		Client:                        jobcache.ClientOptions(),
		NewClient:                     actionlog.NewClient,
		MapperProvider:                kinds.Provide,
		Cache: cache.Options{
			ByObject:         cacheSelectors(o.namespace),
			DefaultTransform: trim,
			NewInformer:      backfill.NewInformer,
			// Otherwise a cache that never syncs would show only in the log.
			DefaultWatchErrorHandler: watches.failed,
		},
	})
	if err != nil {
		return nil, fmt.Errorf("set up the manager: %w", err)
	}
	kinds.CacheCreated()

	memory := newMemoryCheck()
	caches := &cacheSync{cache: mgr.GetCache(), elected: mgr.Elected()}
	// The takeover keeps Cozystack's built-in driver from starting etcd jobs. The takeover begins once this controller
	// is ready.
	takeover := &cozystack.Activator{
		Client:    mgr.GetClient(),
		Reader:    deps.Uncached{Reader: mgr.GetAPIReader()},
		Namespace: o.namespace,
		Ready:     []healthz.Checker{watches.check, memory.check, caches.checkSynced, kindsServed(mgr.GetRESTMapper())},
	}
	return mgr, errors.Join(
		mgr.AddHealthzCheck("ping", healthz.Ping),
		mgr.AddReadyzCheck("watches", watches.check),
		mgr.Add(memory),
		mgr.AddReadyzCheck("memory", memory.check),
		mgr.Add(caches),
		mgr.AddReadyzCheck("caches", caches.check),
		mgr.Add(takeover),
		backfill.SetupWithManager(mgr),
		newWiring(mgr, o).setup(watches),
	)
}
