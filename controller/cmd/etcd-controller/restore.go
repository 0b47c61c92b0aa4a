package main

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorecleanup"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadcheck"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/stagingclaim"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// restoreTools returns the dependencies of restores and their prechecks.
func (w *wiring) restoreTools() restorejob.Tools {
	background := restorejob.NewBackground()
	background.OnStop = w.verifier.Workers.Forget
	strict := w.Common
	strict.Uncached = deps.Uncached{Reader: members.StrictReader{Reader: w.Uncached}}
	dialWatch := func(ctx context.Context, target etcd.Target) (*watch.Member, error) {
		return watch.Dial(ctx, w.dialer.Resolve, target)
	}
	keySync := &keysync.Runner{
		Opener:       w.verifier,
		DialKeySpace: w.dialer.DialKeySpace,
		DialWatch:    dialWatch,
		Workspace:    w.verifier.Workers.Workspace,
	}
	return restorejob.Tools{
		Common:             strict,
		Checkpoints:        &checkpoint.Store{Client: w.Client, Reader: w.Uncached, Namespace: w.namespace},
		Sources:            w.sources.WithControlPlanes(),
		Artifacts:          w.verifier,
		ControlPlaneStore:  w.verifier,
		Transfer:           w.verifier.Transfer,
		Claims:             w.stagingClaims(),
		ChangeLogs:         w.verifier,
		StartWorker:        w.verifier.Workers.StartEarly,
		Background:         background,
		Dialer:             w.dialer,
		TLS:                members.FromSecrets(w.Uncached),
		KeySync:            keySync,
		RestorableMinors:   w.verifier.Workers.Local.Tools.Minors(),
		OperatorSupported:  w.operator.CheckSupported,
		OperatorRuns:       w.operator.CheckAvailable,
		OperatorImages:     w.operator.Images,
		StoreCA:            w.trust,
		Downloads:          w.downloadChecker(),
		Locks:              w.uncachedLocks(),
		QueueLimit:         w.queueLimit,
		MissingFence:       w.missingFence,
		RepairCertificates: w.fixCertificates,
	}
}

// downloadChecker returns the checker of downloads. A chart that is older than the check sets no image, because its
// admission policy would refuse the Pod. Each restore then warns that the check did not run.
func (w *wiring) downloadChecker() *downloadcheck.Checker {
	return &downloadcheck.Checker{
		Client:         w.Client,
		Reader:         w.Uncached,
		Image:          os.Getenv("DOWNLOAD_CHECK_IMAGE"),
		PullSecrets:    strings.Fields(os.Getenv("READER_PULL_SECRETS")),
		OperatorImages: w.operator.Images,
	}
}

// stagingClaims returns the manager of temporary claims. Their Pods have the same image as volume readers.
func (w *wiring) stagingClaims() *stagingclaim.Claims {
	return &stagingclaim.Claims{
		Client:      w.Client,
		Reader:      w.Uncached,
		Image:       os.Getenv("READER_IMAGE"),
		PullSecrets: strings.Fields(os.Getenv("READER_PULL_SECRETS")),
		Resolve:     w.resolve,
		Now:         time.Now,
	}
}

// restoreConcurrencyFactor gives RestoreJobs more concurrent reconciles than other kinds. After a disaster, each
// reconcile waits seconds for dead members.
const restoreConcurrencyFactor = 4

// setupRestores adds the RestoreJob controller, and the cleanup of what restores leave behind.
func (w *wiring) setupRestores() {
	restores := &restorejob.Reconciler{
		Tools:       w.restoreTools(),
		Leases:      w.leases,
		Concurrency: restoreConcurrencyFactor * w.concurrency,
	}
	releases := &restorecleanup.Uninstaller{Common: w.Common, Finished: restorejob.Finished}
	orphans := &checkpoint.Sweeper{Store: restores.Checkpoints, Jobs: w.Uncached}
	retained := &volumes.Sweeper{Client: w.Client, Reader: w.Uncached, Now: time.Now}
	locks := &restorecleanup.Locks{Common: w.Common, Store: w.uncachedLocks(), Leases: w.leases}

	w.add("RestoreJobs", w.guard.Wrap, restores)
	w.add("the fence controller", w.guard.Wrap, &lock.FenceReconciler{
		Common: w.Common,
		Store:  w.uncachedLocks(),
		Leases: w.leases,
	})
	w.add("the copies of fences", deps.Unguarded, &restorecleanup.Fences{Common: w.Common, Leases: w.leases})
	w.add("the removal of marks", deps.Unguarded, &restorecleanup.Marks{Common: w.Common})
	w.add("the uninstall of suspended HelmReleases", w.guard.Wrap, releases)
	w.add("the detachment of restored members from their snapshots", w.guard.Wrap, &restorecleanup.Seeds{Common: w.Common})
	w.collect(
		w.mgr.Add(statemachine.Every(checkpoint.SweepInterval, "look for checkpoints without a RestoreJob",
			orphans.Sweep)),
		w.mgr.Add(statemachine.Every(staging.SweepInterval, "delete the staged snapshots of finished restores",
			restores.Staging().Sweep)),
		w.mgr.Add(statemachine.Every(volumes.SweepInterval, "release retained volumes", retained.Sweep)),
		w.mgr.Add(statemachine.Every(restorecleanup.LockSweepInterval, "delete the locks of deleted etcds", locks.Sweep)),
	)
}
