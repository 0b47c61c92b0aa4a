package private

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// SigningKeysFolder has the public keys that verify change logs. They are encrypted for the store's identity, whose public
// key no tenant knows. So a tenant who could once write the whole bucket cannot have added a key that opens.
const SigningKeysFolder = "~changelog/keys/"

const (
	maxSigningKeyBytes = 4 << 10
	// signingKeyRewriteInterval lets a stored key follow a rotation of the identity, and outlive a bucket's lifecycle rules.
	signingKeyRewriteInterval = 24 * time.Hour
)

// WriteSigningKeys stores the public signing keys that are missing, old or unreadable.
func (s Store) WriteSigningKeys(ctx context.Context, keys changelog.Keys, now time.Time) error {
	for id, public := range keys {
		key := SigningKeysFolder + id + ".pem.age"
		info, err := s.Store.Head(ctx, key)
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return err
		}
		if err == nil && now.Sub(info.Modified) <= signingKeyRewriteInterval {
			stored, err := s.readSigningKey(ctx, key)
			if err != nil {
				return err
			}
			if public.Equal(stored[id]) {
				continue
			}
		}

		text := changelog.Keys{id: public}.PEM()
		if err := s.putLogObject(ctx, key, store.Content{Body: bytes.NewReader(text), Size: int64(len(text))}); err != nil {
			return err
		}
	}
	return nil
}

// SigningKeys returns the public signing keys that an identity decrypts.
func (s Store) SigningKeys(ctx context.Context) (changelog.Keys, error) {
	all := changelog.Keys{}
	for object, err := range s.List(ctx, SigningKeysFolder) {
		if err != nil {
			return nil, err
		}
		keys, err := s.readSigningKey(ctx, object.Key)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, keys)
	}
	return all, nil
}

// readSigningKey returns no key for an object that does not decrypt. A log that needs it is later refused as untrusted.
func (s Store) readSigningKey(ctx context.Context, key string) (changelog.Keys, error) {
	var text []byte
	decrypted, err := s.decrypt(ctx, key, store.Range{})
	if err == nil {
		text, err = io.ReadAll(io.LimitReader(decrypted, maxSigningKeyBytes))
		_ = decrypted.Close()
	}
	if errors.Is(err, ErrWrongIdentity) || errors.Is(err, errUndecodable) || errors.Is(err, store.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return changelog.ParseKeys(text)
}
