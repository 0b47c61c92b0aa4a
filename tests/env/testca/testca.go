// Package testca issues certificates with any period of validity, also one that has ended.
package testca

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Request describes a certificate.
type Request struct {
	CommonName  string
	DNSNames    []string
	From, Until time.Time
	// Key is the certificate's own key. By default it gets a new ECDSA key.
	Key crypto.Signer
}

// Certificate is a certificate with its key.
type Certificate struct {
	*x509.Certificate
	Key         crypto.Signer
	PEM, KeyPEM []byte
	issuer      *Certificate
}

// NewCA returns a self-signed CA. With the name and the key of an earlier CA, it is a renewal of that CA.
func NewCA(t testing.TB, r Request) *Certificate {
	t.Helper()
	return create(t, r,
		&x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
}

// Issue returns a certificate for both servers and clients.
func (ca *Certificate) Issue(t testing.TB, r Request) *Certificate {
	t.Helper()
	usages := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	return create(t, r, &x509.Certificate{KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usages}, ca)
}

// SecretData returns the data of the Secret that cert-manager would write.
func (c *Certificate) SecretData() map[string][]byte {
	return map[string][]byte{"tls.crt": c.PEM, "tls.key": c.KeyPEM, "ca.crt": c.issuer.PEM}
}

func create(t testing.TB, r Request, template *x509.Certificate, issuer *Certificate) *Certificate {
	t.Helper()
	template.Subject = pkix.Name{CommonName: r.CommonName}
	template.DNSNames = r.DNSNames
	template.NotBefore = r.From
	template.NotAfter = r.Until
	c := &Certificate{Certificate: template, Key: r.Key, issuer: issuer}
	if c.Key == nil {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		c.Key = key
	}
	if issuer == nil {
		c.issuer = c
	}

	der, err := x509.CreateCertificate(rand.Reader, template, c.issuer.Certificate, c.Key.Public(), c.issuer.Key)
	require.NoError(t, err)
	c.Certificate, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(c.Key)
	require.NoError(t, err)
	c.PEM = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	c.KeyPEM = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
	return c
}
