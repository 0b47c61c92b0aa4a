// Package sealing defines the recovery document that is stored with a snapshot, and encrypts it with age, so that only
// the administrator's recipients can read it.
package sealing

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"

	"filippo.io/age"
)

// AnnotationRecipients on a strategy lists age public keys (age1…), separated by spaces. Without it, no Secrets are
// stored.
const AnnotationRecipients = "cozy-etcd.io/secrets-recipients"

// Kind and version of the documents that this release writes. Readers reject other values and ignore unknown fields.
const (
	Kind       = "EtcdControlPlaneSecrets"
	APIVersion = "cozy-etcd.io/v1"
)

// Secret is a Secret of a control plane, in the control plane's namespace.
type Secret struct {
	Namespace    string            `json:"namespace"`
	Name         string            `json:"name"`
	ControlPlane string            `json:"controlPlane"`
	Labels       map[string]string `json:"labels,omitempty"`
	Data         map[string][]byte `json:"data"`
}

// Recipients parses the public keys in a strategy's annotations. There may be none. Errors never quote a key, which
// could be private.
func Recipients(annotations map[string]string) ([]age.Recipient, error) {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || r == ',' }
	keys := strings.FieldsFunc(annotations[AnnotationRecipients], isSeparator)

	var all []age.Recipient
	for i, key := range keys {
		if strings.HasPrefix(strings.ToUpper(key), "AGE-SECRET-KEY-") {
			return nil, fmt.Errorf("annotation %s: key %d is a private key and is now exposed: "+
				"create a new pair with age-keygen and use its public key, which begins with age1",
				AnnotationRecipients, i+1)
		}
		parsed, err := age.ParseRecipients(strings.NewReader(key)) //nolint:staticcheck // X25519 keys stay valid
		if err != nil {
			return nil, fmt.Errorf("annotation %s: key %d is not an age public key: "+
				"use the key that age-keygen prints, which begins with age1",
				AnnotationRecipients, i+1)
		}
		all = append(all, parsed...)
	}
	if len(all) == 0 {
		return nil, nil
	}

	// Encryption fails if post-quantum and classic keys are mixed.
	if _, err := age.Encrypt(io.Discard, all...); err != nil {
		return nil, fmt.Errorf("annotation %s: %w. Use only one kind: age-keygen -pq=false creates a classic key",
			AnnotationRecipients, err)
	}
	return all, nil
}

// Identities parses private keys in the format of age-keygen. It ignores spaces around a line, which pasting may add.
func Identities(file io.Reader) ([]age.Identity, error) {
	const maxFileBytes = 16 << 20 // age reads no more either.
	content, err := io.ReadAll(io.LimitReader(file, maxFileBytes))
	if err != nil {
		return nil, fmt.Errorf("read the age private keys: %w", err)
	}

	var trimmed bytes.Buffer
	for line := range bytes.Lines(content) {
		trimmed.Write(bytes.TrimSpace(line))
		trimmed.WriteByte('\n')
	}

	identities, err := age.ParseIdentities(&trimmed)
	if err != nil {
		return nil, errors.New("it contains no age private key: use the file that age-keygen wrote")
	}
	return identities, nil
}

// SealDocument encrypts a document to all of the recipients.
func SealDocument(document Secrets, to []age.Recipient) ([]byte, error) {
	document.Kind = Kind
	document.APIVersion = APIVersion
	return Seal(document, to)
}

// Seal is SealDocument for a document that embeds Secrets, and has its kind and version set.
func Seal(document any, to []age.Recipient) ([]byte, error) {

	var sealed bytes.Buffer
	if err := encryptJSON(&sealed, document, to); err != nil {
		return nil, fmt.Errorf("encrypt Secrets: %w", err)
	}
	return sealed.Bytes(), nil
}

func encryptJSON(out io.Writer, document any, to []age.Recipient) error {
	w, err := age.Encrypt(out, to...)
	if err != nil {
		return err
	}
	if err := json.NewEncoder(w).Encode(document); err != nil {
		return err
	}
	return w.Close()
}

// OpenDocument decrypts a sealed document. It does not authenticate it: anyone with a public key can create one.
func OpenDocument(sealed []byte, identities []age.Identity) (Secrets, error) {
	r, err := age.Decrypt(bytes.NewReader(sealed), identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return Secrets{}, errors.New("it is encrypted for another key")
	}
	if err != nil {
		return Secrets{}, errors.New("it is damaged or was not encrypted with age")
	}
	return Decode(r)
}

// Decode reads a document that is not encrypted.
func Decode(r io.Reader) (Secrets, error) {
	var s Secrets
	if err := json.NewDecoder(r).Decode(&s); err != nil {
		return Secrets{}, errors.New("it is damaged") // the decoder's error could quote plaintext
	}
	if s.Kind != Kind || s.APIVersion != APIVersion {
		return Secrets{}, fmt.Errorf("unsupported kind %q of %q: this release reads only %q of %q; use a newer one",
			s.Kind, s.APIVersion, Kind, APIVersion)
	}
	return s, nil
}
