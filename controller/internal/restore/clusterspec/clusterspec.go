// Package clusterspec captures an EtcdCluster before a restore and builds its replacement, with the same spec, metadata
// and field ownership.
package clusterspec

import (
	"bytes"
	"encoding/json"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// defaultDeadlineSeconds is the operator's default of spec.progressDeadlineSeconds.
const defaultDeadlineSeconds = 600

// Kind is the GroupVersionKind of EtcdCluster.
var Kind = etcdv1alpha2.GroupVersion.WithKind("EtcdCluster")

// Capture returns an EtcdCluster's spec, labels, annotations, owners and managed fields. It omits what the API server
// has added, and the annotations restored-by and restored-lineage, which each restore sets again. The restore history
// stays, so that it continues in the recreated cluster.
func Capture(live *unstructured.Unstructured) map[string]any {
	cluster := live.DeepCopy()
	annotations := cluster.GetAnnotations()
	delete(annotations, backupsv1alpha1.AnnotationRestoredBy)
	delete(annotations, backupsv1alpha1.AnnotationRestoredLineage)
	cluster.SetAnnotations(annotations)

	metadata := map[string]any{"name": cluster.GetName(), "namespace": cluster.GetNamespace()}
	for _, field := range []string{"labels", "annotations", "ownerReferences", "managedFields"} {
		// The value is nil if the field is missing or cannot be read.
		value, _, _ := unstructured.NestedFieldNoCopy(cluster.Object, "metadata", field)
		if value != nil {
			metadata[field] = value
		}
	}

	return map[string]any{
		"apiVersion": cluster.GetAPIVersion(),
		"kind":       cluster.GetKind(),
		"metadata":   metadata,
		"spec":       cluster.Object["spec"],
	}
}

// MatchesCapture reports whether a live cluster is unchanged since its capture. It ignores managed fields, which change
// with each status update.
func MatchesCapture(live *unstructured.Unstructured, captured map[string]any) bool {
	current := Capture(live)
	previous := runtime.DeepCopyJSON(captured)
	unstructured.RemoveNestedField(current, "metadata", "managedFields")
	unstructured.RemoveNestedField(previous, "metadata", "managedFields")

	// The clusters are compared as JSON, where a number is the same whether it was decoded as an integer or a float.
	currentJSON, err := json.Marshal(current)
	if err != nil {
		return false
	}
	previousJSON, err := json.Marshal(previous)
	if err != nil {
		return false
	}
	return bytes.Equal(currentJSON, previousJSON)
}

// WithChanges returns a copy of the captured cluster with the TLS and storage changes that the options ask for. In a
// rollback, the copy has no changes.
func WithChanges(cp *checkpoint.Checkpoint) map[string]any {
	cluster := runtime.DeepCopyJSON(cp.Cluster)
	if cp.Rollback != nil {
		return cluster
	}

	if cp.TLS != "" {
		var tls map[string]any
		if err := utiljson.Unmarshal([]byte(cp.TLS), &tls); err == nil {
			setSpecField(cluster, tls, "tls")
		}
	}
	if cp.StorageClassName != "" {
		setSpecField(cluster, cp.StorageClassName, "storage", "storageClassName")
	}
	if cp.StorageSize != "" {
		setSpecField(cluster, cp.StorageSize, "storage", "size")
	}
	return cluster
}

// setSpecField sets a field of the spec. That cannot fail for a cluster that the API server has accepted.
func setSpecField(cluster map[string]any, value any, path ...string) {
	_ = unstructured.SetNestedField(cluster, value, append([]string{"spec"}, path...)...)
}

// Recreated returns the EtcdCluster that replaces the captured cluster. It adds the bootstrap source, our annotations
// and, if needed, a longer progress deadline. In a rollback, it also reverts the version and the resources to those
// that the previous members ran with.
func Recreated(cp *checkpoint.Checkpoint) *unstructured.Unstructured {
	return RecreatedFrom(cp, cp.BootstrapSource())
}

// RecreatedFrom is Recreated for a caller that has chosen the TLS settings of the bootstrap source.
func RecreatedFrom(cp *checkpoint.Checkpoint, source location.Source) *unstructured.Unstructured {
	cluster := &unstructured.Unstructured{Object: WithChanges(cp)}
	cluster.SetGroupVersionKind(Kind)
	cluster.SetNamespace(cp.Job.Namespace)
	cluster.SetName(cp.Application)
	cluster.SetManagedFields(nil)

	restoredBy := labels.Set{backupsv1alpha1.AnnotationRestoredBy: string(cp.Job.UID)}
	annotations := labels.Merge(cluster.GetAnnotations(), restoredBy)
	// This annotation is valid only on the cluster that has lost data.
	delete(annotations, backupsv1alpha1.AnnotationLineage)
	if cp.TLS != "" {
		// The annotation approves only one change of spec.tls.
		delete(annotations, backupsv1alpha1.AnnotationAllowTLSDowngrade)
	}
	cluster.SetAnnotations(annotations)

	spec, ok := cluster.Object["spec"].(map[string]any)
	if !ok {
		spec = map[string]any{}
		cluster.Object["spec"] = spec
	}
	spec["bootstrap"] = map[string]any{
		"restore": map[string]any{
			"source": bootstrapLocation(cp, source),
		},
	}
	// A rollback continues the lineage of the previous cluster, and a restore continues that of the Backup.
	if cp.Rollback != nil {
		lineage.Stamp(cluster, cp.PreviousLineage, cp.BootstrapRevision())
	} else {
		lineage.Stamp(cluster, cp.Lineage, cp.BootstrapRevision())
	}

	if deadline, raised := raisedDeadline(cp); raised {
		spec["progressDeadlineSeconds"] = deadline
	}
	if cp.Rollback != nil && cp.MemberConfig != nil {
		ApplyMemberConfig(spec, cp.MemberConfig)
	}
	return cluster
}

// bootstrapLocation returns the EtcdCluster's spec.bootstrap.restore.source.
func bootstrapLocation(cp *checkpoint.Checkpoint, source location.Source) map[string]any {
	from := etcdv1alpha2.SnapshotLocation{S3: new(source.Location())}
	if cp.StagesOnClaims() {
		from = etcdv1alpha2.SnapshotLocation{PVC: new(cp.BootstrapClaim())}
	}
	// The conversion cannot fail for an API type.
	fields, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&from)
	return fields
}

