package kamaji

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TLSWithoutCertificate trusts the DataStore's CA and presents no certificate. An etcd with client authentication
// rejects it.
func TLSWithoutCertificate(ctx context.Context, c client.Reader, name string) (*tls.Config, []string, error) {
	ds, ca, err := liveCA(ctx, c, name)
	if err != nil {
		return nil, nil, err
	}
	cfg, err := clientTLS(ca.pool(), nil, nil)
	return cfg, ds.Spec.Endpoints, err
}

// TLSOfOtherCA presents a root user certificate signed by another CA, such as the peer CA, whose Secret holds tls.crt
// and tls.key. An etcd with separate CAs rejects it.
func TLSOfOtherCA(
	ctx context.Context, c client.Reader, name string, other types.NamespacedName,
) (*tls.Config, []string, error) {
	ds, ca, err := liveCA(ctx, c, name)
	if err != nil {
		return nil, nil, err
	}

	secret := &corev1.Secret{}
	if err := c.Get(ctx, other, secret); err != nil {
		return nil, nil, err
	}
	foreign, err := parseCA(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return nil, nil, fmt.Errorf("secret %s: %w", other, err)
	}

	certPEM, keyPEM, err := foreign.issue(RootUser)
	if err != nil {
		return nil, nil, err
	}
	cfg, err := clientTLS(ca.pool(), certPEM, keyPEM)
	if err != nil {
		return nil, nil, err
	}

	// Force the certificate: by default Go omits one whose CA the server does not list, and would be rejected for
	// having none.
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &cfg.Certificates[0], nil
	}
	return cfg, ds.Spec.Endpoints, nil
}

// Refusal returns the TLS alert with which the first endpoint ends the handshake, or "" if it accepts the client. A
// server that is unreachable, hangs or is not trusted gives an error, because the result would be inconclusive.
func Refusal(ctx context.Context, cfg *tls.Config, endpoints []string, resolve Resolve) (string, error) {
	host, _, err := net.SplitHostPort(endpoints[0])
	if err != nil {
		return "", fmt.Errorf("endpoint %q: %w", endpoints[0], err)
	}
	cfg = cfg.Clone()
	cfg.ServerName = host
	cfg.NextProtos = []string{"h2"}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", resolve(host))
	if err == nil {
		// In TLS 1.3 the client finishes before the server checks its certificate, so the alert replaces the first
		// HTTP/2 frame.
		defer func() { _ = conn.Close() }()
		_ = conn.SetReadDeadline(time.Now().Add(dialTimeout))
		_, err = conn.Read(make([]byte, 1))
	}
	if remote := (*net.OpError)(nil); errors.As(err, &remote) && remote.Op == "remote error" {
		return remote.Err.Error(), nil
	}
	return "", err
}
