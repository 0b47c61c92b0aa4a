// Package rolling implements the requests that restart the members one at a time.
package rolling

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// Restart restarts each member once, with the placement of the EtcdCluster. That of the Pod is not compared: policies often rewrite it.
var Restart = handler.Handler{
	Outcome:    "were restarted",
	CopyValues: func(to, from *handler.Values) { to.Placement = from.Placement },
	Current: func(h *handler.Context, m *handler.Member) bool {
		started := h.Request.Status.StartedAt
		return started != nil && m.Pod.CreationTimestamp.After(started.Time) &&
			equality.Semantic.DeepEqual(m.Values().Placement, h.Values().Placement)
	},
}

// VerticalScaling rolls out spec.resources.
var VerticalScaling = handler.Handler{
	Desired:  func(etcdv1alpha2.EtcdClusterSpec) string { return "spec.resources of the EtcdCluster" },
	WhenFull: handler.RunsWhenFull, // a larger quota may need more memory first
	Admit: func(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
		return handler.DenyUnlessAdmitted(h.Preflight.CheckResources(ctx, h.Cluster, h.SpecMembers(), h.Cluster.Spec.Resources))
	},
	Current:    func(h *handler.Context, m *handler.Member) bool { return m.HasResources(h.Cluster.Spec.Resources) },
	CopyValues: func(to, from *handler.Values) { to.Resources = from.Resources },
}

// Reconfigure rolls out spec.options.
var Reconfigure = handler.Handler{
	Desired:    func(etcdv1alpha2.EtcdClusterSpec) string { return "spec.options of the EtcdCluster" },
	WhenFull:   handler.FreesSpace,
	Admit:      admitQuota,
	Current:    func(h *handler.Context, m *handler.Member) bool { return m.HasOptions(h.Cluster.Spec.Options) },
	CopyValues: func(to, from *handler.Values) { to.Options = from.Options },
}

func admitQuota(_ context.Context, h *handler.Context) (*handler.Refusal, error) {
	quota := specdiff.Quota(h.Cluster.Spec.Options)
	for _, m := range h.Members {
		if m.Answer.DBSize >= quota || h.NoSpace() && !handler.Fits(m.Answer.DBSize, quota) {
			return handler.Refuse(opsv1alpha1.ReasonQuotaTooSmall,
				"the database of member %s has %d bytes, and spec.options.quotaBackendBytes would be %d: etcd would refuse all writes; "+
					"raise it to at least 2 MiB above the size of the database", m.Name, m.Answer.DBSize, quota), nil
		}
	}
	for _, m := range h.Members {
		if m.Claim == nil || specdiff.Quota(m.Spec.Options) >= quota {
			continue // the quota does not grow
		}
		if has := m.Claim.Status.Capacity[corev1.ResourceStorage]; has.CmpInt64(quota) < 0 {
			return handler.Refuse(opsv1alpha1.ReasonQuotaTooLarge,
				"spec.options.quotaBackendBytes would be %d, and the volume of member %s has %s: "+
					"raise spec.storage.size first, and apply it with a VolumeExpansion", quota, m.Name, has.String()), nil
		}
	}
	return nil, nil
}
