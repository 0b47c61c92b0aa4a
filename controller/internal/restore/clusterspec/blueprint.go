// Package clusterspec takes an EtcdCluster apart and puts it together again: what somebody wrote of it, where else that stands, and who owns which field.
package clusterspec

import (
	"encoding/json"
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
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

// Kind is that of EtcdClusters.
var Kind = etcdv1alpha2.GroupVersion.WithKind("EtcdCluster")

// Capture keeps everything of an EtcdCluster that somebody wrote: spec, labels, annotations, owners and who owns which field. What the API server or an
// earlier restore made is left out.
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

// SameCapture tells whether a live cluster is still what was captured. Managed fields do not count: they change with each status update.
func SameCapture(live *unstructured.Unstructured, captured map[string]any) bool {
	now, then := Capture(live), runtime.DeepCopyJSON(captured)
	unstructured.RemoveNestedField(now, "metadata", "managedFields")
	unstructured.RemoveNestedField(then, "metadata", "managedFields")
	return reflect.DeepEqual(Normal(now), Normal(then))
}

// Normal gives numbers the one form that JSON has for them.
func Normal(object map[string]any) map[string]any {
	raw, err := json.Marshal(object)
	if err != nil {
		return object
	}
	var out map[string]any
	if err := json.Unmarshal(raw, &out); err != nil {
		return object
	}
	return out
}

// Changed is the captured cluster with what the restore is to change of it. The way back has what was there before.
func Changed(r *checkpoint.Checkpoint) map[string]any {
	cluster := runtime.DeepCopyJSON(r.Cluster)
	if r.Rollback != nil {
		return cluster
	}
	var tls map[string]any
	if r.TLS != "" && utiljson.Unmarshal([]byte(r.TLS), &tls) == nil {
		set(cluster, tls, "tls")
	}
	if r.StorageClassName != "" {
		set(cluster, r.StorageClassName, "storage", "storageClassName")
	}
	if r.StorageSize != "" {
		set(cluster, r.StorageSize, "storage", "size")
	}
	return cluster
}

// set writes a field of the spec. Whatever else stands in its place is no cluster that the API server has taken.
func set(cluster map[string]any, value any, path ...string) {
	_ = unstructured.SetNestedField(cluster, value, append([]string{"spec"}, path...)...)
}

// Recreated builds the EtcdCluster that takes the captured one's place: the same but for the source of its data, a deadline that lasts, and our mark.
func Recreated(r *checkpoint.Checkpoint) *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: Changed(r)}
	u.SetGroupVersionKind(Kind)
	u.SetNamespace(r.Job.Namespace)
	u.SetName(r.Application)
	u.SetManagedFields(nil)
	annotations := u.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[backupsv1alpha1.AnnotationRestoredBy] = string(r.Job.UID)
	if r.TLS != "" {
		delete(annotations, backupsv1alpha1.AnnotationAllowTLSDowngrade) // it confirms one change
	}
	u.SetAnnotations(annotations)
	spec, ok := u.Object["spec"].(map[string]any)
	if !ok {
		spec = map[string]any{}
		u.Object["spec"] = spec
	}
	spec["bootstrap"] = map[string]any{"restore": map[string]any{"source": map[string]any{"s3": s3Location(r.Start())}}}
	if r.Rollback != nil {
		lineage.Stamp(u, r.PreviousLineage)
	} else {
		lineage.Stamp(u, r.Lineage)
	}
	if deadline, raised := raisedDeadline(r); raised {
		spec["progressDeadlineSeconds"] = deadline
	}
	if r.Rollback != nil && r.Ran != nil {
		AsItRan(spec, r.Ran)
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

// CapturedDeadline is spec.progressDeadlineSeconds as captured.
func CapturedDeadline(r *checkpoint.Checkpoint) (seconds int64, set bool) {
	return Number(r.Cluster, "spec", "progressDeadlineSeconds")
}

// raisedDeadline is the deadline that the operator needs for the time of the restore: it gives up for good on a seed that it has not discovered in time.
func raisedDeadline(r *checkpoint.Checkpoint) (seconds int64, raised bool) {
	captured, set := CapturedDeadline(r)
	if !set {
		captured = defaultDeadlineSeconds
	}
	return r.TimeoutSeconds, r.TimeoutSeconds > captured
}

// DeadlineRaised tells that a cluster still carries the deadline of this restore.
func DeadlineRaised(live *unstructured.Unstructured, r *checkpoint.Checkpoint) bool {
	want, raised := raisedDeadline(r)
	got, set := Number(live.Object, "spec", "progressDeadlineSeconds")
	return raised && set && got == want
}

// Number reads a whole number that JSON may have given another Go type.
func Number(object map[string]any, path ...string) (int64, bool) {
	value, found, err := unstructured.NestedFieldNoCopy(object, path...)
	if !found || err != nil {
		return 0, false
	}
	switch n := value.(type) {
	case int64:
		return n, true
	case float64:
		return int64(n), true
	}
	return 0, false
}

// StartsFrom is the key of the snapshot in S3 that an EtcdCluster may still have to read: it names one, and has no cluster ID yet.
func StartsFrom(cluster *unstructured.Unstructured) string {
	if id, _, _ := unstructured.NestedString(cluster.Object, "status", "clusterID"); id != "" {
		return ""
	}
	key, _, _ := unstructured.NestedString(cluster.Object, "spec", "bootstrap", "restore", "source", "s3", "key")
	return key
}
