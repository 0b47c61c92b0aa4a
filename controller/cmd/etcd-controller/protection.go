package main

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"

	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/assessment"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/protection"
)

var protectionKinds = []schema.GroupVersionKind{protectionv1alpha1.GroupVersion.WithKind("EtcdProtection")}

// setupProtections adds the controller of EtcdProtections, if that kind is served.
func setupProtections(mgr ctrl.Manager, o options) error {
	if len(missingKinds(mgr.GetRESTMapper(), protectionKinds)) > 0 {
		return nil
	}
	backups, err := assessment.NewBackupStream(mgr.GetConfig())
	if err != nil {
		return fmt.Errorf("set up EtcdProtections: %w", err)
	}
	return add(mgr, "EtcdProtections", &protection.Reconciler{
		Writer: mgr.GetClient(), Cache: mgr.GetCache(), EachBackup: backups.Each, Namespace: o.namespace, Now: time.Now,
	})
}
