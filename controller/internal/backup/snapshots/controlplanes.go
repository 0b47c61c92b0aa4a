package snapshots

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/recovery"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/members"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// controlPlanesTimeout bounds the search for control planes.
const controlPlanesTimeout = 10 * time.Second

// ControlPlanes returns the value of Facts.ControlPlanes for an EtcdCluster. If Kamaji's objects cannot be read, the
// value is empty, which means "not recorded". That is no error, because a fault in Kamaji must not stop backups.
func (m Manager) ControlPlanes(ctx context.Context, namespace, cluster string) string {
	return m.findControlPlanes(ctx, namespace, cluster).entries.Encode()
}

// foundControlPlanes are the control planes that run on an etcd. Each entry describes the plane with the same index.
type foundControlPlanes struct {
	entries    backupstrategy.ControlPlanes
	planes     []kamajiv1alpha1.TenantControlPlane
	dataStores []string
}

func (m Manager) findControlPlanes(ctx context.Context, namespace, cluster string) foundControlPlanes {
	ctx, cancel := context.WithTimeout(ctx, controlPlanesTimeout)
	defer cancel()
	found, err := m.describeControlPlanes(ctx, namespace, cluster)
	if err != nil {
		log.FromContext(ctx).Error(err, "the Backup will not list its control planes", "cluster", cluster)
	}
	return found
}

// FactsOfControlPlane returns what the Backup and the file record for a snapshot of one control plane, as far as
// Kubernetes objects show it. The control plane is named as namespace/name.
func (m Manager) FactsOfControlPlane(
	ctx context.Context, cluster *unstructured.Unstructured, name string,
) (backupstrategy.Facts, database.ControlPlane, error) {
	all, err := m.describeControlPlanes(ctx, cluster.GetNamespace(), cluster.GetName())
	if err != nil {
		return backupstrategy.Facts{}, database.ControlPlane{}, err
	}
	listed := slices.DeleteFunc(all.entries, func(entry backupstrategy.ManifestControlPlane) bool {
		return entry.QualifiedName() != name
	})
	if len(listed) == 0 {
		return backupstrategy.Facts{}, database.ControlPlane{}, fmt.Errorf("%s no longer uses this etcd", name)
	}

	facts := backupstrategy.Facts{
		ClusterUID:    string(cluster.GetUID()),
		ClusterID:     members.ClusterID(cluster),
		Lineage:       lineage.OfCluster(cluster),
		ControlPlanes: listed.Encode(),
	}
	entry := listed[0]
	return facts, database.ControlPlane{
		Namespace: entry.Namespace, Name: entry.Name, UID: entry.UID, KubernetesVersion: entry.KubernetesVersion,
	}, nil
}

// describeControlPlanes returns what a Backup records of each control plane that runs on an EtcdCluster.
func (m Manager) describeControlPlanes(
	ctx context.Context, namespace, cluster string,
) (foundControlPlanes, error) {
	finder := kamaji.Finder{Reader: m.Reader, AllowStale: true, Index: m.Kamaji}
	dataStores, controlPlanes, err := finder.ControlPlanes(ctx, namespace, cluster)
	if err != nil {
		return foundControlPlanes{}, err
	}

	entries := make(backupstrategy.ControlPlanes, 0, len(controlPlanes))
	for i := range controlPlanes {
		plane := &controlPlanes[i]
		halfRestored, err := m.isHalfRestored(ctx, namespace, plane)
		if err != nil {
			return foundControlPlanes{}, err
		}
		entry := recovery.Describe(plane)
		entry.UID = string(plane.UID)
		entry.Overrides = kamaji.StoresByResource(plane)
		entry.HalfRestored = halfRestored || isMigratingTo(plane, dataStores)
		// recheckControlPlanes checks for a deletion again after the snapshot. In case that check fails, a deletion that has
		// already begun is recorded now.
		entry.Deleting = !plane.DeletionTimestamp.IsZero()
		entry.KubernetesVersion = cmp.Or(plane.Status.Kubernetes.Version.Version, plane.Spec.Kubernetes.Version)
		entries = append(entries, entry)
	}
	return foundControlPlanes{entries: entries, planes: controlPlanes, dataStores: dataStores}, nil
}

// isMigratingTo reports whether Kamaji has yet to finish copying a control plane's keys to one of the DataStores.
// Kamaji copies them one by one, and only then changes the DataStore in the status.
func isMigratingTo(plane *kamajiv1alpha1.TenantControlPlane, dataStores []string) bool {
	source := plane.Status.Storage.DataStoreName
	return source != "" && !slices.Contains(dataStores, source) && slices.Contains(dataStores, plane.Spec.DataStore)
}

