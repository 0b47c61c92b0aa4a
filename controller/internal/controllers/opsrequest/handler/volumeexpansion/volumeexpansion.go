// Package volumeexpansion is the operation that brings spec.storage.size to the members' volumes.
package volumeexpansion

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/preflight"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// +kubebuilder:rbac:groups="",resources=persistentvolumeclaims,verbs=get;list;watch;patch
// +kubebuilder:rbac:groups=storage.k8s.io,resources=storageclasses,verbs=get

// Operation makes volumes larger. Members keep serving, unless a file system only grows when it is mounted again.
var Operation = handler.Handler{
	Wish: func(spec etcdv1alpha2.EtcdClusterSpec) string {
		return "spec.storage.size " + spec.Storage.Size.String()
	},
	Harmless: true,
	Admit:    admit,
	Current: func(w *handler.Context, m *handler.Member) bool {
		return m.HasVolume(w.Cluster.Spec.Storage.Size) && m.Spec.Storage.Size.Cmp(w.Cluster.Spec.Storage.Size) >= 0
	},
	Awaits:       awaits,
	InPlace:      expand,
	NeedsRestart: needsRestart,
}

// onlineResize is how long the kubelet gets to grow a mounted file system. It does so at its periodic Pod sync, if the driver allows it.
const onlineResize = 3 * time.Minute

// needsRestart reports that the volume has grown, but its file system waits for the next mount. One restart is tried.
func needsRestart(w *handler.Context, m *handler.Member) bool {
	if m.Claim == nil || m.Pod == nil {
		return false
	}
	for _, c := range m.Claim.Status.Conditions {
		if c.Type == corev1.PersistentVolumeClaimFileSystemResizePending && c.Status == corev1.ConditionTrue {
			since := c.LastTransitionTime.Time
			return !m.Pod.CreationTimestamp.After(since) && w.Now.Sub(since) >= min(onlineResize, w.Patience/2)
		}
	}
	return false
}

func requested(m *handler.Member) resource.Quantity {
	return m.Claim.Spec.Resources.Requests[corev1.ResourceStorage]
}

// expand asks for a larger volume first. Once that is there, the EtcdMember says so too: the operator compares nothing else.
func expand(ctx context.Context, w *handler.Context, m *handler.Member) error {
	size := w.Cluster.Spec.Storage.Size
	if now := requested(m); now.Cmp(size) < 0 {
		before := m.Claim.DeepCopy()
		m.Claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: size}
		err := w.Client.Patch(ctx, m.Claim, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
		if apierrors.IsForbidden(err) { // by a ResourceQuota, or by the class
			return fault.Terminalf(opsv1alpha1.ReasonVolumeNotExpanded, "PersistentVolumeClaim %s must not grow: %w", before.Name, err)
		}
		return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonVolumeNotExpanded, "expand PersistentVolumeClaim "+before.Name)
	}
	before := m.EtcdMember.DeepCopy()
	m.Spec.Storage.Size = size
	err := w.Client.Patch(ctx, m.EtcdMember, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	return statemachine.ClassifyAPIError(err, opsv1alpha1.ReasonVolumeNotExpanded, "change EtcdMember "+m.Name)
}

// awaits waits for the volume that was asked for.
func awaits(w *handler.Context, m *handler.Member) string {
	size := w.Cluster.Spec.Storage.Size
	if m.Claim == nil {
		return "it has no PersistentVolumeClaim yet"
	}
	if now := requested(m); now.Cmp(size) < 0 || m.HasVolume(size) {
		return ""
	}
	for _, c := range m.Claim.Status.Conditions {
		if c.Status == corev1.ConditionTrue && c.Message != "" {
			return fmt.Sprintf("its volume grows (%s: %s)", c.Type, c.Message)
		}
	}
	return "its volume grows"
}

func admit(ctx context.Context, w *handler.Context) (*handler.Refusal, error) {
	if w.Cluster.Spec.Storage.Medium != "" {
		return &handler.Refusal{Reason: opsv1alpha1.ReasonStorageInMemory, Message: "spec.storage.medium is Memory: members have no volumes"}, nil
	}
	size, larger, grows := w.Cluster.Spec.Storage.Size, "", false
	for _, m := range w.Members {
		if m.Claim == nil {
			continue
		}
		now := requested(m)
		switch now.Cmp(size) {
		case 1:
			larger = fmt.Sprintf("the volume of member %s has %s, and spec.storage.size is %s: a volume never shrinks; replace the member for a smaller one", m.Name, now.String(), size.String())
		case -1:
			grows = true
			if why, err := fixed(ctx, w.Reader, m.Claim); why != "" || err != nil {
				return &handler.Refusal{Reason: opsv1alpha1.ReasonVolumeFixed, Message: why}, err
			}
		}
	}
	if larger != "" && !grows {
		return &handler.Refusal{Reason: opsv1alpha1.ReasonVolumeLarger, Message: larger}, nil
	}
	return nil, nil
}

// fixed says why nobody would make a volume larger.
func fixed(ctx context.Context, reader client.Reader, claim *corev1.PersistentVolumeClaim) (string, error) {
	const way = "replace the members one by one (type ReplaceMember): new ones get volumes of the new size"
	if claim.Spec.StorageClassName == nil || *claim.Spec.StorageClassName == "" {
		return fmt.Sprintf("PersistentVolumeClaim %s has no StorageClass, so nobody makes its volume larger; %s", claim.Name, way), nil
	}
	name, class := *claim.Spec.StorageClassName, &storagev1.StorageClass{}
	err := reader.Get(ctx, client.ObjectKey{Name: name}, class)
	switch {
	case apierrors.IsNotFound(err):
		return fmt.Sprintf("StorageClass %q of PersistentVolumeClaim %s is gone, so nobody makes its volume larger; %s", name, claim.Name, way), nil
	case err != nil:
		return "", fmt.Errorf("read StorageClass %q: %w", name, err)
	case class.AllowVolumeExpansion == nil || !*class.AllowVolumeExpansion:
		return fmt.Sprintf("StorageClass %q does not allow larger volumes (allowVolumeExpansion); %s", name, way), nil
	case class.Provisioner == preflight.NoProvisioner: // whatever it allows
		return fmt.Sprintf("volumes of StorageClass %q are made by hand (%s), so nobody makes them larger; %s", name, preflight.NoProvisioner, way), nil
	}
	return "", nil
}
