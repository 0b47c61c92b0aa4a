package protection

import (
	"context"

	"golang.org/x/sync/semaphore"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// maxReads limits the concurrent API requests of all health checks together. Hundreds of checks may wait for members at
// once. If they could all wait for a slow API server too, they would slow it further, until the controller could no
// longer renew the Lease of its leader election.
const maxReads = 4

// maxPreparing is the number of checks that read and decode an etcd's objects and Secrets at once. Many checks can be
// due together, for example after a start. The other checks then wait before they read anything, and so need hardly any
// memory.
const maxPreparing = 2 * maxReads

// limitedReader makes at most maxReads requests at once.
type limitedReader struct {
	reader client.Reader
	slots  *semaphore.Weighted
}

func newLimitedReader(reader client.Reader) limitedReader {
	return limitedReader{reader: reader, slots: semaphore.NewWeighted(maxReads)}
}

// Get implements client.Reader.
func (l limitedReader) Get(
	ctx context.Context, key client.ObjectKey, object client.Object, options ...client.GetOption,
) error {
	if err := l.slots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer l.slots.Release(1)
	return l.reader.Get(ctx, key, object, options...)
}

// List implements client.Reader.
func (l limitedReader) List(ctx context.Context, list client.ObjectList, options ...client.ListOption) error {
	if err := l.slots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer l.slots.Release(1)
	return l.reader.List(ctx, list, options...)
}
