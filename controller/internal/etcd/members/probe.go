package members

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Probe probes a member with the client certificate. If etcd does not let the certificate's user read, it repeats the
// probe with root's password.
func Probe(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, target etcd.Target,
	probe func(context.Context, etcd.Target) etcd.ProbeResult,
) etcd.ProbeResult {
	result := probe(ctx, target)
	auth := cluster.Spec.Auth
	hasPassword := auth != nil && auth.Enabled && auth.RootCredentialsSecretRef != nil
	if result.Outcome != etcd.ProbeUnauthorized || !hasPassword {
		return result
	}

	asRoot, err := withRootPassword(ctx, reader, cluster.Namespace, auth.RootCredentialsSecretRef.Name, target)
	if err != nil {
		result.Cause = err.Error()
		return result
	}
	return probe(ctx, asRoot)
}

// withRootPassword returns the target with the user root, and the password from a Secret.
func withRootPassword(
	ctx context.Context, reader client.Reader, namespace, secretName string, target etcd.Target,
) (etcd.Target, error) {
	secret := &corev1.Secret{}
	if err := reader.Get(ctx, client.ObjectKey{Namespace: namespace, Name: secretName}, secret); err != nil {
		return target, fmt.Errorf("spec.auth.rootCredentialsSecretRef: read Secret %q: %w", secretName, err)
	}
	target.User = rootUser
	target.Password = string(secret.Data[corev1.BasicAuthPasswordKey])
	return target, nil
}
