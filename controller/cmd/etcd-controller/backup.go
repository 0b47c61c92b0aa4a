package main

import (
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupdeletion"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupjob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupmirror"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/cabundle"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/changelogs"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/defaultplan"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/finalizers"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/misspelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/plan"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/readyrun"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/retention"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/strategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/verification"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// setupBackups adds the BackupJob controller and its supporting controllers.
func (w *wiring) setupBackups() {
	cancelled := backupjob.CancelledRecords{Client: w.Client, Reader: w.Uncached, Namespace: w.namespace}
	jobs := &backupjob.Reconciler{
		Common:             deps.FromManager(w.mgr, "backupjob"),
		Inventory:          w.backups,
		Etcd:               w.dialer,
		Store:              &verifier.Objects{Reader: w.Uncached, CABundle: w.storeCA.PEM(), Namespace: w.namespace},
		Transferrer:        w.verifier,
		Namespace:          w.namespace,
		Credentials:        w.copier,
		StoreCA:            w.trust,
		RepairCertificates: w.fixCertificates,
		Deadline:           w.backupDeadline,
		MaxRunning:         w.maxSnapshots,
		QueueLimit:         w.queueLimit,
		Concurrency:        w.concurrency,
		Leases:             w.leases,
		Locks:              w.cachedLocks(),
		Cancelled:          cancelled,
	}
	if w.serves(kamajiKind) {
		jobs.Kamaji = w.kamaji
		w.add("the runs for control planes that have started", w.guard.Wrap, &readyrun.Reconciler{Common: w.Common})
	}
	w.add("BackupJobs", w.guard.Wrap, jobs)
	w.add("the cleanup of cancelled snapshots", w.guard.Wrap, &backupjob.OrphanCleaner{
		Common:  w.Common,
		Records: cancelled,
		Sources: w.sources,
		Store:   &w.verifier.Objects,
	})
	if w.trust.Bundle != nil {
		w.add("the copies of the CA bundle", deps.Unguarded, &cabundle.Reconciler{Common: w.Common, Trust: w.trust})
	}
	w.add("the strategy controller", w.guard.Wrap, &strategy.Reconciler{Common: w.Common})
	w.add("the finalizer cleanup", w.guard.WrapExclusive, &finalizers.Reconciler{Common: w.Common})
	w.add("the misspelling warnings", deps.Unguarded, &misspelling.Reconciler{Common: w.Common})
	w.add("the cache eviction of completed BackupJobs", w.guard.Wrap, &jobcache.Reconciler{Common: w.Common})
}

// setupPlans adds the controller of default Plans, and the one that schedules Plans, unless that is left to Cozystack's
// backup-controller.
func (w *wiring) setupPlans() {
	if w.defaultPlanClass != "" && w.serves(kamajiKind) {
		w.add("default Plans", w.guard.Wrap, &defaultplan.Reconciler{Common: w.Common, Class: w.defaultPlanClass})
	}
	if w.plans {
		w.add("Plans", w.guard.Wrap, &plan.Reconciler{
			Common:      deps.FromManager(w.mgr, "plan"),
			Concurrency: w.concurrency,
		})
	}
}

// retentionNow is the clock by which Backups, change logs and copies expire. Tests replace it, to let days pass.
var retentionNow = time.Now

// setupRetention adds the controllers that mark old Backups for deletion and delete them.
func (w *wiring) setupRetention() {
	onRetentionClock := w.Common
	onRetentionClock.Now = retentionNow
	w.add("retention", w.guard.Wrap, &retention.Reconciler{
		Common:    onRetentionClock,
		Inventory: w.backups,
		Mirrors:   w.serves(mirrorKind),
	})
	objects := &w.verifier.Objects
	w.add("the deletion of Backups", w.guard.Wrap, &backupdeletion.Reconciler{
		Common:     w.Common,
		Sources:    w.sources,
		Objects:    objects,
		ChangeLogs: objects,
		Namespace:  w.namespace,
	})
}

// setupVerification adds the controllers that verify Backups, and the controllers that depend on verification. Mirrors
// copy verified Backups. A change log needs the revision of its base.
func (w *wiring) setupVerification() {
	// This copy of the verifier caches Secrets. A verification that fails on a stale Secret is retried.
	cached := *w.verifier
	cached.Reader = &credentials.RecentReader{Uncached: w.Uncached, Now: time.Now}

	logs := &changelogs.Reconciler{
		Common:       w.Common,
		Namespace:    w.namespace,
		Sources:      w.sources,
		Store:        w.verifier,
		Credentials:  w.copier,
		Concurrency:  w.concurrency,
		Kamaji:       w.serves(kamajiKind),
		RetentionNow: retentionNow,
	}
	verifications := &verification.Reconciler{
		Common:             w.Common,
		Sources:            w.sources.WithControlPlanes(),
		Objects:            &cached,
		Verifier:           &cached,
		Concurrency:        w.concurrency,
		MayBeBase:          logs.MayBeBase,
		RefreshCredentials: w.copier.Refresh,
		UncachedObjects:    w.verifier,
	}
	if w.serves(protectionKind) {
		verifications.NewestBackups = verification.NewestInProtections(w.mgr.GetCache())
	}

	if w.serves(mirrorKind) {
		mirrors := &backupmirror.Reconciler{
			Common:       w.Common,
			Opener:       mirroring.Opener{Reader: w.Uncached, Namespace: w.namespace},
			Verifier:     w.verifier,
			RetentionNow: retentionNow,
			Sources:      w.sources,
			Logs:         w.verifier.LogArchive,
		}
		verifications.SelectMirrors = mirrors.Select
		w.add("BackupMirrors", w.guard.Wrap, mirrors)
	}

	w.add("change logs", w.guard.Wrap, logs)
	w.add("the verification of Backups", w.guard.Wrap, verifications)
}
