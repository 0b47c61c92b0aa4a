// Package verticalscaling is the operation that brings spec.resources to the members.
package verticalscaling

import (
	"context"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
)

// Operation gives members other memory and CPU.
var Operation = handler.Handler{
	Wish: func(etcdv1alpha2.EtcdClusterSpec) string { return "spec.resources of the EtcdCluster" },
	Current: func(w *handler.Context, m *handler.Member) bool {
		return m.HasResources(w.Cluster.Spec.Resources)
	},
	RunsWhileFull: true, // a larger quota may need more memory first
	Bring:         func(to, from *handler.Values) { to.Resources = from.Resources },
	Admit: func(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
		err := w.Preflight.CheckLimits(ctx, w.Cluster, true, 0)
		if fault.ClassOf(err) == fault.Terminal {
			return &handler.Refusal{Reason: opsv1alpha1.ReasonMembersNotAdmitted, Message: err.Error()}, nil
		}
		return nil, err
	},
}
