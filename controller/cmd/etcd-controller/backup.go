package main

import (
	"fmt"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupjob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/finalizers"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/misspelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/strategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// copier brings the platform's S3 credentials to where jobs need them, if it is told where they are.
func copier(mgr ctrl.Manager, o options) *credentials.Copier {
	return &credentials.Copier{Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Source: o.credentials}
}

// setupBackups adds the reconciler of BackupJobs and the two small ones around it: what is wrong with a strategy, and what Cozystack's driver left held.
func setupBackups(mgr ctrl.Manager, o options, leases cache.Cache, g *cozystack.Guard) error {
	r := &backupjob.Reconciler{
		Client: mgr.GetClient(), APIReader: mgr.GetAPIReader(), Backups: mgr.GetCache(), Events: mgr.GetEventRecorder("backupjob"), Etcd: etcd.NetDialer{Resolve: o.resolve}, Now: time.Now,
		Store: &verifier.Prover{Reader: mgr.GetAPIReader()}, Credentials: copier(mgr, o), MendCertificates: o.mend,
		Deadline: o.backupDeadline, MaxRunning: o.maxSnapshots, QueueLimit: o.queueLimit, Concurrency: o.concurrency, Wrap: g.Wrap,
		Leases: leases, Locks: &lock.Store{Client: mgr.GetClient(), Leases: leases, Live: mgr.GetAPIReader(), Cached: mgr.GetClient(), Now: time.Now},
	}
	if err := r.SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up BackupJobs: %w", err)
	}
	if err := (&strategy.Reconciler{Client: mgr.GetClient(), Wrap: g.Wrap}).SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up the check of strategies: %w", err)
	}
	if err := (&finalizers.Reconciler{Client: mgr.GetClient(), Wrap: g.WrapAlone}).SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up Backups: %w", err)
	}
	if err := (&misspelling.Reconciler{Client: mgr.GetClient(), Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now}).SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up the advice on names: %w", err)
	}
	if err := (&jobcache.Reconciler{Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Now: time.Now, Wrap: g.Wrap}).SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up the end of BackupJobs: %w", err)
	}
	return nil
}
