// Package reconfigure is the operation that brings spec.options to the members.
package reconfigure

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
)

// Operation starts members with other options.
var Operation = handler.Handler{
	Wish: func(etcdv1alpha2.EtcdClusterSpec) string { return "spec.options of the EtcdCluster" },
	Current: func(w *handler.Context, m *handler.Member) bool {
		return m.HasOptions(w.Cluster.Spec.Options)
	},
	Bring:         func(to, from *handler.Values) { to.Options = from.Options },
	Admit:         admit,
	RunsWhileFull: true,
	Unmet:         (*handler.Context).DatabaseFull,
}

func admit(_ context.Context, w *handler.Context) (*handler.Refusal, error) {
	quota := specdiff.Quota(w.Cluster.Spec.Options)
	for _, m := range w.Members {
		if m.Answer.DBSize >= quota || w.NoSpace() && !handler.Fits(m.Answer.DBSize, quota) {
			return &handler.Refusal{Reason: opsv1alpha1.ReasonQuotaTooSmall, Message: fmt.Sprintf(
				"the database of member %s has %d bytes, and spec.options.quotaBackendBytes would be %d: etcd would refuse all writes; "+
					"raise it to at least 2 MiB above the size of the database", m.Name, m.Answer.DBSize, quota)}, nil
		}
	}
	for _, m := range w.Members {
		if m.Claim == nil || specdiff.Quota(m.Spec.Options) >= quota {
			continue // it is as it was
		}
		if has := m.Claim.Status.Capacity[corev1.ResourceStorage]; has.CmpInt64(quota) < 0 {
			return &handler.Refusal{Reason: opsv1alpha1.ReasonQuotaTooLarge, Message: fmt.Sprintf(
				"spec.options.quotaBackendBytes would be %d, and the volume of member %s has %s: raise spec.storage.size first, and have it brought by a VolumeExpansion", quota, m.Name, has.String())}, nil
		}
	}
	return nil, nil
}
