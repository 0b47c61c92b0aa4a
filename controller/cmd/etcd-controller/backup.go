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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/finalizers"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/misspelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/plan"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/retention"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/strategy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/verification"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// setupBackups adds the BackupJob controller and its supporting controllers.
func (w *wiring) setupBackups() {
	cancelled := backupjob.CancelledRecords{Client: w.client, Reader: w.live, Namespace: w.namespace}
	jobs := &backupjob.Reconciler{
		Client:             w.client,
		APIReader:          w.live,
		Backups:            w.mgr.GetCache(),
		Inventory:          w.backups,
		Events:             w.mgr.GetEventRecorder("backupjob"),
		Now:                time.Now,
		Etcd:               w.dialer,
		Store:              &verifier.Verifier{Reader: w.live, CABundle: w.storeCA.PEM()},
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
	}
	w.add("BackupJobs", w.guard.Wrap, jobs)
	w.add("the cleanup of cancelled snapshots", w.guard.Wrap, &backupjob.OrphanCleaner{
		Client:  w.client,
		Records: cancelled,
		Events:  w.events,
		Reader:  w.live,
		Sources: w.sources,
		Now:     time.Now,
		Store:   &verifier.Verifier{Reader: w.live, Credentials: w.copier, CABundle: w.storeCA.PEM()},
	})
	if w.trust != nil {
		w.add("the copies of the CA bundle", deps.Unguarded, &cabundle.Reconciler{Clusters: w.mgr.GetCache(), Trust: w.trust})
	}
	w.add("the strategy controller", w.guard.Wrap, &strategy.Reconciler{Client: w.client})
	w.add("the finalizer cleanup", w.guard.WrapExclusive, &finalizers.Reconciler{Client: w.client})
	w.add("the misspelling warnings", deps.Unguarded, &misspelling.Reconciler{Client: w.client, Events: w.events, Now: time.Now})
	w.add("the cache eviction of completed BackupJobs", w.guard.Wrap,
		&jobcache.Reconciler{Client: w.client, Reader: w.live, Now: time.Now})
}

// setupPlans adds the Plan controller, unless Plans are left to Cozystack's backup-controller.
func (w *wiring) setupPlans() {
	if w.plans {
		w.add("Plans", w.guard.Wrap, &plan.Reconciler{
			Client:      w.client,
			Reader:      w.live,
			Events:      w.mgr.GetEventRecorder("plan"),
			Now:         time.Now,
			Concurrency: w.concurrency,
		})
	}
}

// retentionNow is the clock by which Backups, change logs and copies expire. Tests replace it, to let days pass.
var retentionNow = time.Now

// setupRetention adds the controllers that mark old Backups for deletion and delete them.
func (w *wiring) setupRetention() {
	w.add("retention", w.guard.Wrap, &retention.Reconciler{
		Client:    w.client,
		Reader:    w.live,
		Events:    w.events,
		Now:       retentionNow,
		Inventory: w.backups,
		Mirrors:   w.serves(mirrorKind),
	})
	objects := &verifier.Verifier{Reader: w.live, Credentials: w.copier, CABundle: w.storeCA.PEM()}
	w.add("the deletion of Backups", w.guard.Wrap, &backupdeletion.Reconciler{
		Client:     w.client,
		Reader:     w.live,
		Metadata:   w.mgr.GetCache(),
		Events:     w.events,
		Now:        time.Now,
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
	cached.Reader = &credentials.RecentReader{Reader: w.live, Now: time.Now}

	logs := &changelogs.Reconciler{
		Client:       w.client,
		Reader:       w.live,
		Metadata:     w.mgr.GetCache(),
		Namespace:    w.namespace,
		Sources:      w.sources,
		Store:        w.verifier,
		Credentials:  w.copier,
		Events:       w.events,
		Now:          time.Now,
		Concurrency:  w.concurrency,
		Kamaji:       w.serves(kamajiKind),
		RetentionNow: retentionNow,
	}
	verifications := &verification.Reconciler{
		Client:             w.client,
		Reader:             w.live,
		Backups:            w.mgr.GetCache(),
		Sources:            w.sources,
		Objects:            &cached,
		Verifier:           &cached,
		Events:             w.events,
		Now:                time.Now,
		Concurrency:        w.concurrency,
		MayBeBase:          logs.MayBeBase,
		RestorableMinors:   w.operator.RestorableMinors,
		RefreshCredentials: w.copier.Refresh,
		UncachedObjects:    w.verifier,
	}
	if w.serves(protectionKind) {
		verifications.NewestBackups = verification.NewestInProtections(w.mgr.GetCache())
	}

	if w.serves(mirrorKind) {
		mirrors := &backupmirror.Reconciler{
			Client:       w.client,
			Reader:       w.live,
			Metadata:     w.mgr.GetCache(),
			Opener:       mirroring.Opener{Reader: w.live, Namespace: w.namespace},
			Verifier:     w.verifier,
			Now:          time.Now,
			RetentionNow: retentionNow,
			States:       w.client,
			Sources:      w.sources,
			Logs:         w.verifier.LogArchive,
		}
		verifications.SelectMirrors = mirrors.Select
		w.add("BackupMirrors", w.guard.Wrap, mirrors)
	}

	w.add("change logs", w.guard.Wrap, logs)
	w.add("the verification of Backups", w.guard.Wrap, verifications)
}
