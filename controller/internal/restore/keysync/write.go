package keysync

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	// writeOverhead is what a change takes in a request beside key and value.
	writeOverhead = 32
	// batchBytes leaves space in a request for the transaction's condition, which repeats one key. A larger change is written alone.
	batchBytes = etcd.MaxWriteBytes / 3
)

// Write sets back what differs, in transactions of a bounded size. What it found is counted once it is written. Where API servers run meanwhile, each key has a
// transaction of its own, as watches resume by revision.
func (w *Writeback) Write(ctx context.Context, watched bool) (keyspace.Counts, error) {
	b := &batch{write: w.write, most: etcd.MaxWrites}
	if watched {
		b.most = 1
	}
	for _, s := range spans(w.prefix) {
		now := w.live(ctx, s.from, s.to, nil)
		for c, err := range w.changes(w.snapshot.Range(s.from, s.to), now, w.unchanged) {
			if err == nil {
				err = b.add(ctx, c)
			}
			if err != nil {
				return b.done, err
			}
		}
		if err := b.flush(ctx); err != nil {
			return b.done, err
		}
	}
	return b.done, nil
}

// write sends one transaction, and notes whether any key may have been changed.
func (w *Writeback) write(ctx context.Context, writes []etcd.Write) error {
	_, err := w.space.Write(ctx, writes)
	w.touched = w.touched || !etcd.NotApplied(err)
	return err
}

// batch gathers changes for one transaction.
type batch struct {
	write  func(context.Context, []etcd.Write) error
	most   int // writes in a transaction
	writes []etcd.Write
	bytes  int
	held   []keyspace.Verdict // of what is not written yet
	done   keyspace.Counts
}

func (b *batch) add(ctx context.Context, c keyspace.Change) error {
	write := etcd.Write{Key: c.Key, Delete: c.Verdict == keyspace.Vanishes}
	if !write.Delete {
		var err error
		if write.Value, err = c.Then.Value(); err != nil {
			return err
		}
	}
	if b.most == 1 && c.Verdict == keyspace.Changes {
		if err := b.replace(ctx, c, write.Value); err != nil {
			return err
		}
	}
	size := len(write.Key) + len(write.Value) + writeOverhead
	if len(b.writes) == b.most || b.bytes+size > batchBytes {
		if err := b.flush(ctx); err != nil {
			return err
		}
	}
	b.writes, b.held, b.bytes = append(b.writes, write), append(b.held, c.Verdict), b.bytes+size
	return nil
}

// replace deletes what is another object of the same name, so that whoever watches learns that the one before is gone.
func (b *batch) replace(ctx context.Context, c keyspace.Change, then []byte) error {
	now, err := c.Now.Value()
	if err != nil || keyspace.UIDOf(now) == keyspace.UIDOf(then) {
		return err
	}
	if err := b.flush(ctx); err != nil {
		return err
	}
	return b.write(ctx, []etcd.Write{{Key: c.Key, Delete: true}})
}

func (b *batch) flush(ctx context.Context) error {
	if len(b.writes) == 0 {
		return nil
	}
	if err := b.write(ctx, b.writes); err != nil {
		return err
	}
	for _, v := range b.held {
		b.done.Add(v)
	}
	b.writes, b.held, b.bytes = nil, nil, 0
	return nil
}
