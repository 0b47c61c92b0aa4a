package main

import (
	"errors"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/seeds"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/uninstaller"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/keysync"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/staging"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/volumes"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// restoreTools returns the dependencies of restores and their prechecks.
func restoreTools(mgr ctrl.Manager, o options, v *verifier.Verifier) restorejob.Tools {
	checkpoints := &checkpoint.Store{Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Namespace: o.namespace}
	operator := operatorCapabilities(mgr, o)
	return restorejob.Tools{
		Client:             mgr.GetClient(),
		Reader:             members.StrictReader{Reader: mgr.GetAPIReader()},
		Checkpoints:        checkpoints,
		Sources:            location.Resolver{Client: mgr.GetClient(), Reader: mgr.GetAPIReader()},
		Artifacts:          v,
		ChangeLogs:         v,
		Background:         restorejob.NewBackground(),
		Dialer:             etcd.NetDialer{Resolve: o.resolve},
		KeySync:            &keysync.Runner{Opener: v, DialKeySpace: etcd.NetDialer{Resolve: o.resolve}.DialKeySpace},
		TLS:                members.FromSecrets(mgr.GetAPIReader()),
		Events:             mgr.GetEventRecorder("etcd-controller"),
		Now:                time.Now,
		RestoreMinors:      operator.RestorableMinors,
		OperatorRuns:       operator.CheckAvailable,
		OperatorImages:     operator.Images,
		StoreCA:            storeTrust(mgr, o),
		Locks:              &lock.Store{Client: mgr.GetClient(), Leases: mgr.GetAPIReader(), Live: mgr.GetAPIReader(), Now: time.Now},
		QueueLimit:         o.queueLimit,
		MissingFence:       o.missingFence,
		RepairCertificates: o.fixCertificates,
	}
}

// setupRestores adds the RestoreJob controller, and the cleanup of what restores leave behind.
func setupRestores(
	mgr ctrl.Manager, o options, leases cache.Cache, v *verifier.Verifier, wrap func(reconcile.Reconciler) reconcile.Reconciler,
) error {
	r := &restorejob.Reconciler{
		Tools:       restoreTools(mgr, o, v),
		Leases:      leases,
		Wrap:        wrap,
		Concurrency: o.concurrency,
	}
	c, live := mgr.GetClient(), mgr.GetAPIReader()
	releases := &uninstaller.Reconciler{Client: c, Reader: live, Events: r.Events, Now: time.Now, Wrap: wrap, Finished: restorejob.Finished}
	orphans := &checkpoint.Sweeper{Store: r.Checkpoints, Jobs: live}
	retained := &volumes.Sweeper{Client: c, Reader: live, Now: time.Now}
	return errors.Join(
		add(mgr, "RestoreJobs", r),
		add(mgr, "the uninstall of suspended HelmReleases", releases),
		add(mgr, "the detachment of restored members from their snapshots", &seeds.Reconciler{Client: c, Reader: live, Wrap: wrap}),
		mgr.Add(statemachine.Every(checkpoint.SweepInterval, "look for checkpoints without a RestoreJob", orphans.Sweep)),
		mgr.Add(statemachine.Every(staging.SweepInterval, "delete the staged snapshots of finished restores", r.Staging().Sweep)),
		mgr.Add(statemachine.Every(volumes.SweepInterval, "release retained volumes", retained.Sweep)),
	)
}
