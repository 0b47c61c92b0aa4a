package s3

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"time"
)

// StartTLSProxy is StartProxy with https. Its certificate for 127.0.0.1 is signed by a new private CA, which is in
// Proxy.CA.
func StartTLSProxy(endpoint string) (*Proxy, error) { return StartTLSProxyOn(Loopback, endpoint) }

// StartTLSProxyOn is StartTLSProxy on another IP address of this machine.
func StartTLSProxyOn(address, endpoint string) (*Proxy, error) {
	ca, err := issue(&x509.Certificate{
		Subject:               pkix.Name{CommonName: "S3 test CA"},
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}, nil)
	if err != nil {
		return nil, fmt.Errorf("S3 proxy: %w", err)
	}

	serving, err := issue(&x509.Certificate{
		Subject:     pkix.Name{CommonName: "S3"},
		IPAddresses: []net.IP{net.ParseIP(address)},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, ca)
	if err != nil {
		return nil, fmt.Errorf("S3 proxy: %w", err)
	}

	p, err := startProxy(address, endpoint, &tls.Config{
		MinVersion:   tls.VersionTLS12,
		Certificates: []tls.Certificate{*serving},
	})
	if err != nil {
		return nil, err
	}
	p.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw})
	return p, nil
}

// issue creates a key and its certificate. Without a CA, the certificate is self-signed.
func issue(template *x509.Certificate, ca *tls.Certificate) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.NotBefore = time.Now().Add(-time.Hour)
	template.NotAfter = time.Now().AddDate(0, 1, 0)
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}
