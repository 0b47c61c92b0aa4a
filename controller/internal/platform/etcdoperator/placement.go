package etcdoperator

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// ChangePlacement turns a Pod that was created with one placement into a prediction of the Pod with another. It keeps
// the tolerations that admission has added.
func ChangePlacement(pod *corev1.Pod, from, to etcdv1alpha2.Placement) {
	fromAdmission := slices.DeleteFunc(slices.Clone(pod.Spec.Tolerations), func(toleration corev1.Toleration) bool {
		return slices.ContainsFunc(from.Tolerations, func(specified corev1.Toleration) bool {
			return equality.Semantic.DeepEqual(specified, toleration)
		})
	})
	etcdv1alpha2.SetPlacement(&pod.Spec, to)
	pod.Spec.Tolerations = append(pod.Spec.Tolerations, fromAdmission...)
}
