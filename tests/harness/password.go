package harness

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// RootSecret is the Secret with the root password, which AskForPassword creates.
const RootSecret = "etcd-root"

// AskForPassword recreates the tenant's etcd, empty and with spec.auth. The chart does not set that field, and it
// cannot be added later.
func (t *Tenant) AskForPassword(ctx context.Context, replicas int32, password string) error {
	secret := &corev1.Secret{
		Namespace: t.Namespace, Name: RootSecret,
		Type: corev1.SecretTypeBasicAuth,
	}
	secret.Data = map[string][]byte{
		corev1.BasicAuthUsernameKey: []byte("root"),
		corev1.BasicAuthPasswordKey: []byte(password),
	}

	before, err := t.Cluster(ctx)
	if err = errors.Join(err, t.Client.Create(ctx, secret)); err != nil {
		return err
	}
	if err := t.Client.Delete(ctx, before); err != nil {
		return err
	}
	after := &etcdv1alpha2.EtcdCluster{
		Namespace:   t.Namespace,
		Name:        before.Name,
		Labels:      before.Labels,
		Annotations: before.Annotations,
		Spec:        before.Spec,
	}
	after.Spec.Replicas = &replicas
	after.Spec.Auth = &etcdv1alpha2.AuthSpec{
		Enabled:                  true,
		RootCredentialsSecretRef: &corev1.LocalObjectReference{Name: RootSecret},
	}

	recreate := func(ctx context.Context) (bool, error) {
		err := t.Client.Create(ctx, after)
		if apierrors.IsAlreadyExists(err) { // the previous cluster is still being deleted
			return false, nil
		}
		return err == nil, err
	}
	err = wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, time.Minute, true, recreate)
	if err != nil {
		return fmt.Errorf("recreate the cluster: %w", err)
	}

	isReadyWithAuth := func(ctx context.Context) (bool, error) {
		c, err := t.Cluster(ctx)
		return err == nil && c.Status.AuthEnabled && c.Status.ReadyMembers == replicas, err
	}
	return wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, 2*time.Minute, true, isReadyWithAuth)
}

// GrantPassword lets the controller write the Secret, as the example does.
func (t *Tenant) GrantPassword(ctx context.Context) error {
	objects, err := Example(t.Root, "changes", "rotate-auth.yaml")
	if err != nil {
		return err
	}
	for _, o := range objects[:2] {
		o.SetNamespace(t.Namespace)
		if err := t.Client.Create(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

// RootPassword returns the password in the Secret, and an error if etcd rejects it.
func (t *Tenant) RootPassword(ctx context.Context) (string, error) {
	secret := &corev1.Secret{}
	if err := t.Client.Get(ctx, key(t.Namespace, RootSecret), secret); err != nil {
		return "", err
	}
	c, err := t.DataStoreClient(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }()
	password := string(secret.Data[corev1.BasicAuthPasswordKey])
	_, err = c.Authenticate(ctx, "root", password)
	return password, err
}
