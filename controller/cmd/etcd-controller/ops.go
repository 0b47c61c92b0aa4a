package main

import (
	"context"
	"errors"
	"slices"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/defrag"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/drift"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/endedpods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/gitops"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/missingpods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
)

// setupOps adds the controllers that run and create EtcdOpsRequests, if that kind is served.
func setupOps(mgr ctrl.Manager, o options, leases cache.Cache, v *verifier.Verifier, g *cozystack.Guard) error {
	if len(missingKinds(mgr.GetRESTMapper(), opsKinds)) > 0 {
		return nil
	}
	live, dialer := mgr.GetAPIReader(), etcd.NetDialer{Resolve: o.resolve}
	connector := &members.Connector{Reader: live, Dialer: dialer, TLS: members.FromSecrets(live)}
	readers, err := volumeReaders(mgr, o)
	if err != nil {
		return err
	}
	r := &opsrequest.Reconciler{
		Dependencies: handler.Dependencies{
			Client: mgr.GetClient(), Reader: live, Dialer: dialer, Preflight: preflightChecks(mgr, o),
			Locations: location.Resolver{Client: mgr.GetClient(), Reader: live}, Objects: v, Readers: readers,
			MemberClient: connector, Restores: &restorejob.Planner{Tools: restoreTools(mgr, o, v), Verifier: v, Guard: g.Blocked},
			ControllerNamespace: o.namespace,
		},
		Locks:  &lock.Store{Client: mgr.GetClient(), Leases: live, Live: live, Now: time.Now},
		Leases: leases, Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now, Uninstalling: g.HandBackMessage,
	}
	edits := &drift.Reconciler{
		Client: mgr.GetClient(), Reader: live, Now: time.Now, MaxChanging: o.maxChanging, RestorableMinors: restorableMinors(mgr, o, v),
	}
	defragger := &defrag.Reconciler{
		Client: mgr.GetClient(), Reader: live, MemberClient: connector, Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now,
	}
	return errors.Join(add(mgr, "EtcdOpsRequests", r), add(mgr, "the drift controller", edits),
		add(mgr, "scheduled defragmentation", defragger),
		add(mgr, "the retries of missing Pods", &missingpods.Reconciler{Client: mgr.GetClient(), Checks: r.Preflight, Now: time.Now}))
}

// restorableMinors returns the etcd minor versions that the operator can restore and for which this image has an etcdutl.
func restorableMinors(mgr ctrl.Manager, o options, v *verifier.Verifier) func(context.Context) ([]string, error) {
	operator := operatorCapabilities(mgr, o)
	return func(ctx context.Context) ([]string, error) {
		minors, err := operator.RestorableMinors(ctx)
		return slices.DeleteFunc(slices.Clone(minors), func(minor string) bool {
			_, missing := v.Tools.Etcdutl(minor)
			return missing != nil
		}), err
	}
}

// setupEndedPods adds the deletion of ended member Pods, unless it is turned off.
func setupEndedPods(mgr ctrl.Manager, o options) error {
	if !o.deleteEnded {
		return nil
	}
	r := &endedpods.Reconciler{
		Client: mgr.GetClient(), Reader: mgr.GetAPIReader(), Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now,
	}
	return add(mgr, "the deletion of ended Pods", r)
}

// setupGitOps adds the controller of GitOps Etcds and their autoscalers, if they and EtcdOpsRequests are served.
func setupGitOps(mgr ctrl.Manager, o options, leases cache.Cache) error {
	if len(missingKinds(mgr.GetRESTMapper(), slices.Concat(gitopsKinds, opsKinds))) > 0 {
		return nil
	}
	live := mgr.GetAPIReader()
	r := &gitops.Reconciler{
		Client: mgr.GetClient(), Reader: live, Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now,
		Locks: &lock.Store{Client: mgr.GetClient(), Leases: live, Live: live, Now: time.Now},
	}
	if r.Autoscalers = len(missingKinds(mgr.GetRESTMapper(), autoscalerKinds)) == 0; !r.Autoscalers {
		return add(mgr, "Etcds", r)
	}
	return errors.Join(add(mgr, "Etcds", r), setupAutoscalers(mgr, o, leases))
}

func operatorCapabilities(mgr ctrl.Manager, o options) etcdoperator.Capabilities {
	return etcdoperator.Capabilities{
		Reader: mgr.GetAPIReader(), Deployment: o.operator, Mapper: mgr.GetRESTMapper(), DefaultMinors: o.minors(),
	}
}

func preflightChecks(mgr ctrl.Manager, o options) *preflight.Checks {
	return &preflight.Checks{Reader: mgr.GetAPIReader(), Writer: mgr.GetClient(), Images: operatorCapabilities(mgr, o).Images}
}
