// Package podtls authenticates the controller and a Pod that it has created to each other, with mutual TLS on pinned keys.
//
// They learn each other's public key from the API server: the controller's is in the Pod's spec, and an init container reports the
// Pod's in its termination message. So there is no secret that a tenant could read.
package podtls

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"os"

	corev1 "k8s.io/api/core/v1"
)

// Identity is a private key that never leaves its Pod.
type Identity struct{ key ed25519.PrivateKey }

// NewIdentity returns a new key.
func NewIdentity() (Identity, error) {
	_, key, err := ed25519.GenerateKey(nil)
	return Identity{key}, err
}

// CreateKey writes a new key and its public part to files. A Pod's init container calls it.
func CreateKey(keyFile, publicKeyFile string) error {
	i, err := NewIdentity()
	if err != nil {
		return err
	}
	return errors.Join(os.WriteFile(keyFile, i.key, 0o600), os.WriteFile(publicKeyFile, []byte(i.Public()), 0o600))
}

// ServerConfig returns the configuration of a Pod that has the key from CreateKey, and accepts only the client with this public key.
func ServerConfig(keyFile, client string) (*tls.Config, error) {
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return nil, err
	}
	if len(key) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("--key-file %s is not a key: create one with --public-key-file", keyFile)
	}
	return Identity{key}.Config(client)
}

// PublicKey returns what the Pod's init container has reported, or an empty string.
func PublicKey(pod *corev1.Pod) string {
	for _, c := range pod.Status.InitContainerStatuses {
		if t := c.State.Terminated; t != nil && t.ExitCode == 0 {
			return t.Message
		}
	}
	return ""
}

// Public returns the public key in hex.
func (i Identity) Public() string { return hex.EncodeToString(i.key[ed25519.SeedSize:]) }

// ClientConfig returns a configuration that accepts only this Pod.
func (i Identity) ClientConfig(pod *corev1.Pod) (*tls.Config, error) {
	config, err := i.Config(PublicKey(pod))
	if err != nil {
		return nil, err
	}
	config.ServerName = pod.Name + "." + pod.Namespace + ".pod" // not verified; a proxy of --etcd-resolve routes by it
	return config, nil
}

// Config returns a configuration, for a client or a server, that accepts only the peer with this public key.
func (i Identity) Config(peer string) (*tls.Config, error) {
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
