package worker

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// CheckStore writes a small object, reads it and deletes it. A worker in a Job has other network policies than the
// controller, so only the worker can show that it reaches the store.
type CheckStore struct {
	Bucket Bucket
	// Key must be unused.
	Key string
}

func (t CheckStore) run(ctx context.Context, _ *session, _ *Result) error {
	bucket, err := t.Bucket.Open()
	if err != nil {
		return err
	}

	const content = "test"
	err = bucket.Put(ctx, t.Key, store.Content{Body: strings.NewReader(content), Size: int64(len(content))})
	if err != nil {
		return fmt.Errorf("a worker cannot write to the store: %w", err)
	}
	// Credentials that may not delete are good enough for a restore, so a failed deletion is no error.
	defer func() { _ = store.Purge(ctx, bucket, t.Key) }()

	if err := readAndDiscard(ctx, bucket, t.Key); err != nil {
		return fmt.Errorf("a worker cannot read from the store: %w", err)
	}
	return nil
}

func readAndDiscard(ctx context.Context, bucket store.Reader, key string) error {
	wholeObject := store.Range{}
	body, err := bucket.Get(ctx, key, wholeObject)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()

	_, err = io.Copy(io.Discard, body)
	return err
}
