package env

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/cozy-etcd/cozy-etcd/tests/env/kube"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// Namespace creates a namespace and waits until Pods can be created in it. If the environment has an S3 server, it
// also creates the Secret s3.SecretName.
func (e *Env) Namespace(ctx context.Context, name string) error {
	if err := kube.CreateNamespace(ctx, e.Client, name); err != nil {
		return err
	}
	if e.S3 == nil {
		return nil
	}
	return e.CredentialsSecret(ctx, name, s3.SecretName)
}

// CredentialsSecret creates a Secret with the S3 credentials.
func (e *Env) CredentialsSecret(ctx context.Context, namespace, name string) error {
	secret := e.S3.Secret(namespace, name)
	if err := e.Client.Create(ctx, secret); err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("secret %s/%s: %w", namespace, name, err)
	}
	return nil
}
