package kamaji

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// Resolve returns the address to dial for a host. The certificate is still verified against the host. If nil, the host
// is dialled directly.
type Resolve func(host string) string

// RootUser is the common name of etcd's root user. It has no special meaning while authentication is disabled.
const RootUser = "root"

const dialTimeout = 5 * time.Second

// ClientFromDataStore builds an etcd client from the live DataStore alone. It trusts the DataStore's CA, verifies the
// endpoint's host name, and presents a new certificate signed with the CA key. Kamaji does the same for a tenant, so
// this client works exactly when a tenant's would.
func ClientFromDataStore(ctx context.Context, c client.Reader, name string, resolve Resolve) (*clientv3.Client, error) {
	return ClientForUser(ctx, c, name, RootUser, resolve)
}

// ClientForUser is ClientFromDataStore with another common name.
func ClientForUser(
	ctx context.Context, c client.Reader, name, commonName string, resolve Resolve,
) (*clientv3.Client, error) {
	cfg, endpoints, err := TLSFromDataStore(ctx, c, name, commonName)
	if err != nil {
		return nil, err
	}
	return dial(endpoints, cfg, resolve)
}

// TLSFromDataStore returns the TLS configuration that ClientFromDataStore uses, and the DataStore's endpoints as
// host:port.
func TLSFromDataStore(ctx context.Context, c client.Reader, name, commonName string) (*tls.Config, []string, error) {
	ds, ca, err := liveCA(ctx, c, name)
	if err != nil {
		return nil, nil, err
	}
	certPEM, keyPEM, err := ca.issue(commonName)
	if err != nil {
		return nil, nil, err
	}
	cfg, err := clientTLS(ca.pool(), certPEM, keyPEM)
	return cfg, ds.Spec.Endpoints, err
}

// PEMFromDataStore returns the files that a tenant API server gets: the CA certificate, and a new certificate and key
// for commonName.
func PEMFromDataStore(ctx context.Context, c client.Reader, name, commonName string) (ca, cert, key []byte, err error) {
	_, issuer, err := liveCA(ctx, c, name)
	if err != nil {
		return nil, nil, nil, err
	}
	cert, key, err = issuer.issue(commonName)
	return issuer.pem, cert, key, err
}

// ownClient returns Kamaji's own client, which uses the DataStore's client certificate.
func ownClient(
	ctx context.Context, c client.Reader, ds *kamajiv1alpha1.DataStore, ca *certAuthority, resolve Resolve,
) (*clientv3.Client, error) {
	pair := ds.Spec.TLSConfig.ClientCertificate
	if pair == nil {
		return nil, errors.New("spec.tlsConfig.clientCertificate is missing")
	}

	certPEM, err := content(ctx, c, pair.Certificate)
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	keyPEM, err := content(ctx, c, pair.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("client private key: %w", err)
	}
	if len(certPEM) == 0 || len(keyPEM) == 0 {
		return nil, errors.New("the client certificate or its key is empty")
	}

	cfg, err := clientTLS(ca.pool(), certPEM, keyPEM)
	if err != nil {
		return nil, err
	}
	return dial(ds.Spec.Endpoints, cfg, resolve)
}

// dial returns a client that connects lazily. The caller must close it.
func dial(endpoints []string, cfg *tls.Config, resolve Resolve) (*clientv3.Client, error) {
	urls := make([]string, len(endpoints))
	for i, e := range endpoints {
		urls[i] = "https://" + e
	}
	host, _, err := net.SplitHostPort(endpoints[0])
	if err != nil {
		return nil, fmt.Errorf("endpoint %q: %w", endpoints[0], err)
	}
	if len(endpoints) == 1 {
		cfg.ServerName = host
	}

	dialer := func(ctx context.Context, addr string) (net.Conn, error) {
		if host, _, err := net.SplitHostPort(addr); err == nil && resolve != nil {
			addr = resolve(host)
		}
		d := net.Dialer{Timeout: dialTimeout}
		return d.DialContext(ctx, "tcp", addr)
	}
	return clientv3.New(clientv3.Config{
		Endpoints:   urls,
		TLS:         cfg,
		DialTimeout: dialTimeout,
		Logger:      zap.NewNop(),
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dialer)},
	})
}

// liveCA reads the DataStore and its CA.
func liveCA(ctx context.Context, c client.Reader, name string) (*kamajiv1alpha1.DataStore, *certAuthority, error) {
	ds := &kamajiv1alpha1.DataStore{}
	if err := c.Get(ctx, types.NamespacedName{Name: name}, ds); err != nil {
		return nil, nil, err
	}
	ca, err := readCA(ctx, c, ds)
	if err != nil {
		return nil, nil, fmt.Errorf("DataStore %s: %w", name, err)
	}
	return ds, ca, nil
}

func readCA(ctx context.Context, c client.Reader, ds *kamajiv1alpha1.DataStore) (*certAuthority, error) {
	if ds.Spec.TLSConfig == nil || ds.Spec.TLSConfig.CertificateAuthority.PrivateKey == nil {
		return nil, errors.New("spec.tlsConfig.certificateAuthority.privateKey is missing")
	}
	spec := ds.Spec.TLSConfig.CertificateAuthority
	certPEM, err := content(ctx, c, spec.Certificate)
	if err != nil {
		return nil, fmt.Errorf("CA certificate: %w", err)
	}
	keyPEM, err := content(ctx, c, *spec.PrivateKey)
	if err != nil {
		return nil, fmt.Errorf("CA private key: %w", err)
	}
	return parseCA(certPEM, keyPEM)
}

// content returns inline or Secret data. As in Kamaji, an empty value under an existing key is not an error.
func content(ctx context.Context, c client.Reader, ref kamajiv1alpha1.ContentRef) ([]byte, error) {
	if len(ref.Content) > 0 {
		return ref.Content, nil
	}
	secret, err := secretOf(ctx, c, ref)
	if err != nil {
		return nil, err
	}
	b, ok := secret.Data[ref.SecretReference.KeyPath]
	if !ok {
		return nil, fmt.Errorf("secret %s/%s has no key %q", secret.Namespace, secret.Name, ref.SecretReference.KeyPath)
	}
	return b, nil
}

func secretOf(ctx context.Context, c client.Reader, ref kamajiv1alpha1.ContentRef) (*corev1.Secret, error) {
	s := ref.SecretReference
	if s == nil || s.Name == "" || s.Namespace == "" {
		return nil, errors.New("neither content nor the name and namespace of a Secret are given")
	}
	secret := &corev1.Secret{}
	return secret, c.Get(ctx, types.NamespacedName{Namespace: s.Namespace, Name: s.Name}, secret)
}
