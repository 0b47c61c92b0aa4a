package credentials

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// cacheTTL is how long a cached Secret is used.
const cacheTTL = time.Minute

// SecretCache shares Secrets between jobs, so that many jobs that wait for one application cause one read. The zero value is ready.
type SecretCache struct {
	secrets sync.Map // cachedSecret by client.ObjectKey
}

type cachedSecret struct {
	secret *corev1.Secret
	at     time.Time
}

// CachedReader reads for one job. It uses a cached Secret only if that was read after the job was created, so a job that a user creates
// after fixing a Secret sees the fix.
type CachedReader struct {
	client.Reader // uncached
	cache         *SecretCache
	created, now  time.Time
	read          map[client.ObjectKey]cachedSecret
}

// NewReader returns the reader for a job that was created at the given time.
func (l *SecretCache) NewReader(reader client.Reader, created, now time.Time) *CachedReader {
	return &CachedReader{reader, l, created, now, map[client.ObjectKey]cachedSecret{}}
}

// Get implements client.Reader.
func (l *CachedReader) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	secret, ok := o.(*corev1.Secret)
	if !ok {
		return l.Reader.Get(ctx, key, o, opts...)
	}
	cached, _ := l.cache.secrets.Load(key)
	if known, found := cached.(cachedSecret); found && l.isFresh(known) {
		known.secret.DeepCopyInto(secret)
		return nil
	}
	err := l.Reader.Get(ctx, key, secret, opts...)
	if err == nil {
		l.read[key] = cachedSecret{secret, l.now}
	}
	return err
}

// isFresh allows for creation timestamps, which are truncated to seconds.
func (l *CachedReader) isFresh(by cachedSecret) bool {
	return !by.at.Before(l.created.Add(time.Second)) && l.now.Sub(by.at) < cacheTTL
}

// Share adds the Secrets that were read to the cache. Call it only if they were valid.
func (l *CachedReader) Share() {
	for key, cached := range l.cache.secrets.Range {
		if known, _ := cached.(cachedSecret); l.now.Sub(known.at) >= cacheTTL {
			l.cache.secrets.CompareAndDelete(key, cached)
		}
	}
	for key, secret := range l.read {
		l.cache.secrets.Store(key, secret)
	}
}

// RecentReader caches Secrets for a minute. Use it only for work that deletes nothing and is retried if a Secret was wrong.
type RecentReader struct {
	client.Reader // uncached
	Now           func() time.Time

	cache SecretCache
}

// Get implements client.Reader.
func (r *RecentReader) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	reader := r.cache.NewReader(r.Reader, time.Time{}, r.Now())
	defer reader.Share()
	return reader.Get(ctx, key, o, opts...)
}
