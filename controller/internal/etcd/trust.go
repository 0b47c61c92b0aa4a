package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// peerPort is where members listen for each other.
const peerPort = 2380

// RejectsCA implements Dialer. It sends a whole request, because a server may reject the certificate only after the
// handshake.
func (d NetDialer) RejectsCA(ctx context.Context, target Target) bool {
	address := target.address()
	if target.Port == peerPort && d.Resolve.Address(address) != address {
		// The resolver's rules point to client ports, so the peer port cannot be reached through them.
		return false
	}
	if hasCertificate := target.TLS != nil && len(target.TLS.Certificates) > 0; !hasCertificate {
		return false
	}

	// The certificate is sent even if the server says that it accepts only other CAs.
	config := target.TLS.Clone()
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &config.Certificates[0], nil
	}
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true, DialContext: d.connect}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/version", nil)
	if err != nil {
		return false
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return strings.Contains(err.Error(), "unknown certificate authority")
	}
	_ = response.Body.Close()
	return false
}

// PeerTarget returns a member's peer endpoint, with the certificate that a member would present if it started now.
// The target's TLS is nil if the cluster has no peer Secret.
func PeerTarget(
	ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, host string,
) (Target, error) {
	target := Target{Host: host, Port: peerPort}
	if cluster.PeerSecret() == "" {
		return target, nil
	}

	secret, err := readSecret(ctx, reader, cluster.Namespace, cluster.PeerSecret())
	if err != nil {
		return target, err
	}
	pair, err := tls.X509KeyPair(secret.Data[corev1.TLSCertKey], secret.Data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return target, fmt.Errorf("Secret %s/%s: %w", secret.Namespace, secret.Name, err)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(secret.Data[caKey])
	target.TLS = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair}}
	return target, nil
}
