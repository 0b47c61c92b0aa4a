package specdiff

import (
	"bytes"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// OtherRootSecret returns the root Secret that the desired spec names, if the cluster uses a different one. The cluster's reference is
// immutable, so only the password can be copied.
func OtherRootSecret(want, has etcdv1alpha2.EtcdClusterSpec) string {
	if rootSecret(has) == "" || rootSecret(want) == rootSecret(has) {
		return ""
	}
	return rootSecret(want)
}

func rootSecret(spec etcdv1alpha2.EtcdClusterSpec) string {
	if a := spec.Auth; a != nil && a.Enabled && a.RootCredentialsSecretRef != nil {
		return a.RootCredentialsSecretRef.Name
	}
	return ""
}

// ComparePassword reads the other Secret, and reports whether the cluster's Secret has the same password. A missing Secret is empty.
func ComparePassword(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, other string,
) (wanted *corev1.Secret, same bool, err error) {
	wanted, own := &corev1.Secret{}, &corev1.Secret{}
	for name, secret := range map[string]*corev1.Secret{other: wanted, rootSecret(cluster.Spec): own} {
		if err := reader.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, secret); client.IgnoreNotFound(err) != nil {
			return nil, false, fmt.Errorf("spec.auth.rootCredentialsSecretRef: read Secret %q: %w", name, err)
		}
	}
	password := wanted.Data[corev1.BasicAuthPasswordKey]
	return wanted, len(password) > 0 && bytes.Equal(password, own.Data[corev1.BasicAuthPasswordKey]), nil
}
