package specdiff

import (
	"bytes"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// OtherRootSecret is the Secret that a wish names for root's password, where the cluster names another one; else empty. The cluster keeps its own for life, so only
// the password can move.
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

// Password reads that other Secret, and tells whether the cluster's own has its password. One that is not there is empty.
func Password(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, other string) (wanted *corev1.Secret, arrived bool, err error) {
	wanted, own := &corev1.Secret{}, &corev1.Secret{}
	for name, secret := range map[string]*corev1.Secret{other: wanted, rootSecret(cluster.Spec): own} {
		if err := reader.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: name}, secret); client.IgnoreNotFound(err) != nil {
			return nil, false, fmt.Errorf("spec.auth.rootCredentialsSecretRef: read Secret %q: %w", name, err)
		}
	}
	password := wanted.Data[corev1.BasicAuthPasswordKey]
	return wanted, len(password) > 0 && bytes.Equal(password, own.Data[corev1.BasicAuthPasswordKey]), nil
}
