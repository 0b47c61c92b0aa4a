package worker

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// progressInterval is the time between two reports of a read. A shorter read reports nothing.
const progressInterval = 3 * time.Second

// unknownTotal is the size of a change log before it is read.
const unknownTotal = 0

type progressKey struct{}

// OnProgress returns a context that calls notify during a long download, with a text such as "read 1 GiB of 2 GiB".
func OnProgress(ctx context.Context, notify func(progress string)) context.Context {
	return context.WithValue(ctx, progressKey{}, notify)
}

func reportProgress(ctx context.Context, progress string) {
	if notify, ok := ctx.Value(progressKey{}).(func(string)); ok {
		notify(progress)
	}
}

// meter counts the bytes of downloads that follow each other.
type meter struct {
	read, total int64
	nextReport  time.Time
	reported    bool
}

func newMeter(total int64) *meter {
	return &meter{total: total, nextReport: time.Now().Add(progressInterval)}
}

// get starts a download whose bytes are counted.
func (m *meter) get(ctx context.Context, from store.Reader, key string, r store.Range) (io.ReadCloser, error) {
	body, err := from.Get(ctx, key, r)
	if err != nil {
		return nil, err
	}
	return meteredBody{ReadCloser: body, count: func(bytes int) { m.add(ctx, bytes) }}, nil
}

func (m *meter) add(ctx context.Context, bytes int) {
	m.read += int64(bytes)
	completesLongRead := m.reported && bytes > 0 && m.read == m.total
	if time.Now().Before(m.nextReport) && !completesLongRead {
		return
	}
	m.reported = true
	m.nextReport = time.Now().Add(progressInterval)

	progress := "read " + text.Size(m.read)
	if m.read <= m.total {
		progress += " of " + text.Size(m.total)
	}
	reportProgress(ctx, progress)
}

type meteredBody struct {
	io.ReadCloser
	count func(bytes int)
}

// Read implements io.Reader.
func (b meteredBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.count(n)
	return n, err
}

// meteredReader reports the progress of a snapshot's download.
type meteredReader struct {
	store.Reader
	meter *meter
}

// Get implements store.Reader.
func (m meteredReader) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	return m.meter.get(ctx, m.Reader, key, r)
}

// meteredStore is meteredReader for a change log, which also needs the other methods of its store.
type meteredStore struct {
	*s3.Store
	meter *meter
}

// Get implements store.Reader.
func (m meteredStore) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	return m.meter.get(ctx, m.Store, key, r)
}

// meteredLog is meteredStore for a private store, which a worker can only read.
type meteredLog struct {
	bucketReader
	meter *meter
}

// Get implements store.Reader.
func (m meteredLog) Get(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	return m.meter.get(ctx, m.bucketReader, key, r)
}

// Put implements store.Store.
func (meteredLog) Put(context.Context, string, store.Content) error { return errors.ErrUnsupported }

// Delete implements store.Store.
func (meteredLog) Delete(context.Context, string) error { return errors.ErrUnsupported }
