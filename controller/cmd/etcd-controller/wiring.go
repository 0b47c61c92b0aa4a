package main

import (
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/metadata"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"

	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/inventory"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/delegation"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/deletions"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/identities"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/isolation"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/protection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorecleanup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics/statemetrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// wiring adds controllers to a manager. It holds what the controllers share, and collects the errors.
type wiring struct {
	options
	deps.Common
	mgr ctrl.Manager
	err error

	dialer  etcd.NetDialer
	sources location.Resolver
	// copier copies the Secrets of --credentials-source and --dedicated-credentials-source, if those are set.
	copier   *credentials.Copier
	trust    *storeca.Trust
	operator etcdoperator.Capabilities
	// guard coordinates with Cozystack's built-in driver.
	guard *cozystack.Guard

	// newWiring leaves these fields empty, and setup fills them in. leases caches the Leases that serve as locks.
	leases   cache.Cache
	verifier *verifier.Verifier
	kamaji   *kamaji.Index
	backups  *inventory.Inventory
}

func newWiring(mgr ctrl.Manager, o options) *wiring {
	common := deps.FromManager(mgr, "etcd-controller")
	c := common.Client
	uncached := common.Uncached

	w := &wiring{
		options: o,
		mgr:     mgr,
		Common:  common,
		dialer:  etcd.NetDialer{Resolve: o.resolve},
		sources: location.Resolver{Client: c, Reader: uncached},
		copier: &credentials.Copier{
			Client:          c,
			Reader:          uncached,
			Source:          o.credentials,
			DedicatedSource: o.dedicatedSource,
			Namespace:       o.namespace,
		},
		operator: etcdoperator.Capabilities{
			Reader:     uncached,
			Deployment: o.operatorDeployment,
			Mapper:     mgr.GetRESTMapper(),
		},
		guard: &cozystack.Guard{
			Client:              c,
			Events:              common.Events,
			Now:                 time.Now,
			DriverNamespace:     o.builtInDriver,
			ControllerNamespace: o.namespace,
		},
	}
	w.trust = &storeca.Trust{Client: c, Reader: uncached, Bundle: o.storeCA, Namespace: o.namespace}
	return w
}

// setup adds the guard and all controllers.
func (w *wiring) setup(watches *watchHealth) (err error) {
	if w.leases, err = lock.NewCache(w.mgr, watches.failed); err != nil {
		return err
	}
	if w.verifier, err = w.newVerifier(); err != nil {
		return err
	}
	stream, err := inventory.NewStream(w.mgr.GetConfig())
	if err != nil {
		return err
	}
	w.backups = &inventory.Inventory{Metadata: w.mgr.GetCache(), Each: stream.Each}
	w.kamaji = &kamaji.Index{Cache: w.mgr.GetCache(), WatchFailing: watches.anyFailing}

	// List the missing kinds before any controller is set up. If a kind is installed during the setup, a controller may
	// have missed it. The kind is then on this list, so the watcher restarts the process.
	mapper := w.mgr.GetRESTMapper()
	kinds := &kindWatcher{
		mapper:  mapper,
		waiting: missingKinds(mapper, optionalKinds),
		apis:    w.mgr.GetCache(),
		every:   kindsRecheck,
	}
	w.collect(
		w.guard.SetupWithManager(w.mgr),
		w.mgr.Add(kinds),
		w.mgr.Add(statemachine.Every(time.Hour, "bind the owners' S3 keys", w.copier.BindCopies)),
		w.mgr.AddReadyzCheck("stock-driver", w.guard.Check),
		w.mgr.AddReadyzCheck("kinds", kindsServed(mapper)),
	)

	w.setupBackups()
	w.setupPlans()
	w.setupRetention()
	w.setupOps()
	w.setupGitOps()
	w.setupVerification()
	applications := w.setupApplications()
	w.setupReports(applications)
	w.setupRestores()
	return w.err
}

// setupApplications adds the controllers of Kubernetes applications and control planes. It returns nil without Kamaji.
func (w *wiring) setupApplications() *delegation.Controllers {
	if !w.serves(kamajiKind) {
		return nil
	}
	applications := &delegation.Controllers{
		Common:     w.Common,
		EachBackup: w.backups.Each,
		Verdicts:   w.serves(protectionKind) && w.serves(kubernetesProtectionKind),
		Namespace:  w.namespace,
	}
	w.add("the jobs of Kubernetes applications", w.guard.Wrap, applications)
	if w.serves(fluxv2.GroupVersion.WithKind("HelmRelease")) {
		onRetentionClock := w.Common
		onRetentionClock.Now = retentionNow
		w.add("the identities of Kubernetes applications", w.guard.Wrap, &identities.Reconciler{
			Common:    onRetentionClock,
			Namespace: w.namespace,
		})
	}
	w.add("the deletion of paused control planes", deps.Unguarded, &restorecleanup.Unpauser{Common: w.Common})
	w.add("the record of deleted control planes", deps.Unguarded, &deletions.Recorder{Common: w.Common})
	w.add("the isolation of control planes", deps.Unguarded, &isolation.Reconciler{
		Common:      w.Common,
		Finder:      &kamaji.Finder{Reader: w.Uncached, Index: w.kamaji},
		Members:     w.connector(),
		Dial:        w.dialer.DialAuth,
		Locks:       w.uncachedLocks(),
		Protections: w.serves(protectionKind),
	})
	return applications
}

// setupReports adds the metrics that are computed from the cache and, if their kind is served, the controller of
// EtcdProtections.
func (w *wiring) setupReports(applications *delegation.Controllers) {
	collector := &statemetrics.Collector{
		Cache:       w.mgr.GetCache(),
		Registry:    ctrlmetrics.Registry,
		Ops:         w.serves(opsKind),
		GitOps:      w.serves(gitopsKind),
		Autoscalers: w.serves(autoscalerKind),
		Protections: w.serves(protectionKind),
		RunsPlans:   w.plans,
	}
	if w.serves(kamajiKind) {
		// This cannot panic, because the manager has already made its own clients from the same configuration.
		collector.Kamaji = metadata.NewForConfigOrDie(w.mgr.GetConfig())
	}
	w.collect(w.mgr.Add(collector))
	if !collector.Protections {
		return
	}

	protections := &protection.Reconciler{
		Common:    w.Common,
		Kamaji:    w.kamaji,
		Probe:     w.dialer.Probe,
		Inventory: w.backups,
		Namespace: w.namespace,
	}
	if applications != nil && applications.Verdicts {
		protections.OutdatedApplications = applications.OutdatedVerdicts
	}
	w.add("EtcdProtections", deps.Unguarded, protections)
}

// controllers is a reconciler, or several that belong together.
type controllers interface {
	SetupWithManager(ctrl.Manager, deps.Guard) error
}

// add registers controllers with the manager. The guard says how they run beside Cozystack's built-in driver:
// w.guard.Wrap, w.guard.WrapExclusive or deps.Unguarded.
func (w *wiring) add(name string, guard deps.Guard, c controllers) {
	if err := c.SetupWithManager(w.mgr, guard); err != nil {
		w.collect(fmt.Errorf("set up %s: %w", name, err))
	}
}

// collect keeps errors for setup, which returns them all.
func (w *wiring) collect(errs ...error) { w.err = errors.Join(append(errs, w.err)...) }

func (w *wiring) serves(kind schema.GroupVersionKind) bool {
	return !apis.Missing(w.mgr.GetRESTMapper(), kind)
}

// uncachedLocks returns a store that reads locks and their holders from the API server.
func (w *wiring) uncachedLocks() *lock.UncachedStore {
	return lock.NewUncachedStore(w.Client, w.Uncached, time.Now)
}

// cachedLocks returns a store that prefers the caches.
func (w *wiring) cachedLocks() *lock.Store {
	return &lock.Store{Client: w.Client, Leases: w.leases, Uncached: w.Uncached, Cached: w.Client, Now: time.Now}
}
