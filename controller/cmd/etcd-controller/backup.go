package main

import (
	"errors"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupdeletion"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupjob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/finalizers"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/misspelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/plan"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/retention"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/strategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/verification"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// copier returns the Copier of the platform's S3 credentials. It does nothing without --credentials-source.
func copier(mgr ctrl.Manager, o options) *credentials.Copier {
	return &credentials.Copier{Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Source: o.credentials}
}

// setupBackups adds the BackupJob controller and its supporting controllers.
func setupBackups(mgr ctrl.Manager, o options, leases cache.Cache, g *cozystack.Guard) error {
	c, live := mgr.GetClient(), mgr.GetAPIReader()
	r := &backupjob.Reconciler{
		Client: c, APIReader: live, Backups: mgr.GetCache(), Events: mgr.GetEventRecorder("backupjob"), Now: time.Now,
		Etcd: etcd.NetDialer{Resolve: o.resolve}, Store: &verifier.Verifier{Reader: live, Roots: o.storeCA.Roots()},
		Credentials: copier(mgr, o), StoreCA: storeTrust(mgr, o), RepairCertificates: o.fixCertificates,
		Deadline: o.backupDeadline, MaxRunning: o.maxSnapshots, QueueLimit: o.queueLimit, Concurrency: o.concurrency, Wrap: g.Wrap,
		Leases: leases, Locks: &lock.Store{Client: c, Leases: leases, Live: live, Cached: c, Now: time.Now},
	}
	return errors.Join(
		add(mgr, "BackupJobs", r),
		setupStoreCA(mgr, o),
		add(mgr, "the strategy controller", &strategy.Reconciler{Client: c, Wrap: g.Wrap}),
		add(mgr, "the finalizer cleanup", &finalizers.Reconciler{Client: c, Wrap: g.WrapExclusive}),
		add(mgr, "the misspelling warnings", &misspelling.Reconciler{Client: c, Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now}),
		add(mgr, "the cache eviction of completed BackupJobs", &jobcache.Reconciler{Client: c, Reader: live, Now: time.Now, Wrap: g.Wrap}),
	)
}

// setupPlans adds the Plan controller, unless Plans are left to Cozystack's backup-controller.
func setupPlans(mgr ctrl.Manager, o options, wrap func(reconcile.Reconciler) reconcile.Reconciler) error {
	if !o.plans {
		return nil
	}
	r := &plan.Reconciler{
		Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Events: mgr.GetEventRecorder("plan"), Now: time.Now, Concurrency: o.concurrency,
		Wrap: wrap,
	}
	return add(mgr, "Plans", r)
}

// retentionNow is the clock by which Backups and their copies expire. The soak test replaces it, to let days pass.
var retentionNow = time.Now

// setupRetention adds the controllers that mark old Backups for deletion and delete them.
func setupRetention(mgr ctrl.Manager, o options, wrap func(reconcile.Reconciler) reconcile.Reconciler) error {
	live, events := mgr.GetAPIReader(), mgr.GetEventRecorder("etcd-controller")
	marker := &retention.Reconciler{Client: mgr.GetClient(), Reader: live, Events: events, Now: retentionNow, Wrap: wrap}
	objects := &verifier.Verifier{Reader: live, Credentials: copier(mgr, o), Roots: o.storeCA.Roots()}
	deleter := &backupdeletion.Reconciler{
		Client: mgr.GetClient(), Reader: live, Metadata: mgr.GetCache(), Events: events, Now: time.Now, Wrap: wrap,
		Sources: location.Resolver{Client: mgr.GetClient(), Reader: live},
		Objects: objects, ChangeLogs: objects, Namespace: o.namespace,
	}
	return errors.Join(add(mgr, "retention", marker), add(mgr, "the deletion of Backups", deleter))
}

// setupVerification adds the controllers that verify Backups.
func setupVerification(mgr ctrl.Manager, o options, v *verifier.Verifier, wrap func(reconcile.Reconciler) reconcile.Reconciler) error {
	live, cached := mgr.GetAPIReader(), *v
	cached.Reader = &credentials.RecentReader{Reader: live, Now: time.Now} // a verification that fails on a stale Secret is retried
	r := &verification.Reconciler{
		Client: mgr.GetClient(), Reader: live, Backups: mgr.GetCache(), Sources: location.Resolver{Client: mgr.GetClient(), Reader: live},
		Objects: &cached, Verifier: &cached,
		// A test restore runs on loopback, so --etcd-resolve does not apply.
		TestRestore: verifier.TestRestore{Tools: v.Tools, Dialer: etcd.NetDialer{}, Memory: childMemory()},
		Events:      mgr.GetEventRecorder("etcd-controller"), Now: time.Now, Concurrency: o.concurrency, Wrap: wrap,
	}
	if err := errors.Join(setupMirrors(mgr, o, v, r), setupChangeLogs(mgr, o, v, r)); err != nil {
		return err
	}
	return add(mgr, "the verification of Backups", r)
}
