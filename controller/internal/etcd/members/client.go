package members

import (
	"context"
	"crypto/tls"
	"io"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Call connects to a member with dial, which is one of a Dialer's methods. It runs the function do with the connection
// and a timeout of RequestTimeout, and then closes the connection.
func Call[C io.Closer](
	ctx context.Context, dial func(etcd.Target) (C, error), member etcd.Target, do func(context.Context, C) error,
) error {
	connection, err := dial(member)
	if err != nil {
		return err
	}
	defer func() { _ = connection.Close() }()

	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	return do(ctx, connection)
}

// ReadOne reads a key as any client would.
func (c *Connector) ReadOne(ctx context.Context, target etcd.Target) error {
	read := func(ctx context.Context, login etcd.Login) error { return login.ReadOne(ctx) }
	return Call(ctx, c.Dialer.DialLogin, target, read)
}

// AsRoot returns the target with root's password from spec.auth. It returns the target unchanged if auth is disabled.
func (c *Connector) AsRoot(
	ctx context.Context, cluster *unstructured.Unstructured, target etcd.Target,
) (etcd.Target, error) {
	secretName := RootSecret(cluster.Object)
	if secretName == "" {
		return target, nil
	}
	return withRootPassword(ctx, c.Reader, cluster.GetNamespace(), secretName, target)
}

// rootUser is the only user that the operator creates, regardless of the user name in the Secret.
const rootUser = "root"

// AdminTarget returns a member with the credentials for administrative calls. They always start from the operator's
// client certificate. If auth is enabled and that certificate is not root's, root's password is added.
func (c *Connector) AdminTarget(
	ctx context.Context, cluster *unstructured.Unstructured, host string,
) (etcd.Target, error) {
	config, err := c.TLS(ctx, cluster)
	target := MemberTarget(host, config)
	if err != nil {
		return target, err
	}
	if hasRootCertificate(config) {
		return target, nil
	}
	return c.AsRoot(ctx, cluster, target)
}

// hasRootCertificate reports whether the client certificate identifies etcd's user root. config may be nil.
func hasRootCertificate(config *tls.Config) bool {
	if config == nil || len(config.Certificates) == 0 {
		return false
	}
	leaf := config.Certificates[0].Leaf
	return leaf != nil && leaf.Subject.CommonName == rootUser
}

// RootSecret returns the name of the Secret with root's password, or "" if auth is disabled.
func RootSecret(cluster map[string]any) string {
	if enabled, _, _ := unstructured.NestedBool(cluster, "spec", "auth", "enabled"); !enabled {
		return ""
	}
	name, _, _ := unstructured.NestedString(cluster, "spec", "auth", "rootCredentialsSecretRef", "name")
	return name
}

// WithBackend is Call for the connection that maintains a member's database file.
func (c *Connector) WithBackend(
	ctx context.Context, member etcd.Target, do func(context.Context, etcd.Backend) error,
) error {
	return Call(ctx, c.Dialer.DialBackend, member, do)
}
