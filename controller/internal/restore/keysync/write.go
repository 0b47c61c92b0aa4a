package keysync

import (
	"bytes"
	"context"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	// writeOverhead is the size of a change in a request, excluding key and value.
	writeOverhead = 32
	// batchBytes leaves space in a request for the transaction's condition, which repeats one key. A larger change is written alone.
	batchBytes = etcd.MaxWriteBytes / 3
)

// Write writes the differences in transactions of bounded size, and counts what it has written. If API servers keep running, each key
// gets its own transaction, because watches resume by revision.
func (s *Syncer) Write(ctx context.Context, keepRunning bool) (keyspace.Counts, error) {
	b := &batch{write: s.write, maxWrites: etcd.MaxWrites}
	if s.filter.Undeletes() {
		b.maxWrites, b.createOnly = 1, true
		err := s.undelete(ctx, b)
		return b.done, err
	}
	if keepRunning {
		b.maxWrites, b.createOnly = 1, s.addOnly
		err := s.writeOwnersFirst(ctx, b, spans(s.prefix))
		return b.done, err
	}
	for _, r := range spans(s.prefix) {
		for c, err := range s.changesIn(ctx, r) {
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

func (s *Syncer) changesIn(ctx context.Context, r span) iter.Seq2[keyspace.Change, error] {
	return s.changes(s.snapshot.Range(r.from, r.to), s.live(ctx, r.from, r.to, nil), s.unchanged)
}

// writeOwnersFirst writes in rounds. Each leaves the objects whose owners are still missing to the next.
func (s *Syncer) writeOwnersFirst(ctx context.Context, b *batch, todo []span) (err error) {
	for round := 1; len(todo) > 0 && err == nil; round++ {
		todo, err = s.writeRound(ctx, b, todo, round == maxRounds)
	}
	return err
}

func (s *Syncer) writeRound(ctx context.Context, b *batch, todo []span, last bool) (later []span, _ error) {
	for _, r := range todo {
		for c, err := range s.changesIn(ctx, r) {
			if err != nil {
				return nil, err
			}
			mayWait := !last && len(later) < maxChangesWhileRunning && len(c.Key) <= maxKey
			if waits, err := s.writeOrWait(ctx, b, c, mayWait); err != nil {
				return nil, err
			} else if waits {
				later = append(later, span{bytes.Clone(c.Key), append(bytes.Clone(c.Key), 0)})
			}
		}
	}
	return later, s.awaitCaches(ctx)
}

func (s *Syncer) writeOrWait(ctx context.Context, b *batch, c keyspace.Change, mayWait bool) (waits bool, err error) {
	var value []byte
	if c.Verdict != keyspace.Vanishes {
		if value, err = c.Then.Value(); err != nil {
			return false, err
		}
		if mayWait && s.awaitsOwner(value) {
			return true, nil
		}
	}
	if s.filter.Undeletes() && s.isBelow(c.Key, servicesPath) {
		err = s.writeService(ctx, b, c.Key, value)
	} else if err = b.add(ctx, c); err == nil {
		err = b.flush(ctx)
	}
	switch uid := keyspace.UIDOf(value); {
	case err != nil || !s.missing[uid]:
	case s.filter.Undeletes():
		s.unseen = append(s.unseen, uid)
	default:
		delete(s.missing, uid)
	}
	return false, err
}

// write sends one transaction, and notes whether any key may have been changed.
func (s *Syncer) write(ctx context.Context, writes []etcd.Write) error {
	_, err := s.space.Write(ctx, writes)
	s.touched = s.touched || !etcd.NotApplied(err)
	return err
}

// batch gathers changes for one transaction.
type batch struct {
	write     func(context.Context, []etcd.Write) error
	maxWrites int // writes in a transaction
	// createOnly keeps an object that a running API server has created since its key was read.
	createOnly bool
	writes     []etcd.Write
	bytes      int
	pending    []keyspace.Verdict // one for each of writes
	done       keyspace.Counts
}

func (b *batch) add(ctx context.Context, c keyspace.Change) error {
	write := etcd.Write{Key: c.Key, Delete: c.Verdict == keyspace.Vanishes, CreateOnly: b.createOnly}
	if !write.Delete {
		var err error
		if write.Value, err = c.Then.Value(); err != nil {
			return err
		}
	}
	if b.maxWrites == 1 && c.Verdict == keyspace.Changes {
		if err := b.replace(ctx, c, write.Value); err != nil {
			return err
		}
	}
	size := len(write.Key) + len(write.Value) + writeOverhead
	if len(b.writes) == b.maxWrites || b.bytes+size > batchBytes {
		if err := b.flush(ctx); err != nil {
			return err
		}
	}
	b.writes, b.pending, b.bytes = append(b.writes, write), append(b.pending, c.Verdict), b.bytes+size
	return nil
}

// replace first deletes a live object that has another UID, so that watchers see a deletion instead of an update.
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
	for _, v := range b.pending {
		b.done.Add(v)
	}
	b.writes, b.pending, b.bytes = nil, nil, 0
	return nil
}
