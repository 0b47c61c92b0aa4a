package main

import (
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/storeca"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/cabundle"
)

func (o *options) loadStoreCA(file string) (err error) {
	o.storeCA, err = storeca.Load(file)
	return err
}

// storeTrust returns nil without --store-ca-bundle.
func storeTrust(mgr ctrl.Manager, o options) *storeca.Trust {
	if o.storeCA == nil {
		return nil
	}
	return &storeca.Trust{Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Bundle: o.storeCA, Namespace: o.namespace}
}

// setupStoreCA adds the controller that copies the CA bundle into tenants' namespaces.
func setupStoreCA(mgr ctrl.Manager, o options) error {
	if o.storeCA == nil {
		return nil
	}
	return add(mgr, "the copies of the CA bundle", &cabundle.Reconciler{Clusters: mgr.GetCache(), Trust: storeTrust(mgr, o)})
}
