package etcdoperator

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// RestartsWithoutCredentials reports whether a Pod that has restored a snapshot can start again once the Secret with
// the S3 credentials is gone. From v0.6.0 on, the operator marks that reference as optional.
func RestartsWithoutCredentials(pod *corev1.Pod) bool {
	restore := RestoreAgent.ContainerOf(pod)
	return restore != nil && slices.ContainsFunc(restore.Env, func(variable corev1.EnvVar) bool {
		fromSecret := variable.ValueFrom != nil && variable.ValueFrom.SecretKeyRef != nil
		return variable.Name == etcdv1alpha2.AccessKeyIDKey && fromSecret &&
			ptr.Deref(variable.ValueFrom.SecretKeyRef.Optional, false)
	})
}
