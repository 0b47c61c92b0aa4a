package kamaji

import (
	"cmp"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// WholeControlPlane returns an empty unstructured TenantControlPlane. The Go type has only some of the fields.
func WholeControlPlane() *unstructured.Unstructured {
	return apis.Unstructured(kamajiv1alpha1.GroupVersion.WithKind("TenantControlPlane"))
}

// MakeRecreatable changes the control plane u so that a copy of it would run on the same data. It writes the DataStore,
// schema and user that Kamaji chose into the spec. It also undoes the scale-down and the pause of a job, and removes
// that job's annotations. typed is the same control plane in its Go type.
func MakeRecreatable(u *unstructured.Unstructured, typed *kamajiv1alpha1.TenantControlPlane) {
	// The setters fail only if a parent is not a map, which the typed object rules out.
	storage := map[string]string{
		"dataStore":         cmp.Or(typed.Status.Storage.DataStoreName, typed.Spec.DataStore),
		"dataStoreSchema":   string(SchemaOf(typed)),
		"dataStoreUsername": cmp.Or(typed.Status.Storage.Setup.User, typed.Spec.DataStoreUsername),
	}
	for field, value := range storage {
		if value != "" {
			_ = unstructured.SetNestedField(u.Object, value, "spec", field)
		}
	}

	annotations := u.GetAnnotations()
	before := annotations[backupsv1alpha1.AnnotationReplicasBefore]
	if n, err := strconv.ParseInt(before, 10, 32); err == nil {
		_ = unstructured.SetNestedField(u.Object, n, replicasPath...)
	} else if before == replicasUnset {
		unstructured.RemoveNestedField(u.Object, replicasPath...)
	}

	if annotations[kamajiPaused] == ownPause {
		delete(annotations, kamajiPaused)
	}
	// These annotations record which job stopped the control plane, and the state in which that job left it.
	delete(annotations, backupsv1alpha1.AnnotationAsleepFor)
	delete(annotations, backupsv1alpha1.AnnotationReplicasBefore)
	delete(annotations, backupsv1alpha1.AnnotationHalfRestored)
	u.SetAnnotations(annotations)
}
