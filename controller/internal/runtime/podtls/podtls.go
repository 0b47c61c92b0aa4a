// Package podtls secures the connection between the controller and a Pod that it has created. It uses mutual TLS, in
// which each side accepts exactly one public key.
//
// The two sides learn each other's public key through the API server. The controller's public key is in the Pod's spec.
// An init container creates the Pod's key, and reports the public key in its termination message. Neither private key
// is stored in the API server, so there is no secret that a tenant could read.
package podtls

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// Identity is a private key that never leaves its Pod.
type Identity struct{ key ed25519.PrivateKey }

// NewIdentity returns an Identity with a new key.
func NewIdentity() (Identity, error) {
	_, key, err := ed25519.GenerateKey(nil)
	return Identity{key: key}, err
}

// CreateKey writes a new private key and its public key to files. A Pod's init container calls it.
func CreateKey(keyFile, publicKeyFile string) error {
	identity, err := NewIdentity()
	if err != nil {
		return err
	}
	keyErr := os.WriteFile(keyFile, identity.key, 0o600)
	publicKeyErr := os.WriteFile(publicKeyFile, []byte(identity.Public()), 0o600)
	return errors.Join(keyErr, publicKeyErr)
}

// ServerConfig returns the TLS configuration of a Pod. The Pod uses the key that CreateKey has written, and accepts
// only the client with the given public key.
func ServerConfig(keyFile, clientPublicKey string) (*tls.Config, error) {
	key, err := os.ReadFile(keyFile)
	if err != nil {
		return nil, err
	}
	if len(key) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("--key-file %s is not a key: create one with --public-key-file", keyFile)
	}
	return Identity{key: key}.Config(clientPublicKey)
}

// Serve serves HTTP with ServerConfig until the context ends.
func Serve(ctx context.Context, address, keyFile, clientPublicKey string, handler http.Handler) error {
	config, err := ServerConfig(keyFile, clientPublicKey)
	if err != nil {
		return err
	}
	server := &http.Server{Addr: address, Handler: handler, TLSConfig: config, ReadHeaderTimeout: 10 * time.Second}
	stopWatching := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stopWatching()

	// The file names are empty, because TLSConfig already has the certificate and the key.
	if err := server.ListenAndServeTLS("", ""); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// KeyContainer is the name of the init container that calls CreateKey.
const KeyContainer = "create-key"

// PublicKey returns the public key that a Pod's KeyContainer has reported, or "" if it has not reported a key yet.
func PublicKey(pod *corev1.Pod) string {
	for _, container := range pod.Status.InitContainerStatuses {
		// Admission may have added other init containers.
		if container.Name != KeyContainer {
			continue
		}
		terminated := container.State.Terminated
		if terminated != nil && terminated.ExitCode == 0 {
			return terminated.Message
		}
	}
	return ""
}

// Public returns the public key in hex.
func (i Identity) Public() string {
	// An Ed25519 private key consists of the seed, followed by the public key.
	return hex.EncodeToString(i.key[ed25519.SeedSize:])
}

// ClientConfig returns a TLS configuration for the controller that accepts only this Pod.
func (i Identity) ClientConfig(pod *corev1.Pod) (*tls.Config, error) {
	config, err := i.Config(PublicKey(pod))
	if err != nil {
		return nil, err
	}
	// The name is not verified. If --etcd-resolve points to a proxy, that proxy routes the connection by this name.
	config.ServerName = pod.Name + "." + pod.Namespace + ".pod"
	return config, nil
}

// Config returns a TLS configuration, for a client or a server, that accepts only the peer with this public key.
func (i Identity) Config(peerPublicKey string) (*tls.Config, error) {
	// The peer looks only at the key, so the certificate needs no other content.
	template := &x509.Certificate{}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, i.key.Public(), i.key)
	if err != nil {
		return nil, fmt.Errorf("create a certificate: %w", err)
	}

	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: i.key}},
		ClientAuth:         tls.RequireAnyClientCert,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection checks the key, instead of a name and a CA
		VerifyConnection: func(state tls.ConnectionState) error {
			key, isEd25519 := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
			if !isEd25519 || hex.EncodeToString(key) != peerPublicKey {
				return errors.New("the peer does not have the expected key")
			}
			return nil
		},
	}, nil
}
