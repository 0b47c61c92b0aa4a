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
var Operation = operation.Operation{
	Wish: func(etcdv1alpha2.EtcdClusterSpec) string { return "spec.resources of the EtcdCluster" },
	Current: func(w *operation.World, m *operation.Member) bool {
		return m.HasResources(w.Cluster.Spec.Resources)
	},
	RunsWhileFull: true, // a larger quota may need more memory first
	Bring:         func(to, from *operation.Values) { to.Resources = from.Resources },
	Admit: func(ctx context.Context, w *operation.World) (*operation.Refusal, error) {
		err := w.Preflight.CheckLimits(ctx, w.Cluster, true, 0)
		if fault.ClassOf(err) == fault.Terminal {
			return &operation.Refusal{Reason: opsv1alpha1.ReasonMembersNotAdmitted, Message: err.Error()}, nil
		}
		return nil, err
	},
}