// recheckControlPlanes updates a value of Facts.ControlPlanes after the snapshot was stored. It marks each control plane
// that is gone or is being deleted by now, or that Cozystack may have been restoring since the snapshot began.
//
// The list was made before the snapshot, and Kamaji may have deleted a control plane's keys in between. The snapshot
// alone does not reveal that, because the control plane's API server writes a few keys again after the deletion.
// Cozystack's restore takes no lock, so it too can begin at any time.
func (m Manager) recheckControlPlanes(ctx context.Context, recorded string, began time.Time) string {
	var entries backupstrategy.ControlPlanes
	if err := json.Unmarshal([]byte(recorded), &entries); err != nil {
		return recorded
	}
	if len(entries) == 0 {
		return recorded
	}

	ctx, cancel := context.WithTimeout(ctx, controlPlanesTimeout)
	defer cancel()
	finder := kamaji.Finder{Reader: m.Reader, AllowStale: true}
	keys := sets.New[client.ObjectKey]()
	for _, entry := range entries {
		keys.Insert(client.ObjectKey{Namespace: entry.Namespace, Name: entry.Name})
	}
	current, err := finder.ControlPlanesNamed(ctx, keys)
	if err != nil {
		log.FromContext(ctx).Error(err, "cannot check whether the Backup's control planes are being deleted")
		return recorded
	}

	for i := range entries {
		entry := &entries[i]
		index := slices.IndexFunc(current, func(plane kamajiv1alpha1.TenantControlPlane) bool {
			return string(plane.UID) == entry.UID && plane.DeletionTimestamp.IsZero()
		})
		entry.Deleting = index < 0
		if !entry.Deleting && !entry.HalfRestored {
			entry.HalfRestored = m.wasRestoredByCozystack(ctx, &current[index], began)
		}
	}
	return entries.Encode()
}

// wasRestoredByCozystack reports whether Cozystack may have written a control plane's keys since a time.
func (m Manager) wasRestoredByCozystack(
	ctx context.Context, plane *kamajiv1alpha1.TenantControlPlane, since time.Time,
) bool {
	if m.restoreState(ctx, plane).ByCozystack {
		return true
	}
	if everRestored := kamaji.StoppedByCozystack(plane); !everRestored {
		return false
	}

	// A whole restore may fit into the time that a large snapshot takes. Only its job then shows it.
	jobs := &backupsv1alpha1.RestoreJobList{}
	listErr := m.Reader.List(ctx, jobs, client.InNamespace(plane.Namespace))
	notEndedSince := func(job backupsv1alpha1.RestoreJob) bool {
		return job.Status.CompletedAt == nil || job.Status.CompletedAt.Time.Before(since.Truncate(time.Second))
	}
	restores, err := cozystack.KubernetesRestores(ctx, m.Reader, slices.DeleteFunc(jobs.Items, notEndedSince))
	if err := errors.Join(listErr, err); err != nil {
		log.FromContext(ctx).Error(err, "cannot check whether Cozystack has restored a control plane during the snapshot")
	}
	return slices.ContainsFunc(restores, func(restore cozystack.KubernetesRestore) bool {
		return restore.WritesKeys && restore.ControlPlane == kamaji.QualifiedName(plane)
	})
}

// restoreState tolerates an error, because a Backup without its list of control planes would count as good.
func (m Manager) restoreState(ctx context.Context, plane *kamajiv1alpha1.TenantControlPlane) kamaji.RestoreState {
	state, err := kamaji.RestoreStateOf(ctx, m.Reader, plane)
	if err != nil {
		log.FromContext(ctx).Error(err, "only the TenantControlPlane says whether it is half restored")
	}
	return state
}

// isHalfRestored reports whether a restore has written only some of a control plane's keys. A control plane that no
// restore has annotated as such counts too, if it is still scaled to zero after its restore has ended.
func (m Manager) isHalfRestored(
	ctx context.Context, namespace string, plane *kamajiv1alpha1.TenantControlPlane,
) (bool, error) {
	if !plane.DeletionTimestamp.IsZero() {
		// The control plane is recorded as being deleted instead, and no restore will complete it.
		return false, nil
	}
	state := m.restoreState(ctx, plane)
	if state.HalfRestored() {
		return true, nil
	}

	stoppedBy := string(state.StoppedBy)
	running := ptr.Deref(plane.Spec.ControlPlane.Deployment.Replicas, 1) > 0
	if stoppedBy == "" || running {
		return false, nil
	}
	ended, err := m.isEndedRestore(ctx, namespace, stoppedBy)
	if err != nil {
		return false, fmt.Errorf("find the job that scaled down control plane %s/%s: %w",
			plane.Namespace, plane.Name, err)
	}
	return ended, nil
}

// isEndedRestore reports whether the operation with this UID is a RestoreJob that has ended. An operation that no
// longer exists counts as such a job.
func (m Manager) isEndedRestore(ctx context.Context, namespace, uid string) (bool, error) {
	restores := &backupsv1alpha1.RestoreJobList{}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	for _, list := range []client.ObjectList{restores, requests} {
		if err := m.Reader.List(ctx, list, client.InNamespace(namespace)); err != nil && !meta.IsNoMatchError(err) {
			return false, err
		}
	}

	for i := range restores.Items {
		if job := &restores.Items[i]; string(job.UID) == uid {
			return job.Status.Phase.Terminal(), nil
		}
	}
	for i := range requests.Items {
		if string(requests.Items[i].UID) == uid {
			// An EtcdOpsRequest never writes single keys, so it leaves nothing half restored.
			return false, nil
		}
	}
	return true, nil
}
