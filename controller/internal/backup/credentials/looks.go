package credentials

import (
	"context"
	"maps"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// lookServes is for how long one run's look at a Secret serves others.
const lookServes = time.Minute

// Looks shares what runs have read of Secrets, so that of many that wait for one application only one reads. Its zero value is ready.
type Looks struct {
	mu    sync.Mutex
	found map[client.ObjectKey]found
}

type found struct {
	secret *corev1.Secret
	at     time.Time
}

// Look reads for one run: Secrets as another run has found them, if that was after the run's own job was created. Whoever corrects a Secret creates another job, and that reads it anew.
type Look struct {
	client.Reader // uncached
	looks         *Looks
	created, now  time.Time
	read          map[client.ObjectKey]found
}

// For begins the look of a run whose job was created at a time.
func (l *Looks) For(reader client.Reader, created, now time.Time) *Look {
	return &Look{reader, l, created, now, map[client.ObjectKey]found{}}
}

// Get implements client.Reader.
func (l *Look) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	secret, ok := o.(*corev1.Secret)
	if !ok {
		return l.Reader.Get(ctx, key, o, opts...)
	}
	if known := l.looks.of(key); known.secret != nil && l.served(known) {
		known.secret.DeepCopyInto(secret)
		return nil
	}
	err := l.Reader.Get(ctx, key, secret, opts...)
	if err == nil {
		l.read[key] = found{secret, l.now}
	}
	return err
}

// served allows for times of creation that are cut to seconds.
func (l *Look) served(by found) bool {
	return !by.at.Before(l.created.Add(time.Second)) && l.now.Sub(by.at) < lookServes
}

// Share lets others have what was read. Only a run that found nothing wrong shares.
func (l *Look) Share() {
	l.looks.mu.Lock()
	defer l.looks.mu.Unlock()
	if l.looks.found == nil {
		l.looks.found = map[client.ObjectKey]found{}
	}
	maps.DeleteFunc(l.looks.found, func(_ client.ObjectKey, f found) bool { return l.now.Sub(f.at) >= lookServes })
	maps.Copy(l.looks.found, l.read)
}

func (l *Looks) of(key client.ObjectKey) found {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.found[key]
}

// Recent reads Secrets as one of its own reads has found them within a minute. It is for looks that delete nothing, and are repeated where a Secret was wrong.
type Recent struct {
	client.Reader // uncached
	Now           func() time.Time

	looks Looks
}

// Get implements client.Reader.
func (r *Recent) Get(ctx context.Context, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
	look := r.looks.For(r.Reader, time.Time{}, r.Now())
	defer look.Share()
	return look.Get(ctx, key, o, opts...)
}
