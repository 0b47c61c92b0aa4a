package main

import (
	"fmt"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/verification"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// setupProofs adds what looks after Backups once they are there.
func setupProofs(mgr ctrl.Manager, o options, prover *verifier.Prover, wrap func(reconcile.Reconciler) reconcile.Reconciler) error {
	live, patient := mgr.GetAPIReader(), *prover
	patient.Reader = &credentials.Recent{Reader: live, Now: time.Now} // a proof that fails for a Secret is repeated
	r := &verification.Reconciler{
		Client: mgr.GetClient(), Reader: live, Backups: mgr.GetCache(), Sources: location.Strategies{Client: mgr.GetClient(), Reader: live},
		Objects: &patient, Proofs: &patient,
		// The etcd of a drill is on loopback, wherever others are.
		Drill:  verifier.TestRestore{Tools: prover.Tools, Dialer: etcd.NetDialer{}, Memory: childMemory()},
		Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now, Concurrency: o.concurrency, Wrap: wrap,
	}
	if err := r.SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up the proof of Backups: %w", err)
	}
	return nil
}
