package inplace

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/remedies"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumeclaims,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get

// VolumeExpansion applies spec.storage.size to the volumes. Members keep serving, unless a file system only grows when
// it is mounted again.
var VolumeExpansion = handler.Handler{
	Desired: func(spec etcdv1alpha2.EtcdClusterSpec) string {
		return "spec.storage.size " + spec.Storage.Size.String()
	},
	Impact:       handler.Online,
	Concurrent:   true,
	Admit:        admitExpansion,
	Current:      isExpanded,
	WaitingFor:   expansionWaitReason,
	Apply:        expandVolume,
	NeedsRestart: needsRemount,
}

// isExpanded reports whether both the member's volume and its EtcdMember have at least the cluster's size.
func isExpanded(h *handler.Context, m *handler.Member) bool {
	size := h.Cluster.Spec.Storage.Size
	return m.HasVolume(size) && m.Spec.Storage.Size.Cmp(size) >= 0
}

// onlineResizeTimeout is how long the kubelet gets to grow a mounted file system. The kubelet does that at its periodic
// Pod sync, if the driver allows it.
const onlineResizeTimeout = 3 * time.Minute

// needsRemount reports whether the volume has grown, but its file system waits for the next mount. Only one restart is
// tried.
func needsRemount(h *handler.Context, m *handler.Member) bool {
	if m.Claim == nil || m.Pod == nil {
		return false
	}
	for _, condition := range m.Claim.Status.Conditions {
		resizePending := condition.Type == corev1.PersistentVolumeClaimFileSystemResizePending &&
			condition.Status == corev1.ConditionTrue
		if !resizePending {
			continue
		}

		pendingSince := condition.LastTransitionTime.Time
		alreadyRestarted := m.Pod.CreationTimestamp.After(pendingSince)
		onlineResizeOverdue := h.Now.Sub(pendingSince) >= min(onlineResizeTimeout, h.Timeout/2)
		return onlineResizeOverdue && !alreadyRestarted
	}
	return false
}

// requestedSize returns the size that the member's claim asks for.
func requestedSize(m *handler.Member) resource.Quantity {
	return m.Claim.Spec.Resources.Requests[corev1.ResourceStorage]
}

// expandVolume takes one of two steps. It first resizes the claim. Once the volume has grown, it updates the size in
// the EtcdMember, because the operator compares only that size.
func expandVolume(ctx context.Context, h *handler.Context, m *handler.Member) error {
	size := h.Cluster.Spec.Storage.Size
	if requested := requestedSize(m); requested.Cmp(size) < 0 {
		return resizeClaim(ctx, h, m.Claim, size)
	}

	before := m.EtcdMember.DeepCopy()
	m.Spec.Storage.Size = size
	err := h.Patch(ctx, before, m.EtcdMember)
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonVolumeNotExpanded, "change EtcdMember "+m.Name)
}

func resizeClaim(
	ctx context.Context, h *handler.Context, claim *corev1.PersistentVolumeClaim, size resource.Quantity,
) error {
	before := claim.DeepCopy()
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: size}

	err := h.Patch(ctx, before, claim)
	if apierrors.IsForbidden(err) {
		// A ResourceQuota or the StorageClass does not allow the expansion.
		return fault.Terminalf(opsv1alpha1.ReasonVolumeNotExpanded,
			"PersistentVolumeClaim %s cannot be expanded: %w", before.Name, err)
	}
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonVolumeNotExpanded,
		"expand PersistentVolumeClaim "+before.Name)
}

// expansionWaitReason explains the wait between the two steps of expandVolume, while the volume grows.
func expansionWaitReason(h *handler.Context, m *handler.Member) string {
	if m.Claim == nil {
		return "it has no PersistentVolumeClaim yet"
	}

	size := h.Cluster.Spec.Storage.Size
	requested := requestedSize(m)
	claimResized := requested.Cmp(size) >= 0
	growing := claimResized && !m.HasVolume(size)
	if !growing {
		return ""
	}

	for _, condition := range m.Claim.Status.Conditions {
		if condition.Status == corev1.ConditionTrue && condition.Message != "" {
			return fmt.Sprintf("its volume is being expanded (%s: %s)", condition.Type, condition.Message)
		}
	}
	return "its volume is being expanded"
}

// admitExpansion refuses a request if a volume that has to grow cannot. If no volume has to grow, it also refuses a
// size that would shrink a volume.
func admitExpansion(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if dataInMemory := h.Cluster.Spec.Storage.Medium != ""; dataInMemory {
		return handler.Refuse(opsv1alpha1.ReasonStorageInMemory,
			"spec.storage.medium is Memory: members have no volumes"), nil
	}

	size := h.Cluster.Spec.Storage.Size
	var cannotShrink *handler.Refusal
	anyGrows := false
	for _, m := range h.Members {
		if m.Claim == nil {
			continue
		}

		requested := requestedSize(m)
		switch {
		case requested.Cmp(size) > 0:
			cannotShrink = handler.Refuse(opsv1alpha1.ReasonVolumeLarger,
				"the volume of member %s has %s, and spec.storage.size is %s: volumes cannot shrink; "+
					"replace the member to get a smaller one", m.Name, requested.String(), size.String())
		case requested.Cmp(size) < 0:
			anyGrows = true
			why, err := preflight.NotExpandable(ctx, h.Uncached, m.Claim)
			if err != nil {
				return nil, err
			}
			if why != "" {
				return handler.Refuse(opsv1alpha1.ReasonVolumeFixed,
					"%s; replace the members one by one (type ReplaceMember): new ones get volumes of the new size",
					why), nil
			}
		}
	}

	if anyGrows {
		return refuseUnlessVolumesFit(ctx, h)
	}
	return cannotShrink, nil
}

// refuseUnlessVolumesFit checks the quota for all volumes together, so that an expansion does not stop halfway.
func refuseUnlessVolumesFit(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	refusal, err := h.Preflight.SizeRefusal(ctx, h.Cluster)
	if err != nil || refusal == "" {
		return nil, err
	}
	return handler.Refuse(opsv1alpha1.ReasonVolumeNotExpanded, "%s. %s", refusal, remedies.LowerSize), nil
}
