package main

import (
	"fmt"
	"slices"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/gitops"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/lock"
)

// setupGitOps adds the reconciler of Etcds, where the API server has them and the requests that they lead to.
func setupGitOps(mgr ctrl.Manager) error {
	if len(absent(mgr.GetRESTMapper(), slices.Concat(gitopsKinds, opsKinds))) > 0 {
		return nil
	}
	live := mgr.GetAPIReader()
	r := &gitops.Reconciler{
		Client: mgr.GetClient(), Reader: live, Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now,
		Locks: &lock.Store{Client: mgr.GetClient(), Leases: live, Live: live, Now: time.Now},
	}
	if err := r.SetupWithManager(mgr); err != nil {
		return fmt.Errorf("set up Etcds: %w", err)
	}
	return nil
}
