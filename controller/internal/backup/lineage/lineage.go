// Package lineage identifies the history of data that an EtcdCluster or a Backup belongs to. A lineage consists of one EtcdCluster and
// the clusters restored from it, and is named by the UID of that first cluster.
package lineage

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// Unknown is the lineage of Backups that record neither a lineage nor a cluster UID, such as those of Cozystack's built-in driver.
const Unknown = "unknown"

// stamp is the value of AnnotationRestoredLineage. It is valid only on a cluster that bootstraps from the snapshot that it names.
// The operator's CRD makes spec.bootstrap immutable, so a stamp that is copied to an empty cluster never becomes valid.
type stamp struct {
	Lineage  string `json:"lineage"`
	Snapshot string `json:"snapshot"`
}

// Stamp makes a cluster that is about to be created continue a lineage. Its spec.bootstrap must already be set.
// An empty lineage removes the stamp.
func Stamp(cluster *unstructured.Unstructured, lineage string) {
	if lineage == "" {
		unstructured.RemoveNestedField(cluster.Object, "metadata", "annotations", backupsv1alpha1.AnnotationRestoredLineage)
		return
	}
	raw, _ := json.Marshal(stamp{Lineage: lineage, Snapshot: snapshotOf(cluster)}) //nolint:errchkjson // two strings always encode
	annotations := cluster.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[backupsv1alpha1.AnnotationRestoredLineage] = string(raw)
	cluster.SetAnnotations(annotations)
}

// OfCluster returns the lineage of an EtcdCluster: the one that a restore stamped on it, or else its own UID. It is empty for nil.
func OfCluster(cluster *unstructured.Unstructured) string {
	if cluster == nil {
		return ""
	}
	var s stamp
	err := json.Unmarshal([]byte(cluster.GetAnnotations()[backupsv1alpha1.AnnotationRestoredLineage]), &s)
	if err == nil && s.Lineage != "" && s.Snapshot != "" && s.Snapshot == snapshotOf(cluster) {
		return s.Lineage
	}
	return string(cluster.GetUID())
}

// OfBackup returns the lineage of a Backup. Running is the current EtcdCluster of the Backup's own application, or nil.
// It matters only for a Backup without a recorded lineage, which may join that cluster's.
func OfBackup(b *backupsv1alpha1.Backup, running *unstructured.Unstructured) string {
	if recorded := backupstrategy.RecordedLineage(b); recorded != "" {
		return recorded
	}
	if joins(b, running) {
		return OfCluster(running)
	}
	return cmp.Or(b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID], Unknown)
}

// joins reports whether a Backup without a recorded lineage holds the data of the running cluster.
func joins(b *backupsv1alpha1.Backup, running *unstructured.Unstructured) bool {
	if running == nil || running.GetNamespace() != b.Namespace || running.GetName() != b.Spec.ApplicationRef.Name {
		return false
	}
	if _, stamped := running.GetAnnotations()[backupsv1alpha1.AnnotationRestoredLineage]; IsRestored(running) && !stamped {
		return true // an earlier release restored it, and did not record from which lineage
	}
	if uid := b.Spec.DriverMetadata[backupsv1alpha1.MetadataClusterUID]; uid != "" {
		return uid == string(running.GetUID())
	}
	return !running.GetCreationTimestamp().After(b.Spec.TakenAt.Time)
}

// IsRestored reports whether a cluster started from a snapshot.
func IsRestored(cluster *unstructured.Unstructured) bool {
	_, restored, _ := unstructured.NestedFieldNoCopy(cluster.Object, "spec", "bootstrap", "restore")
	return restored
}

// snapshotOf returns the key of the S3 object that a cluster bootstraps from, or "".
func snapshotOf(cluster *unstructured.Unstructured) string {
	key, _, _ := unstructured.NestedString(cluster.Object, "spec", "bootstrap", "restore", "source", "s3", "key")
	return key
}

// RunningCluster reads the EtcdCluster of an application. It returns nil if there is none.
func RunningCluster(ctx context.Context, reader client.Reader, namespace, application string) (*unstructured.Unstructured, error) {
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

// NewestGood judges the usable Backups of an application in one lineage. The Backups are those of its namespace, and running is its
// EtcdCluster, or nil.
func NewestGood(backups []backupsv1alpha1.Backup, application, id string, running *unstructured.Unstructured) goodstate.Choice {
	var states []goodstate.State
	for i := range backups {
		b, ref := &backups[i], backups[i].Spec.ApplicationRef
		if backupstrategy.IsEtcdApplication(ref) && ref.Name == application && deletionmark.IsUsable(b) && OfBackup(b, running) == id {
			states = append(states, goodstate.OfBackup(b))
		}
	}
	return goodstate.Choose(states)
}
