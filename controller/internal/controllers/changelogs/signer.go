package changelogs

import (
	"context"
	"sync"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

// keyInterval is how often the signing key is read, and recreated if it was deleted.
const keyInterval = time.Minute

// signingKeyCache has the key that signs the logs of all etcds, and the public keys that are trusted.
type signingKeyCache struct {
	sync.Mutex
	signer *changelog.Signer
	// trusted are read after signer, so that they include its public key.
	trusted changelog.Keys
	readAt  time.Time
}

// signer returns the signing key, and creates the key if there is none.
func (r *Reconciler) signer(ctx context.Context) (*changelog.Signer, error) {
	cache := &r.signingKeys
	cache.Lock()
	defer cache.Unlock()

	now := r.Now()
	if now.Sub(cache.readAt) < keyInterval {
		return cache.signer, nil
	}

	signer, err := changelogstate.EnsureSigner(ctx, r.Client, r.Uncached, r.Namespace)
	if err != nil {
		return nil, err
	}
	trusted, err := changelogstate.TrustedKeys(ctx, r.Uncached, r.Namespace)
	if err != nil {
		return nil, err
	}

	cache.signer = signer
	cache.trusted = trusted
	cache.readAt = now
	return signer, nil
}

// trusts reports whether the controller has the public key with an ID.
func (r *Reconciler) trusts(ctx context.Context, keyID string) (bool, error) {
	// Asking for the signer brings the cache up to date.
	if _, err := r.signer(ctx); err != nil {
		return false, err
	}

	return r.trustedKeys()[keyID] != nil, nil
}

// trustedKeys returns the public keys as the last call of signer has read them. They must not be modified.
func (r *Reconciler) trustedKeys() changelog.Keys {
	r.signingKeys.Lock()
	defer r.signingKeys.Unlock()
	return r.signingKeys.trusted
}
