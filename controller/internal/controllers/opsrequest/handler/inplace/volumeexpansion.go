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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumeclaims,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get

// VolumeExpansion applies spec.storage.size to the volumes. Members keep serving, unless a file system only grows when it is remounted.
var VolumeExpansion = handler.Handler{
	Desired: func(spec etcdv1alpha2.EtcdClusterSpec) string {
		return "spec.storage.size " + spec.Storage.Size.String()
	},
	Impact:     handler.Online,
	Concurrent: true,
	Admit:      admitExpansion,
	Current: func(h *handler.Context, m *handler.Member) bool {
		return m.HasVolume(h.Cluster.Spec.Storage.Size) && m.Spec.Storage.Size.Cmp(h.Cluster.Spec.Storage.Size) >= 0
	},
	WaitingFor:   expansionWaitReason,
	Apply:        expand,
	NeedsRestart: needsRestart,
}

// onlineResize is how long the kubelet gets to grow a mounted file system. It does so at its periodic Pod sync, if the driver allows it.
const onlineResize = 3 * time.Minute

// needsRestart reports whether the volume has grown, but its file system waits for the next mount. One restart is tried.
func needsRestart(h *handler.Context, m *handler.Member) bool {
	if m.Claim == nil || m.Pod == nil {
		return false
	}
	for _, c := range m.Claim.Status.Conditions {
		if c.Type == corev1.PersistentVolumeClaimFileSystemResizePending && c.Status == corev1.ConditionTrue {
			since := c.LastTransitionTime.Time
			return !m.Pod.CreationTimestamp.After(since) && h.Now.Sub(since) >= min(onlineResize, h.Timeout/2)
		}
	}
	return false
}

func requested(m *handler.Member) resource.Quantity {
	return m.Claim.Spec.Resources.Requests[corev1.ResourceStorage]
}

// expand resizes the claim first. Once the volume has grown, it updates the EtcdMember, which is all that the operator compares.
func expand(ctx context.Context, h *handler.Context, m *handler.Member) error {
	size := h.Cluster.Spec.Storage.Size
	if now := requested(m); now.Cmp(size) < 0 {
		before := m.Claim.DeepCopy()
		m.Claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: size}
		err := h.Patch(ctx, before, m.Claim)
		if apierrors.IsForbidden(err) { // by a ResourceQuota, or by the class
			return fault.Terminalf(opsv1alpha1.ReasonVolumeNotExpanded, "PersistentVolumeClaim %s cannot be expanded: %w", before.Name, err)
		}
		return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonVolumeNotExpanded, "expand PersistentVolumeClaim "+before.Name)
	}
	before := m.EtcdMember.DeepCopy()
	m.Spec.Storage.Size = size
	err := h.Patch(ctx, before, m.EtcdMember)
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonVolumeNotExpanded, "change EtcdMember "+m.Name)
}

// expansionWaitReason explains the wait for a requested expansion.
func expansionWaitReason(h *handler.Context, m *handler.Member) string {
	size := h.Cluster.Spec.Storage.Size
	if m.Claim == nil {
		return "it has no PersistentVolumeClaim yet"
	}
	if now := requested(m); now.Cmp(size) < 0 || m.HasVolume(size) {
		return ""
	}
	for _, c := range m.Claim.Status.Conditions {
		if c.Status == corev1.ConditionTrue && c.Message != "" {
			return fmt.Sprintf("its volume is being expanded (%s: %s)", c.Type, c.Message)
		}
	}
	return "its volume is being expanded"
}

func admitExpansion(ctx context.Context, h *handler.Context) (*handler.Refusal, error) {
	if h.Cluster.Spec.Storage.Medium != "" {
		return handler.Refuse(opsv1alpha1.ReasonStorageInMemory, "spec.storage.medium is Memory: members have no volumes"), nil
	}
	size, larger, grows := h.Cluster.Spec.Storage.Size, "", false
	for _, m := range h.Members {
		if m.Claim == nil {
			continue
		}
		now := requested(m)
		switch now.Cmp(size) {
		case 1:
			larger = fmt.Sprintf("the volume of member %s has %s, and spec.storage.size is %s: volumes cannot shrink; "+
				"replace the member to get a smaller one", m.Name, now.String(), size.String())
		case -1:
			grows = true
			if why, err := preflight.NotExpandable(ctx, h.Reader, m.Claim); why != "" || err != nil {
				return handler.Refuse(opsv1alpha1.ReasonVolumeFixed,
					"%s; replace the members one by one (type ReplaceMember): new ones get volumes of the new size", why), err
			}
		}
	}
	if larger != "" && !grows {
		return &handler.Refusal{Reason: opsv1alpha1.ReasonVolumeLarger, Message: larger}, nil
	}
	return nil, nil
}
