package backupstrategy

import (
	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// Application builds the .Application value for templates from a plain Helm release. It stands in for the application
// object when Cozystack's API does not serve that object. It has the same shape as the served object, so one template
// works for both. The chart values may be nil.
func Application(ref corev1.TypedLocalObjectReference, namespace string, values map[string]any) map[string]any {
	if values == nil {
		values = map[string]any{}
	}
	return map[string]any{
		"apiVersion": groupOrDefault(ref.APIGroup) + "/" + backupsv1alpha1.DefaultApplicationVersion,
		"kind":       ref.Kind,
		"metadata":   map[string]any{"name": ref.Name, "namespace": namespace},
		"spec":       values,
	}
}
