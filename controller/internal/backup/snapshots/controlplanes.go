package snapshots

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// controlPlanesTimeout bounds the search for control planes.
const controlPlanesTimeout = 10 * time.Second

// ControlPlanes returns the value of Facts.ControlPlanes for an EtcdCluster. If Kamaji's objects cannot be read it is empty, which
// means "not recorded": a fault in Kamaji must not stop backups.
func (m Manager) ControlPlanes(ctx context.Context, namespace, cluster string) string {
	ctx, cancel := context.WithTimeout(ctx, controlPlanesTimeout)
	defer cancel()
	controlPlanes, err := m.controlPlanes(ctx, namespace, cluster)
	if err != nil {
		log.FromContext(ctx).Error(err, "the Backup will not list its control planes", "cluster", cluster)
		return ""
	}
	return backupstrategy.EncodeControlPlanes(controlPlanes)
}

func (m Manager) controlPlanes(ctx context.Context, namespace, cluster string) ([]backupstrategy.ManifestControlPlane, error) {
	finder := kamaji.Finder{Reader: m.Reader, AllowStale: true}
	_, users, err := finder.ControlPlanes(ctx, namespace, cluster)
	if err != nil {
		return nil, err
	}
	controlPlanes := make([]backupstrategy.ManifestControlPlane, 0, len(users))
	for i := range users {
		p := &users[i]
		half, err := m.halfRestored(ctx, namespace, p)
		if err != nil {
			return nil, err
		}
		entry := recovery.Describe(p)
		entry.UID, entry.HalfRestored = string(p.UID), half
		entry.Deleting = !p.DeletionTimestamp.IsZero() // markDeleting may fail, and it must not look complete then
		entry.KubernetesVersion = cmp.Or(p.Status.Kubernetes.Version.Version, p.Spec.Kubernetes.Version)
		controlPlanes = append(controlPlanes, entry)
	}
	return controlPlanes, nil
}

// markDeleting updates a value of Facts.ControlPlanes after the snapshot was stored. The list is older than the snapshot, and Kamaji may
// have deleted a control plane's keys in between. Its API server then writes a few of them again, so the data do not show that.
func (m Manager) markDeleting(ctx context.Context, recorded string) string {
	var listed []backupstrategy.ManifestControlPlane
	if json.Unmarshal([]byte(recorded), &listed) != nil || len(listed) == 0 {
		return recorded
	}
	ctx, cancel := context.WithTimeout(ctx, controlPlanesTimeout)
	defer cancel()
	all, err := (&kamaji.Finder{Reader: m.Reader, AllowStale: true}).AllControlPlanes(ctx)
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot check whether the Backup's control planes are being deleted")
		return recorded
	}
	for i := range listed {
		listed[i].Deleting = !slices.ContainsFunc(all, func(p kamajiv1alpha1.TenantControlPlane) bool {
			return string(p.UID) == listed[i].UID && p.DeletionTimestamp.IsZero()
		})
	}
	return backupstrategy.EncodeControlPlanes(listed)
}

// halfRestored reports whether a control plane is annotated as half restored, or was left scaled to zero by a job that has ended.
// The latter is the only trace that earlier releases leave of an unfinished write.
func (m Manager) halfRestored(ctx context.Context, namespace string, p *kamajiv1alpha1.TenantControlPlane) (bool, error) {
	if !p.DeletionTimestamp.IsZero() { // it is recorded as being deleted, and no restore will complete it
		return false, nil
	}
	if _, annotated := p.Annotations[backupsv1alpha1.AnnotationHalfRestored]; annotated {
		return true, nil
	}
	job := p.Annotations[backupsv1alpha1.AnnotationAsleepFor]
	if job == "" || ptr.Deref(p.Spec.ControlPlane.Deployment.Replicas, 1) > 0 {
		return false, nil
	}
	restores, requests := &backupsv1alpha1.RestoreJobList{}, &opsv1alpha1.EtcdOpsRequestList{}
	for _, list := range []client.ObjectList{restores, requests} {
		if err := m.Reader.List(ctx, list, client.InNamespace(namespace)); err != nil && !meta.IsNoMatchError(err) {
			return false, fmt.Errorf("find the job that scaled down control plane %s/%s: %w", p.Namespace, p.Name, err)
		}
	}
	for i := range restores.Items {
		if j := &restores.Items[i]; string(j.UID) == job {
			return j.Status.Phase.Terminal(), nil
		}
	}
	for i := range requests.Items {
		if string(requests.Items[i].UID) == job {
			return false, nil // requests never write single keys
		}
	}
	return true, nil
}
