package v1alpha1

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AnnotationAutoscaling lists sections of an EtcdAutoscaler's spec, such as "storage,compute". If an EtcdAutoscaler has
// the annotation, a section applies only if the same annotation on its Etcd lists that section. This lets one commit
// turn autoscaling off and change a value, although a tool such as Helm writes the two objects one after the other.
const AnnotationAutoscaling = "cozy-etcd.io/autoscaling"

// For returns the autoscaler of an Etcd, or nil. The list must hold the autoscalers of the Etcd's namespace. If several
// refer to the Etcd, the oldest wins.
func (l *EtcdAutoscalerList) For(etcd string) *EtcdAutoscaler {
	var oldest *EtcdAutoscaler
	for i := range l.Items {
		a := &l.Items[i]
		if a.Spec.EtcdRef.Name != etcd || !a.DeletionTimestamp.IsZero() {
			continue
		}
		if oldest == nil || a.isOlderThan(oldest) {
			oldest = a
		}
	}
	return oldest
}

// isOlderThan compares the creation times, and the names if the times are equal.
func (a *EtcdAutoscaler) isOlderThan(other *EtcdAutoscaler) bool {
	byAge := a.CreationTimestamp.Compare(other.CreationTimestamp.Time)
	return cmp.Or(byAge, cmp.Compare(a.Name, other.Name)) < 0
}

// Sections returns the sections of the spec that apply to the autoscaler's Etcd. The other sections are nil. If the
// autoscaler has AnnotationAutoscaling, a section applies only if the same annotation on the Etcd lists it. Otherwise
// all sections apply.
func (a *EtcdAutoscaler) Sections(etcd metav1.Object) (storage *StorageSpec, compute *ComputeSpec) {
	_, annotated := a.Annotations[AnnotationAutoscaling]
	allApply := !annotated
	listed := strings.Split(strings.ReplaceAll(etcd.GetAnnotations()[AnnotationAutoscaling], " ", ""), ",")
	if allApply || slices.Contains(listed, "storage") {
		storage = a.Spec.Storage
	}
	if allApply || slices.Contains(listed, "compute") {
		compute = a.Spec.Compute
	}
	return storage, compute
}
