package main

import (
	"fmt"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupdeletion"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/retention"
)

// setupRetention adds the choice of old Backups, and the removal of those that are marked.
func setupRetention(mgr ctrl.Manager, o options, wrap func(reconcile.Reconciler) reconcile.Reconciler) error {
	live, events := mgr.GetAPIReader(), mgr.GetEventRecorder("etcd-controller")
	chooser := &retention.Reconciler{Client: mgr.GetClient(), Reader: live, Events: events, Now: time.Now, Wrap: wrap}
	if err := chooser.SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up the choice of old Backups: %w", err)
	}
	remover := &backupdeletion.Reconciler{
		Client: mgr.GetClient(), Reader: live, Metadata: mgr.GetCache(), Events: events, Now: time.Now, Wrap: wrap,
		Sources: location.Strategies{Client: mgr.GetClient(), Reader: live}, Objects: &verifier.Prover{Reader: live, Credentials: copier(mgr, o)},
	}
	if err := remover.SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up the removal of Backups: %w", err)
	}
	return nil
}
