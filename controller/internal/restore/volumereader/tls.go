package volumereader

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
)

// identity is a private key that never leaves its Pod. The controller and a reader learn each other's public key from the API server: the
// controller's is in the spec of the reader's Pod, and the reader's in its status. So there is no secret that a tenant could read.
type identity struct{ key ed25519.PrivateKey }

func newIdentity() (identity, error) {
	_, key, err := ed25519.GenerateKey(nil)
	return identity{key}, err
}

// public returns the public key in hex.
func (i identity) public() string { return hex.EncodeToString(i.key[ed25519.SeedSize:]) }

// config returns a configuration, for a client or a server, that accepts only the peer with this public key.
func (i identity) config(peer string) (*tls.Config, error) {
	template := &x509.Certificate{}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, i.key.Public(), i.key)
	if err != nil {
		return nil, fmt.Errorf("create a certificate: %w", err)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: i.key}},
		ClientAuth:         tls.RequireAnyClientCert,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the key, instead of a name and a CA
		VerifyConnection: func(state tls.ConnectionState) error {
			if key, ok := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey); !ok || hex.EncodeToString(key) != peer {
				return errors.New("the peer does not have the expected key")
			}
			return nil
		},
	}, nil
}
