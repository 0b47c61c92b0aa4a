// Package rolling implements the requests that restart the members one at a time.
package rolling

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/pods"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
)

// Restart restarts each member once, with the placement of the EtcdCluster.
var Restart = handler.Handler{
	Outcome:    "were restarted",
	Current:    wasRestarted,
	CopyValues: func(to, from *handler.Values) { to.Placement = from.Placement },
}

// wasRestarted reports whether the member has got a new Pod since the request started, and has the placement of the
// EtcdCluster. The placement in the Pod itself is not compared, because admission policies often rewrite it. The member
// must have a Pod, which the reconciler checks first.
//
// The request that follows a restore restarts only the member whose Pod has mounted a temporary claim.
func wasRestarted(h *handler.Context, m *handler.Member) bool {
	if job := h.Request.Labels[backupsv1alpha1.LabelStagingClaim]; job != "" {
		ofRestore := func(claim string) bool { return strings.HasPrefix(claim, backupsv1alpha1.StagingClaim(types.UID(job))) }
		return m.Pod != nil && !slices.ContainsFunc(pods.Claims(m.Pod), ofRestore)
	}
	started := h.Request.Status.StartedAt
	hasNewPod := started != nil && m.Pod.CreationTimestamp.After(started.Time)
	return hasNewPod && equality.Semantic.DeepEqual(m.Values().Placement, h.Values().Placement)
}

// VerticalScaling rolls out spec.resources.
var VerticalScaling = handler.Handler{
	Desired: func(etcdv1alpha2.EtcdClusterSpec) string { return "spec.resources of the EtcdCluster" },
	// A full database needs a larger quota, and a larger quota may need more memory first.
	WhenFull:   handler.RunsWhenFull,
	Admit:      admitResources,
	Current:    func(h *handler.Context, m *handler.Member) bool { return m.HasResources(h.Cluster.Spec.Resources) },
	CopyValues: func(to, from *handler.Values) { to.Resources = from.Resources },
}

// admitResources refuses resources with which the members' new Pods would not be admitted.
func admitResources(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	err := h.Preflight.CheckResources(ctx, h.Cluster, h.SpecMembers(), h.Cluster.Spec.Resources)
	return handler.DenyUnlessAdmitted(err)
}

// Reconfigure rolls out spec.options.
var Reconfigure = handler.Handler{
	Desired:    func(etcdv1alpha2.EtcdClusterSpec) string { return "spec.options of the EtcdCluster" },
	WhenFull:   handler.FreesSpace,
	Admit:      admitQuota,
	Current:    func(h *handler.Context, m *handler.Member) bool { return m.HasOptions(h.Cluster.Spec.Options) },
	CopyValues: func(to, from *handler.Values) { to.Options = from.Options },
}

// admitQuota refuses a quota that is too small for a member's database. It also refuses to raise the quota beyond the
// size of a member's volume.
func admitQuota(_ context.Context, h *handler.Context) (*handler.Refusal, error) {
	quota := rolloutdiff.Quota(h.Cluster.Spec.Options)

	for _, m := range h.Members {
		reachesQuota := m.Answer.DBSize >= quota
		staysFull := h.NoSpace() && !handler.Fits(m.Answer.DBSize, quota)
		if reachesQuota || staysFull {
			return handler.Refuse(opsv1alpha1.ReasonQuotaTooSmall,
				"the database of member %s has %d bytes, and spec.options.quotaBackendBytes would be %d: "+
					"etcd would refuse all writes; raise it to at least 2 MiB above the size of the database",
				m.Name, m.Answer.DBSize, quota), nil
		}
	}

	for _, m := range h.Members {
		quotaGrows := rolloutdiff.Quota(m.Spec.Options) < quota
		if m.Claim == nil || !quotaGrows {
			continue
		}
		capacity := m.Claim.Status.Capacity[corev1.ResourceStorage]
		if capacity.CmpInt64(quota) < 0 {
			return handler.Refuse(opsv1alpha1.ReasonQuotaTooLarge,
				"spec.options.quotaBackendBytes would be %d, and the volume of member %s has %s: "+
					"raise spec.storage.size first, and apply it with a VolumeExpansion",
				quota, m.Name, capacity.String()), nil
		}
	}
	return nil, nil
}
