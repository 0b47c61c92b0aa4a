package rolloutdiff

import (
	"bytes"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// OtherRootSecret returns the name of the root Secret in the desired spec, if the running cluster uses a different
// Secret. Otherwise it returns "". The cluster's reference is immutable, so only the password can be copied.
func OtherRootSecret(desired, running etcdv1alpha2.EtcdClusterSpec) string {
	desiredName := rootSecretName(desired)
	runningName := rootSecretName(running)
	if runningName == "" || desiredName == runningName {
		return ""
	}
	return desiredName
}

// rootSecretName returns the name of the Secret with root's password, or "" if authentication is off.
func rootSecretName(spec etcdv1alpha2.EtcdClusterSpec) string {
	authEnabled := spec.Auth != nil && spec.Auth.Enabled
	if !authEnabled || spec.Auth.RootCredentialsSecretRef == nil {
		return ""
	}
	return spec.Auth.RootCredentialsSecretRef.Name
}

// ComparePassword reads the Secret that OtherRootSecret has named, and reports whether the cluster's own Secret has the
// same password. A missing Secret is treated as empty, and an empty password never counts as the same.
func ComparePassword(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, otherName string,
) (wanted *corev1.Secret, same bool, err error) {
	wanted = &corev1.Secret{}
	own := &corev1.Secret{}
	secretsByName := map[string]*corev1.Secret{otherName: wanted, rootSecretName(cluster.Spec): own}
	for name, secret := range secretsByName {
		key := client.ObjectKey{Namespace: cluster.Namespace, Name: name}
		if err := reader.Get(ctx, key, secret); client.IgnoreNotFound(err) != nil {
			return nil, false, fmt.Errorf("spec.auth.rootCredentialsSecretRef: read Secret %q: %w", name, err)
		}
	}

	password := wanted.Data[corev1.BasicAuthPasswordKey]
	same = len(password) > 0 && bytes.Equal(password, own.Data[corev1.BasicAuthPasswordKey])
	return wanted, same, nil
}
