package verifier

import (
	"bytes"
	"context"
	"errors"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
)

// ProbeWorker checks that a restore of a snapshot of the source's size would get a worker now, and that this worker can
// write and read the store. The source's key must be unused. The errors are those of worker.Queue.Probe.
func (v *Verifier) ProbeWorker(ctx context.Context, namespace string, source location.Source) error {
	object, err := v.primaryObject(ctx, namespace, source)
	if err != nil {
		return err
	}
	if object.Relayed {
		// The worker does not connect to a private store.
		return v.Workers.Probe(ctx, RestoreNeeds(namespace, source.SizeBytes))
	}
	task := worker.CheckStore{Bucket: object.Bucket, Key: source.Key}
	return v.Workers.Probe(ctx, RestoreNeeds(namespace, source.SizeBytes), task)
}

// PutTestObject stores an object of zeros with the source's key and size. That key must be unused.
func (o *Objects) PutTestObject(ctx context.Context, namespace string, source location.Source) error {
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	zeros := bytes.NewReader(make([]byte, source.SizeBytes))
	return bucket.Put(ctx, source.Key, store.Content{Body: zeros, Size: source.SizeBytes})
}

// DeleteTestObject deletes the object of PutTestObject. It is no error if the bucket keeps a hidden version.
func (o *Objects) DeleteTestObject(ctx context.Context, namespace string, source location.Source) error {
	bucket, err := o.openStore(ctx, namespace, source)
	if err != nil {
		return err
	}
	err = store.Purge(ctx, bucket, source.Key)
	if errors.As(err, new(*store.HiddenError)) {
		return nil
	}
	return err
}
