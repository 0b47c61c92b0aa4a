package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

const (
	// watchGracePeriod is how long a watch may fail before the process is unready. It covers a restart of the API
	// server.
	watchGracePeriod = 30 * time.Second
	// watchFailureTTL is how long a failure counts if the watch neither fails again nor makes progress. It is longer
	// than the interval between a watch's retries, which grows to a minute.
	watchFailureTTL = 2 * time.Minute
)

// watchHealth tracks failing watches, caused by missing RBAC permissions or by a CRD that was deleted or cannot be
// converted. The controllers would otherwise wait forever or act on stale data, with no visible sign.
type watchHealth struct {
	gracePeriod time.Duration

	mu      sync.Mutex
	failing map[*toolscache.Reflector]watchFailure
}

// watchFailure is a series of failures of one watch, without progress between them.
type watchFailure struct {
	since   time.Time // the first failure
	last    time.Time // the latest failure
	version string    // the last synced resource version
	err     error
}

// failed records the failure of a watch. It is a toolscache.WatchErrorHandlerWithContext.
func (w *watchHealth) failed(ctx context.Context, r *toolscache.Reflector, err error) {
	toolscache.DefaultWatchErrorHandler(ctx, r, err)
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	versionExpired := apierrors.IsResourceExpired(err) || apierrors.IsGone(err)
	if closed || versionExpired {
		return // The watch ended normally.
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	f, known := w.failing[r]
	if !known || f.resolved(r, now) {
		f = watchFailure{since: now, version: r.LastSyncResourceVersion()}
	}
	f.last = now
	f.err = err

	if w.failing == nil {
		w.failing = map[*toolscache.Reflector]watchFailure{}
	}
	w.failing[r] = f
}

// resolved reports whether the watch has made progress, or has not failed for watchFailureTTL.
func (f watchFailure) resolved(r *toolscache.Reflector, now time.Time) bool {
	return r.LastSyncResourceVersion() != f.version || now.Sub(f.last) > watchFailureTTL
}

// anyFailing reports whether a watch has failed and is not known to have recovered. It allows no grace period.
func (w *watchHealth) anyFailing() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for r, f := range w.failing {
		if !f.resolved(r, time.Now()) {
			return true
		}
	}
	return false
}

// check is the readiness check.
func (w *watchHealth) check(*http.Request) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	var errs []error
	for r, f := range w.failing {
		switch {
		case f.resolved(r, now):
			delete(w.failing, r)
		case f.last.Sub(f.since) >= w.gracePeriod:
			errs = append(errs, fmt.Errorf("since %s: %w", text.Time(f.since), f.err))
		}
	}
	return errors.Join(errs...)
}
