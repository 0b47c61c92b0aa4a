package main

import (
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/backupmirror"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/verification"
)

var mirrorKinds = []schema.GroupVersionKind{mirrorv1alpha1.GroupVersion.WithKind(mirrorv1alpha1.Kind)}

// setupMirrors adds the controllers of BackupMirrors, if that kind is served, and hands them the downloads of verification.
func setupMirrors(mgr ctrl.Manager, o options, v *verifier.Verifier, downloads *verification.Reconciler) error {
	if len(missingKinds(mgr.GetRESTMapper(), mirrorKinds)) > 0 {
		return nil
	}
	live := mgr.GetAPIReader()
	r := &backupmirror.Reconciler{
		Client: mgr.GetClient(), Reader: live, Metadata: mgr.GetCache(), Opener: offsite.Opener{Reader: live, Namespace: o.namespace},
		Verifier: v, TestRestore: downloads.TestRestore, Now: time.Now, RetentionNow: retentionNow, Wrap: downloads.Wrap,
		States: mgr.GetClient(), Sources: location.Resolver{Client: mgr.GetClient(), Reader: live}, Logs: v.LogArchive,
	}
	downloads.Mirrors = r
	return add(mgr, "BackupMirrors", r)
}
