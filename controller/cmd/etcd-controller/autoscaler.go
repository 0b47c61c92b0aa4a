package main

import (
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	autoscalingv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/autoscaling/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/autoscaler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
)

var autoscalerKinds = []schema.GroupVersionKind{autoscalingv1alpha1.GroupVersion.WithKind("EtcdAutoscaler")}

// setupAutoscalers adds the controller of EtcdAutoscalers.
func setupAutoscalers(mgr ctrl.Manager, o options, leases cache.Cache) error {
	live, dialer := mgr.GetAPIReader(), etcd.NetDialer{Resolve: o.resolve}
	return add(mgr, "EtcdAutoscalers", &autoscaler.Reconciler{
		Client: mgr.GetClient(), Reader: live, Members: &members.Connector{Reader: live, Dialer: dialer, TLS: members.FromSecrets(live)},
		Usage: dialer.Usage, Events: mgr.GetEventRecorder("etcd-controller"), Now: time.Now,
		Locks: &lock.Store{Leases: leases, Live: live, Cached: mgr.GetClient(), Now: time.Now},
	})
}