// CapturedDeadline returns the captured spec.progressDeadlineSeconds.
func CapturedDeadline(cp *checkpoint.Checkpoint) (seconds int64, set bool) {
	return NestedInt(cp.Cluster, "spec", "progressDeadlineSeconds")
}

// raisedDeadline returns the progress deadline that the cluster needs during the restore, and whether it is longer than
// the captured deadline. The operator permanently gives up on a first member that it has not discovered in time, so
// its deadline must not be shorter than the restore's timeout.
func raisedDeadline(cp *checkpoint.Checkpoint) (seconds int64, raised bool) {
	captured, set := CapturedDeadline(cp)
	if !set {
		captured = defaultDeadlineSeconds
	}
	return cp.TimeoutSeconds, cp.TimeoutSeconds > captured
}

// DeadlineRaised reports whether a cluster still has the deadline that this restore set.
func DeadlineRaised(live *unstructured.Unstructured, cp *checkpoint.Checkpoint) bool {
	wanted, raised := raisedDeadline(cp)
	if !raised {
		return false
	}
	current, set := NestedInt(live.Object, "spec", "progressDeadlineSeconds")
	return set && current == wanted
}

// NestedInt returns an integer field, and whether it is set.
func NestedInt(object map[string]any, path ...string) (int64, bool) {
	n, set, _ := unstructured.NestedInt64(object, path...)
	return n, set
}

// PendingBootstrapKey returns the key of the snapshot that an EtcdCluster may still read. It returns "" once the
// cluster has a cluster ID.
func PendingBootstrapKey(cluster *unstructured.Unstructured) string {
	if id, _, _ := unstructured.NestedString(cluster.Object, "status", "clusterID"); id != "" {
		return ""
	}
	return etcdv1alpha2.BootstrapKey(cluster)
}
