package members

import (
	"context"
	"io"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Call connects to a member with one of a Dialer's methods, and calls do within RequestTimeout.
func Call[C io.Closer](
	ctx context.Context, dial func(etcd.Target) (C, error), member etcd.Target, do func(context.Context, C) error,
) error {
	c, err := dial(member)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	return do(ctx, c)
}

// ReadOne reads a key as any client would.
func (a *Connector) ReadOne(ctx context.Context, target etcd.Target) error {
	return Call(ctx, a.Dialer.DialLogin, target, func(ctx context.Context, login etcd.Login) error { return login.ReadOne(ctx) })
}

// AsRoot returns the target with root's password from spec.auth. It returns the target unchanged if auth is disabled.
func (a *Connector) AsRoot(ctx context.Context, cluster *unstructured.Unstructured, target etcd.Target) (etcd.Target, error) {
	name := RootSecret(cluster.Object)
	if name == "" {
		return target, nil
	}
	return withRootPassword(ctx, a.Reader, cluster.GetNamespace(), name, target)
}

// rootUser is the only user that the operator creates, regardless of the user name in the Secret.
const rootUser = "root"

// AdminTarget returns a member with credentials for administrative calls: the operator's client certificate, and root's password if
// auth is enabled and that certificate is not root's.
func (a *Connector) AdminTarget(ctx context.Context, cluster *unstructured.Unstructured, host string) (etcd.Target, error) {
	config, err := a.TLS(ctx, cluster)
	target := MemberTarget(host, config)
	if err != nil {
		return target, err
	}
	if config != nil && len(config.Certificates) > 0 {
		if leaf := config.Certificates[0].Leaf; leaf != nil && leaf.Subject.CommonName == rootUser {
			return target, nil
		}
	}
	return a.AsRoot(ctx, cluster, target)
}

// RootSecret returns the name of the Secret with root's password, or "" if auth is disabled.
func RootSecret(cluster map[string]any) string {
	if enabled, _, _ := unstructured.NestedBool(cluster, "spec", "auth", "enabled"); !enabled {
		return ""
	}
	name, _, _ := unstructured.NestedString(cluster, "spec", "auth", "rootCredentialsSecretRef", "name")
	return name
}

// WithBackend connects to a member's backend and calls do, within RequestTimeout.
func (a *Connector) WithBackend(ctx context.Context, member etcd.Target, do func(context.Context, etcd.Backend) error) error {
	return Call(ctx, a.Dialer.DialBackend, member, do)
}
