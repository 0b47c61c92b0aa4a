package etcdoperator

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// rootUser is the only user that the operator creates, and also the name of etcd's built-in role for it.
const rootUser = "root"

func wantsAuth(c *etcdv1alpha2.EtcdCluster) bool { return c.Spec.Auth != nil && c.Spec.Auth.Enabled }

// awaitsAuth reports whether authentication is requested but, according to the status, not enabled yet.
func awaitsAuth(c *etcdv1alpha2.EtcdCluster) bool { return wantsAuth(c) && !c.Status.AuthEnabled }

// login returns the operator's credentials. They are empty until the status reports that authentication is enabled,
// regardless of etcd's actual state.
func (o *Operator) login(ctx context.Context, c *etcdv1alpha2.EtcdCluster) (user, password string, err error) {
	if !wantsAuth(c) || awaitsAuth(c) {
		return "", "", nil
	}
	password, err = o.rootPassword(ctx, c)
	return rootUser, password, err
}

// rootPassword reads the Secret for each connection, so a corrected password takes effect immediately.
func (o *Operator) rootPassword(ctx context.Context, c *etcdv1alpha2.EtcdCluster) (string, error) {
	secret := &corev1.Secret{}
	key := client.ObjectKey{Namespace: c.Namespace, Name: c.Spec.Auth.RootCredentialsSecretRef.Name}
	if err := o.client.Get(ctx, key, secret); err != nil {
		return "", err
	}
	password := secret.Data[corev1.BasicAuthPasswordKey]
	if len(password) == 0 {
		return "", fmt.Errorf("no password in Secret %s", secret.Name)
	}
	return string(password), nil
}

// asksForPassword reports whether etcd rejected an unauthenticated client.
func asksForPassword(err error) bool {
	return errors.Is(err, rpctypes.ErrUserEmpty) || errors.Is(err, rpctypes.ErrPermissionDenied)
}

// enableAuth enables authentication once all members are ready. If it is already enabled, as after a restore, users and
// passwords are not changed. Failures are retried without setting a condition.
func (c clusters) enableAuth(ctx context.Context, p *clusterState) {
	err := c.withEtcd(ctx, p.cluster, p.running, func(call context.Context, etcd *clientv3.Client) error {
		status, err := etcd.AuthStatus(call)
		reportsEnabled := err == nil && status.Enabled
		if asksForPassword(err) || reportsEnabled {
			return nil
		}
		if err != nil {
			return err
		}
		password, err := c.rootPassword(call, p.cluster)
		if err != nil {
			return err
		}
		_, err = etcd.UserAdd(call, rootUser, password)
		if err != nil && !errors.Is(err, rpctypes.ErrUserAlreadyExist) {
			return err
		}
		if _, err := etcd.UserGrantRole(call, rootUser, rootUser); err != nil {
			return err
		}
		_, err = etcd.AuthEnable(call)
		return err
	})
	p.cluster.Status.AuthEnabled = err == nil
}
