package kube

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"
)

// pair is a PEM certificate with its PEM key.
type pair struct{ cert, key []byte }

// certAuthority is the CA of one API server. It lives as long as the environment.
type certAuthority struct {
	cert        *x509.Certificate
	key         crypto.Signer
	pem, keyPEM []byte
}

const validity = 24 * time.Hour

func newCA(name string) (*certAuthority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	tmpl := template(pkix.Name{CommonName: name})
	tmpl.IsCA = true
	tmpl.BasicConstraintsValid = true
	tmpl.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature
	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	keyPEM, err := encodeKey(key)
	return &certAuthority{cert: cert, key: key, pem: encode("CERTIFICATE", der), keyPEM: keyPEM}, err
}

// loadOrCreateCA reads the CA from dir, or creates one if there is none.
func loadOrCreateCA(dir string) (*certAuthority, error) {
	cert, key, err := readKeyPair(dir, "ca.crt", "ca.key")
	if err != nil {
		return nil, err
	}
	if cert == nil {
		return newCA("kubernetes")
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	signer, ok := pair.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("a %T cannot sign", pair.PrivateKey)
	}
	return &certAuthority{cert: pair.Leaf, key: signer, pem: cert, keyPEM: key}, nil
}

// issue signs a server certificate for loopback and the given names.
func (a *certAuthority) issue(subject pkix.Name, names ...string) (pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return pair{}, err
	}
	tmpl := template(subject)
	tmpl.KeyUsage = x509.KeyUsageDigitalSignature
	tmpl.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	tmpl.DNSNames = names
	tmpl.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	der, err := x509.CreateCertificate(rand.Reader, tmpl, a.cert, key.Public(), a.key)
	if err != nil {
		return pair{}, err
	}
	keyPEM, err := encodeKey(key)
	return pair{cert: encode("CERTIFICATE", der), key: keyPEM}, err
}

func template(subject pkix.Name) *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 120))
	now := time.Now()
	return &x509.Certificate{
		SerialNumber: serial,
		Subject:      subject,
		NotBefore:    now.Add(-time.Minute),
		NotAfter:     now.Add(validity),
	}
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return encode("PRIVATE KEY", der), nil
}

// loadOrCreateSigningKey reads the service account signing key pair from dir, or creates one if there is none.
func loadOrCreateSigningKey(dir string) (private, public []byte, err error) {
	if public, private, err = readKeyPair(dir, "sa.pub", "sa.key"); err != nil || public != nil {
		return private, public, err
	}
	return signingKey()
}

// readKeyPair reads a public and a private file. It returns nil for both if the public one does not exist.
func readKeyPair(dir, public, private string) (first, second []byte, err error) {
	if first, err = os.ReadFile(filepath.Join(dir, public)); os.IsNotExist(err) {
		return nil, nil, nil
	}
	if err == nil {
		second, err = os.ReadFile(filepath.Join(dir, private))
	}
	return first, second, err
}

// signingKey creates a key pair for signing service account tokens.
func signingKey() (private, public []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if private, err = encodeKey(key); err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	return private, encode("PUBLIC KEY", der), err
}

// writeFiles writes files that only the current user can read.
func writeFiles(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
	}
	return nil
}
