package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// peerPort is where members listen for each other.
const peerPort = 2380

// RejectsCA implements Dialer. It sends a request, because a server may reject the certificate only after the handshake.
func (d NetDialer) RejectsCA(ctx context.Context, t Target) bool {
	address := net.JoinHostPort(t.Host, strconv.Itoa(t.Port))
	if t.Port == peerPort && d.Resolve.Address(address) != address {
		return false // resolver rules point to client ports
	}
	if t.TLS == nil || len(t.TLS.Certificates) == 0 {
		return false
	}
	config := t.TLS.Clone()
	// Send the certificate even if the server lists other CAs.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &config.Certificates[0], nil }
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true, DialContext: d.connect}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/version", nil)
	if err != nil {
		return false
	}
	response, err := transport.RoundTrip(request)
	if err == nil {
		_ = response.Body.Close()
		return false
	}
	return strings.Contains(err.Error(), "unknown certificate authority")
}

// PeerTarget returns a member's peer endpoint, with the certificate that a member that starts now would present. TLS is nil if the
// cluster has no peer Secret.
func PeerTarget(ctx context.Context, reader client.Reader, cluster *etcdv1alpha2.EtcdCluster, host string) (Target, error) {
	target := Target{Host: host, Port: peerPort}
	if cluster.PeerSecret() == "" {
		return target, nil
	}
	secret, err := secretOf(ctx, reader, cluster.Namespace, cluster.PeerSecret())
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
