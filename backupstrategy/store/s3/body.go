package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

var errStalled = errors.New("the download stalled")

// downloadBody streams an object. It aborts the request after a period without data, because a silent peer would
// otherwise block the reader forever.
type downloadBody struct {
	store *Store
	key   string
	// offset is the position of the next byte in the object.
	offset   int64
	response io.ReadCloser

	// callerCtx is the context that the caller passed to Get. The request has its own context, which cancelRequest
	// cancels.
	callerCtx     context.Context
	cancelRequest context.CancelCauseFunc
	// stallTimer cancels the request. It runs only during a Read, so a slow caller does not count as a stall.
	stallTimer *time.Timer
}

func newDownloadBody(
	ctx context.Context, cancelRequest context.CancelCauseFunc, s *Store, key string, offset int64,
	response io.ReadCloser,
) *downloadBody {
	stallTimer := time.AfterFunc(s.config.Stall, func() { cancelRequest(errStalled) })
	stallTimer.Stop()

	return &downloadBody{
		store:         s,
		key:           key,
		offset:        offset,
		response:      response,
		callerCtx:     ctx,
		cancelRequest: cancelRequest,
		stallTimer:    stallTimer,
	}
}

// Read implements io.Reader.
func (b *downloadBody) Read(p []byte) (int, error) {
	b.stallTimer.Reset(b.store.config.Stall)
	n, err := b.response.Read(p)
	stalled := !b.stallTimer.Stop()
	b.offset += int64(n)

	if err != nil && !errors.Is(err, io.EOF) {
		return n, b.readError(stalled)
	}
	return n, err
}

// readError explains a failed read: the caller has cancelled it, the store has stalled, or the connection broke.
func (b *downloadBody) readError(stalled bool) error {
	request := b.store.describeRequest(http.MethodGet, b.key)
	if err := b.callerCtx.Err(); err != nil {
		return fmt.Errorf("%s: at byte %d: %w", request, b.offset, err)
	}
	if stalled {
		return store.Failed(request, store.ErrUnavailable,
			fmt.Sprintf("no data received for %s after byte %d", b.store.config.Stall, b.offset))
	}
	return store.Failed(request, store.ErrUnavailable, fmt.Sprintf("the connection broke after byte %d", b.offset))
}

// Close implements io.Closer.
func (b *downloadBody) Close() error {
	b.stallTimer.Stop()
	b.cancelRequest(nil)
	return b.response.Close()
}
