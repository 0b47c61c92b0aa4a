package keysync

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	// writeOverhead is the size of a change in a request, excluding its key and value.
	writeOverhead = 32
	// maxBatchBytes leaves space in a request for the transaction's condition, which repeats one key. A larger change
	// is written alone.
	maxBatchBytes = etcd.MaxWriteBytes / 3
)

// batch gathers changes for one transaction at a time.
type batch struct {
	send func(context.Context, []etcd.Write) error
	// maxWrites limits the writes in one transaction. It is 1 if API servers may be watching.
	maxWrites int
	// createOnly makes each write apply only if its key is missing. A running API server may have created the object
	// since the key was read.
	createOnly bool

	// pending are the writes that are not sent yet. pendingVerdicts has the verdict of each.
	pending         []etcd.Write
	pendingVerdicts []keyspace.Verdict
	pendingBytes    int

	// written counts the changes that were sent successfully.
	written keyspace.Counts
}

// add adds a change to the transaction. If the transaction has no space for the change, add sends it first.
func (b *batch) add(ctx context.Context, change keyspace.Change) error {
	value, err := snapshotValueOf(change)
	if err != nil {
		return err
	}

	mayBeWatched := b.maxWrites == 1
	if mayBeWatched && change.Verdict == keyspace.Changes {
		if err := b.deleteIfOtherObject(ctx, change, value); err != nil {
			return err
		}
	}

	size := len(change.Key) + len(value) + writeOverhead
	isFull := len(b.pending) == b.maxWrites || b.pendingBytes+size > maxBatchBytes
	if isFull {
		if err := b.flush(ctx); err != nil {
			return err
		}
	}

	b.pending = append(b.pending, etcd.Write{
		Key:        change.Key,
		Value:      value,
		Delete:     change.Verdict == keyspace.Vanishes,
		CreateOnly: b.createOnly,
	})
	b.pendingVerdicts = append(b.pendingVerdicts, change.Verdict)
	b.pendingBytes += size
	return nil
}

// deleteIfOtherObject deletes the live object of a key if the snapshot's object has another UID. Watchers then see a
// deletion and a creation instead of an update.
func (b *batch) deleteIfOtherObject(ctx context.Context, change keyspace.Change, snapshotValue []byte) error {
	liveValue, err := change.Now.Value()
	if err != nil {
		return err
	}
	if keyspace.UIDOf(liveValue) == keyspace.UIDOf(snapshotValue) {
		return nil
	}

	if err := b.flush(ctx); err != nil {
		return err
	}
	return b.send(ctx, []etcd.Write{{Key: change.Key, Delete: true}})
}

// flush sends the pending writes, if there are any.
func (b *batch) flush(ctx context.Context) error {
	if len(b.pending) == 0 {
		return nil
	}
	if err := b.send(ctx, b.pending); err != nil {
		return err
	}

	for _, verdict := range b.pendingVerdicts {
		b.written.Add(verdict)
	}
	b.pending = nil
	b.pendingVerdicts = nil
	b.pendingBytes = 0
	return nil
}
