package keysync

import (
	"context"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// readAheadBytes is the size of the batches in which readAhead passes on keys and values.
const readAheadBytes = 1 << 20

// readAhead lets etcd read the next keys, while the caller works on the previous ones.
type readAhead struct{ etcd.KeySpace }

type keyValues = iter.Seq2[etcd.KeyValue, error]

func (r readAhead) Range(ctx context.Context, from, to []byte) keyValues {
	return inBackground(ctx, func(ctx context.Context) keyValues { return r.KeySpace.Range(ctx, from, to) })
}

func (r readAhead) RangeAt(ctx context.Context, from, to []byte, revision int64) keyValues {
	return inBackground(ctx, func(ctx context.Context) keyValues { return r.KeySpace.RangeAt(ctx, from, to, revision) })
}

func inBackground(ctx context.Context, read func(context.Context) keyValues) keyValues {
	return func(yield func(etcd.KeyValue, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		batches := make(chan []etcd.KeyValue, 1)
		var readErr error
		go func() {
			defer close(batches)
			readErr = sendBatches(read(ctx), batches)
		}()
		defer func() {
			cancel()
			for range batches {
				continue // until the goroutine has ended
			}
		}()

		for batch := range batches {
			for _, kv := range batch {
				if !yield(kv, nil) {
					return
				}
			}
		}
		if readErr != nil {
			yield(etcd.KeyValue{}, readErr)
		}
	}
}

// sendBatches sends all keys, or those that precede an error.
func sendBatches(keys keyValues, batches chan<- []etcd.KeyValue) error {
	var batch []etcd.KeyValue
	defer func() { batches <- batch }()

	size := 0
	for kv, err := range keys {
		if err != nil {
			return err
		}
		batch = append(batch, kv)
		size += len(kv.Key) + len(kv.Value)
		if size >= readAheadBytes {
			batches <- batch
			batch = nil
			size = 0
		}
	}
	return nil
}
