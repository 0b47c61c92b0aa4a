package v1alpha1

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AnnotationOverridden on an EtcdCluster is a JSON object that maps Override.Field to Override.Committed. The cluster
// keeps its own value of such a field for as long as the Etcd has that committed value, even if the autoscaler or the
// Etcd was deleted meanwhile.
const AnnotationOverridden = "cozy-etcd.io/overridden"

// Values of Override.Field.
const (
	FieldSize   = "size"
	FieldQuota  = "quota"
	FieldMemory = "memory"
)

// Overridden returns the committed values that are not rolled out to the Etcd's cluster, by field. A cluster that was
// restored from the spec in a Backup lacks AnnotationOverridden, so the status serves as a copy.
func (e *Etcd) Overridden(cluster metav1.Object) map[string]string {
	var annotated map[string]string
	if json.Unmarshal([]byte(cluster.GetAnnotations()[AnnotationOverridden]), &annotated) == nil {
		return annotated
	}
	copied := map[string]string{}
	for _, o := range e.Status.GitOps.Overrides {
		copied[o.Field] = o.Committed
	}
	return copied
}
