package changelog

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Signer signs segments and base records.
type Signer struct {
	id      string
	private ed25519.PrivateKey
	public  ed25519.PublicKey
}

// GenerateKey returns a new private key in PEM.
func GenerateKey() ([]byte, error) {
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, fmt.Errorf("generating a signing key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, fmt.Errorf("encoding the signing key: %w", err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

// ParseSigner parses an Ed25519 private key in PEM (PKCS #8).
func ParseSigner(privatePEM []byte) (*Signer, error) {
	private, ok := parsePrivateKey(privatePEM)
	if !ok {
		return nil, errors.New("the change log's signing key is not an Ed25519 private key in PEM (PKCS #8)")
	}
	public := ed25519.PublicKey(private[ed25519.SeedSize:])
	return &Signer{id: keyID(public), private: private, public: public}, nil
}

func parsePrivateKey(privatePEM []byte) (ed25519.PrivateKey, bool) {
	block, _ := pem.Decode(privatePEM)
	if block == nil {
		return nil, false
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, false
	}
	private, ok := key.(ed25519.PrivateKey)
	return private, ok
}

// ID returns the key's ID: 16 hex digits that derive from the public key.
func (s *Signer) ID() string { return s.id }

// String returns the ID, so that formatting a Signer never prints the key.
func (s *Signer) String() string { return s.id }

// Keys returns a set with the signer's public key.
func (s *Signer) Keys() Keys { return Keys{s.id: s.public} }

// PublicPEM returns the public key in PEM.
func (s *Signer) PublicPEM() []byte { return s.Keys().PEM() }

// Keys are the trusted public keys, by ID.
type Keys map[string]ed25519.PublicKey

// ParseKeys parses Ed25519 public keys in PEM. Each argument may hold any number of keys.
func ParseKeys(pems ...[]byte) (Keys, error) {
	keys := Keys{}
	for _, text := range pems {
		for len(bytes.TrimSpace(text)) > 0 {
			block, rest := pem.Decode(text)
			if block == nil {
				return nil, errors.New("a public key of the change log is not in PEM")
			}
			public, ok := parsePublicKey(block.Bytes)
			if !ok {
				return nil, fmt.Errorf("a PEM block of type %.40q is not an Ed25519 public key", block.Type)
			}
			keys[keyID(public)] = public
			text = rest
		}
	}
	return keys, nil
}

func parsePublicKey(der []byte) (ed25519.PublicKey, bool) {
	key, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		return nil, false
	}
	public, ok := key.(ed25519.PublicKey)
	return public, ok
}

// PEM returns the keys in the order of their IDs.
func (k Keys) PEM() []byte {
	var text []byte
	for _, id := range slices.Sorted(maps.Keys(k)) {
		der, _ := x509.MarshalPKIXPublicKey(k[id]) // This fails only for unsupported types of keys.
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})...)
	}
	return text
}

func keyID(public ed25519.PublicKey) string {
	sum := sha256.Sum256(public)
	return hex.EncodeToString(sum[:idBytes])
}
