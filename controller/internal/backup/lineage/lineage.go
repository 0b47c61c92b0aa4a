// Package lineage identifies the history of data that an EtcdCluster or a Backup belongs to.
//
// A lineage consists of one EtcdCluster and the clusters restored from it, and is named by the UID of that first
// cluster. An etcd that is reinstalled empty starts a new lineage, and so does one whose revision goes back. Retention
// keeps the Backups of an earlier lineage until a user releases that lineage, with an annotation on a Plan.
package lineage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// Unknown is the lineage of Backups that record neither a lineage nor a cluster UID, such as the Backups of Cozystack's
// built-in driver.
const Unknown = "unknown"

// stamp is the value of AnnotationRestoredLineage, with which a restore records the lineage that a new cluster
// continues.
//
// A stamp names a snapshot, and is valid only if the cluster bootstraps from that snapshot. The operator's CRD makes
// spec.bootstrap immutable, so a stamp that is copied to an empty cluster never becomes valid.
type stamp struct {
	Lineage  string `json:"lineage"`
	Snapshot string `json:"snapshot"`
	// Revision is the revision that the cluster started at. A stored stamp may lack it.
	Revision int64 `json:"revision,omitempty"`
}

// Stamp makes a cluster that is about to be created continue a lineage, and records the revision that it starts at.
// The cluster's spec.bootstrap must already be set. An empty lineage removes the stamp.
func Stamp(cluster *unstructured.Unstructured, lineage string, revision int64) {
	const name = backupsv1alpha1.AnnotationRestoredLineage
	if lineage == "" {
		unstructured.RemoveNestedField(cluster.Object, "metadata", "annotations", name)
		return
	}

	value := stamp{Lineage: lineage, Snapshot: etcdv1alpha2.BootstrapKey(cluster), Revision: revision}
	raw, _ := json.Marshal(value) //nolint:errchkjson // strings and numbers always encode

	annotations := cluster.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[name] = string(raw)
	cluster.SetAnnotations(annotations)
}

// OfCluster returns the lineage of an EtcdCluster: the lineage that a loss of data has started, or the one that a
// restore has stamped on it, or else the cluster's own UID. It returns "" for nil.
func OfCluster(cluster *unstructured.Unstructured) string {
	if cluster == nil {
		return ""
	}
	if LostData(cluster) {
		return cluster.GetAnnotations()[backupsv1alpha1.AnnotationLineage]
	}
	if stamped := validStamp(cluster).Lineage; stamped != "" {
		return stamped
	}
	return string(cluster.GetUID())
}

// StartRevision returns the revision at which a restore has started a cluster, or 0 if that is unknown. It also returns
// 0 after a loss of data, because the cluster's new lineage began below that revision.
func StartRevision(cluster *unstructured.Unstructured) int64 {
	if LostData(cluster) {
		return 0
	}
	return validStamp(cluster).Revision
}

// validStamp returns a cluster's stamp. The result is empty if the cluster has no valid stamp.
func validStamp(cluster *unstructured.Unstructured) stamp {
	raw := cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestoredLineage]
	var value stamp
	if err := json.Unmarshal([]byte(raw), &value); err != nil {
		return stamp{}
	}

	valid := value.Snapshot != "" && value.Snapshot == etcdv1alpha2.BootstrapKey(cluster)
	if !valid {
		return stamp{}
	}
	return value
}

// OfBackup returns the lineage of a Backup.
//
// running is the current EtcdCluster of the Backup's application, or nil. It matters only if the Backup records no
// lineage. If such a Backup holds the data of the running cluster, it gets the lineage of that cluster.
func OfBackup(backup *backupsv1alpha1.Backup, running *unstructured.Unstructured) string {
	if recorded := backupstrategy.RecordedLineage(backup); recorded != "" {
		return recorded
	}
	if holdsDataOf(backup, running) {
		return OfCluster(running)
	}
	return cmp.Or(backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID], Unknown)
}

// holdsDataOf reports whether a Backup without a recorded lineage holds the data of the running cluster.
func holdsDataOf(backup *backupsv1alpha1.Backup, running *unstructured.Unstructured) bool {
	if running == nil {
		return false
	}
	application := client.ObjectKey{Namespace: backup.Namespace, Name: backup.Spec.ApplicationRef.Name}
	if client.ObjectKeyFromObject(running) != application {
		return false
	}

	// A restored cluster without a stamp may come from any Backup of its application.
	_, stamped := running.GetAnnotations()[backupsv1alpha1.AnnotationRestoredLineage]
	if IsRestored(running) && !stamped {
		return true
	}

	if uid := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]; uid != "" {
		return uid == string(running.GetUID())
	}
	// Without a UID only the time is left: the cluster must have existed when the Backup was taken.
	return !running.GetCreationTimestamp().After(backup.Spec.TakenAt.Time)
}

// IsRestored reports whether a cluster started from a snapshot.
func IsRestored(cluster *unstructured.Unstructured) bool {
	_, restored, _ := unstructured.NestedFieldNoCopy(cluster.Object, "spec", "bootstrap", "restore")
	return restored
}

// RunningCluster reads the EtcdCluster of an application. It returns nil if there is none.
func RunningCluster(
	ctx context.Context, reader client.Reader, namespace, application string,
) (*unstructured.Unstructured, error) {
	if !backupsv1alpha1.PossibleName(application) {
		return nil, nil
	}

	cluster := etcdv1alpha2.WholeCluster()
	err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: application}, cluster)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read EtcdCluster %s/%s: %w", namespace, application, err)
	}
	return cluster, nil
}

// NewestGood chooses the Backups that a recovery would start from, for the etcd and for each control plane. It looks
// only at the usable Backups that an application has in one lineage. backups are all Backups of the application's
// namespace, and running is the application's EtcdCluster, or nil.
func NewestGood(
	backups []backupsv1alpha1.Backup, application, lineage string, running *unstructured.Unstructured,
) goodstate.Choice {
	var states []goodstate.State
	for i := range backups {
		backup := &backups[i]
		if !refersToEtcd(backup.Spec.ApplicationRef, application) {
			continue
		}
		if deletionmark.IsUsable(backup) && OfBackup(backup, running) == lineage {
			states = append(states, goodstate.OfBackup(backup))
		}
	}
	return goodstate.Choose(states)
}

// refersToEtcd reports whether a reference names the given etcd application.
func refersToEtcd(ref corev1.TypedLocalObjectReference, application string) bool {
	return backupstrategy.IsEtcdApplication(ref) && ref.Name == application
}
