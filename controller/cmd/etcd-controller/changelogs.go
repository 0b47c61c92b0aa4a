package main

import (
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/changelogs"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/verification"
)

// setupChangeLogs adds the controllers of change logs, and lets verification read the revisions of their bases.
func setupChangeLogs(mgr ctrl.Manager, o options, v *verifier.Verifier, downloads *verification.Reconciler) error {
	live := mgr.GetAPIReader()
	r := &changelogs.Reconciler{
		Client: mgr.GetClient(), Reader: live, Metadata: mgr.GetCache(), Namespace: o.namespace,
		Sources: location.Resolver{Client: mgr.GetClient(), Reader: live}, Store: v, Credentials: v.Credentials,
		Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now, Concurrency: o.concurrency, Wrap: downloads.Wrap,
		Kamaji: len(missingKinds(mgr.GetRESTMapper(), kamajiKinds)) == 0,
	}
	downloads.MayBeBase = r.MayBeBase
	return add(mgr, "change logs", r)
}
