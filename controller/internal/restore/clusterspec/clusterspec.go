// Package clusterspec captures an EtcdCluster before a restore and builds its replacement, with the same spec, metadata and field
// ownership.
package clusterspec

import (
	"bytes"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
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

// Capture returns an EtcdCluster's spec, labels, annotations, owners and managed fields. It omits what the API server or an earlier
// restore added.
func Capture(live *unstructured.Unstructured) map[string]any {
	u := live.DeepCopy()
	metadata := map[string]any{"name": u.GetName(), "namespace": u.GetNamespace()}
	annotations := u.GetAnnotations()
	delete(annotations, backupsv1alpha1.AnnotationRestoredBy)
	delete(annotations, backupsv1alpha1.AnnotationRestoredLineage)
	u.SetAnnotations(annotations)
	for _, field := range []string{"labels", "annotations", "ownerReferences", "managedFields"} {
		if value, found, err := unstructured.NestedFieldNoCopy(u.Object, "metadata", field); found && err == nil && value != nil {
			metadata[field] = value
		}
	}
	return map[string]any{"apiVersion": u.GetAPIVersion(), "kind": u.GetKind(), "metadata": metadata, "spec": u.Object["spec"]}
}

// MatchesCapture reports whether a live cluster is unchanged since its capture. It ignores managed fields, which change with each
// status update.
func MatchesCapture(live *unstructured.Unstructured, captured map[string]any) bool {
	current, previous := Capture(live), runtime.DeepCopyJSON(captured)
	unstructured.RemoveNestedField(current, "metadata", "managedFields")
	unstructured.RemoveNestedField(previous, "metadata", "managedFields")
	// In JSON, a number is the same whether it was decoded as an integer or not.
	a, errA := json.Marshal(current)
	b, errB := json.Marshal(previous)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

// WithChanges returns the captured cluster with the TLS and storage changes of the options. A rollback applies none.
func WithChanges(cp *checkpoint.Checkpoint) map[string]any {
	cluster := runtime.DeepCopyJSON(cp.Cluster)
	if cp.Rollback != nil {
		return cluster
	}
	var tls map[string]any
	if cp.TLS != "" && utiljson.Unmarshal([]byte(cp.TLS), &tls) == nil {
		setSpecField(cluster, tls, "tls")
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

// Recreated returns the EtcdCluster that replaces the captured one. It adds the bootstrap source, our annotations and, if needed, a
// longer progress deadline.
func Recreated(cp *checkpoint.Checkpoint) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: WithChanges(cp)}
	u.SetGroupVersionKind(Kind)
	u.SetNamespace(cp.Job.Namespace)
	u.SetName(cp.Application)
	u.SetManagedFields(nil)
	annotations := labels.Merge(u.GetAnnotations(), labels.Set{backupsv1alpha1.AnnotationRestoredBy: string(cp.Job.UID)})
	if cp.TLS != "" {
		delete(annotations, backupsv1alpha1.AnnotationAllowTLSDowngrade) // it approves one change only
	}
	u.SetAnnotations(annotations)
	spec, ok := u.Object["spec"].(map[string]any)
	if !ok {
		spec = map[string]any{}
		u.Object["spec"] = spec
	}
	spec["bootstrap"] = map[string]any{"restore": map[string]any{"source": map[string]any{"s3": s3Location(cp.BootstrapSource())}}}
	if cp.Rollback != nil {
		lineage.Stamp(u, cp.PreviousLineage)
	} else {
		lineage.Stamp(u, cp.Lineage)
	}
	if deadline, raised := raisedDeadline(cp); raised {
		spec["progressDeadlineSeconds"] = deadline
	}
	if cp.Rollback != nil && cp.MemberConfig != nil {
		ApplyMemberConfig(spec, cp.MemberConfig)
	}
	return u
}

func s3Location(s location.Source) map[string]any {
	location := map[string]any{
		"endpoint": s.Endpoint, "bucket": s.Bucket, "key": s.Key, "credentialsSecretRef": map[string]any{"name": s.CredentialsSecretName},
	}
	if s.Region != "" {
		location["region"] = s.Region
	}
	if s.ForcePathStyle {
		location["forcePathStyle"] = true
	}
	return location
}

// CapturedDeadline returns the captured spec.progressDeadlineSeconds.
func CapturedDeadline(cp *checkpoint.Checkpoint) (seconds int64, set bool) {
	return NestedInt(cp.Cluster, "spec", "progressDeadlineSeconds")
}

// raisedDeadline returns the progress deadline for the duration of the restore. The operator permanently gives up on a seed member
// that it has not discovered in time.
func raisedDeadline(cp *checkpoint.Checkpoint) (seconds int64, raised bool) {
	captured, set := CapturedDeadline(cp)
	if !set {
		captured = defaultDeadlineSeconds
	}
	return cp.TimeoutSeconds, cp.TimeoutSeconds > captured
}

// DeadlineRaised reports whether a cluster still has the deadline that this restore set.
func DeadlineRaised(live *unstructured.Unstructured, cp *checkpoint.Checkpoint) bool {
	want, raised := raisedDeadline(cp)
	got, set := NestedInt(live.Object, "spec", "progressDeadlineSeconds")
	return raised && set && got == want
}

// NestedInt returns an integer field, and whether it is set.
func NestedInt(object map[string]any, path ...string) (int64, bool) {
	n, set, _ := unstructured.NestedInt64(object, path...)
	return n, set
}

// PendingBootstrapKey returns the S3 key of the snapshot that an EtcdCluster may still read, or "" once it has a cluster ID.
func PendingBootstrapKey(cluster *unstructured.Unstructured) string {
	if id, _, _ := unstructured.NestedString(cluster.Object, "status", "clusterID"); id != "" {
		return ""
	}
	key, _, _ := unstructured.NestedString(cluster.Object, "spec", "bootstrap", "restore", "source", "s3", "key")
	return key
}

// ApplyMemberConfig reverts the edits that the previous members never ran with, because a missing image or too much memory may be why
// the restored cluster failed. A different minor version is kept, since the operator may be unable to restore the previous one. No
// field is added or removed, so ownership is unchanged.
func ApplyMemberConfig(spec map[string]any, config *checkpoint.MemberConfig) {
	if version, _ := spec["version"].(string); database.MinorOf(version) == database.MinorOf(config.Version) {
		spec["version"] = config.Version
	}
	resources, _ := spec["resources"].(map[string]any)
	requests, _ := resources["requests"].(map[string]any)
	limits, _ := resources["limits"].(map[string]any)
	for name := range requests {
		amount, set := config.Resources.Requests[corev1.ResourceName(name)]
		if !set { // the request defaults to the limit
			amount, set = config.Resources.Limits[corev1.ResourceName(name)]
		}
		if set {
			requests[name] = amount.String()
		}
	}
	for name, limit := range limits {
		amount, set := config.Resources.Limits[corev1.ResourceName(name)]
		if !set { // no Pod may request more than its limit
			amount, set = config.Resources.Requests[corev1.ResourceName(name)]
			wanted, err := resource.ParseQuantity(fmt.Sprint(limit))
			set = set && err == nil && wanted.Cmp(amount) < 0
		}
		if set {
			limits[name] = amount.String()
		}
	}
}
