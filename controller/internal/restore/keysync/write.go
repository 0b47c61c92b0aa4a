package keysync

import (
	"bytes"
	"context"
	"iter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// Write writes the differences in transactions of limited size. It returns the counts of what it has written, even
// with an error.
//
// If API servers keep running, each key gets its own transaction, and so its own revision. Their watches resume by
// revision, and could otherwise miss a part of a transaction. An undelete always writes that way.
func (s *Syncer) Write(ctx context.Context, keepRunning bool) (keyspace.Counts, error) {
	b := &batch{send: s.sendTransaction}

	var err error
	switch {
	case s.filter.Undeletes():
		b.maxWrites = 1
		b.createOnly = true
		err = s.undelete(ctx, b)
	case keepRunning:
		b.maxWrites = 1
		b.createOnly = s.addOnly
		err = s.writeOwnersFirst(ctx, b, spansInWriteOrder(s.prefix))
	default:
		b.maxWrites = etcd.MaxWrites
		err = s.writeInBatches(ctx, b)
	}
	return b.written, err
}

// changesIn yields the differences that the restore writes in a span.
func (s *Syncer) changesIn(ctx context.Context, keys span) iter.Seq2[keyspace.Change, error] {
	return s.changes(s.snapshotEntries(keys), s.liveEntries(ctx, keys))
}

// writeInBatches writes all differences while no API server runs.
func (s *Syncer) writeInBatches(ctx context.Context, b *batch) error {
	for _, keys := range spansInWriteOrder(s.prefix) {
		for change, err := range s.changesIn(ctx, keys) {
			if err != nil {
				return err
			}
			if err := b.add(ctx, change); err != nil {
				return err
			}
		}
		if err := b.flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// writeOwnersFirst writes the differences in some spans, in rounds. Each round postpones the objects whose owners are
// still missing to the next round.
func (s *Syncer) writeOwnersFirst(ctx context.Context, b *batch, spans []span) error {
	for round := 1; len(spans) > 0; round++ {
		postponed, err := s.writeRound(ctx, b, spans, round == maxRounds)
		if err != nil {
			return err
		}
		if err := s.awaitCaches(ctx); err != nil {
			return err
		}
		spans = postponed
	}
	return nil
}

// writeRound writes the differences in some spans, and returns a span for each key that it has postponed.
func (s *Syncer) writeRound(ctx context.Context, b *batch, spans []span, isLastRound bool) ([]span, error) {
	var postponed []span
	for _, keys := range spans {
		for change, err := range s.changesIn(ctx, keys) {
			if err != nil {
				return nil, err
			}
			value, err := snapshotValueOf(change)
			if err != nil {
				return nil, err
			}

			writesObject := change.Verdict != keyspace.Vanishes
			withinLimits := len(postponed) < maxChangesWhileRunning && len(change.Key) <= maxKey
			mayPostpone := writesObject && withinLimits && !isLastRound
			if mayPostpone && s.awaitsOwner(value) {
				postponed = append(postponed, singleKeySpan(bytes.Clone(change.Key)))
				continue
			}

			if err := s.writeSingle(ctx, b, change, value); err != nil {
				return nil, err
			}
			s.noteWritten(keyspace.UIDOf(value))
		}
	}
	return postponed, nil
}

// snapshotValueOf returns the value that a change writes. It returns nil for a deletion.
func snapshotValueOf(change keyspace.Change) ([]byte, error) {
	if change.Verdict == keyspace.Vanishes {
		return nil, nil
	}
	return change.Then.Value()
}

// writeSingle writes one change at once, in a transaction of its own.
func (s *Syncer) writeSingle(ctx context.Context, b *batch, change keyspace.Change, value []byte) error {
	if s.filter.Undeletes() && s.isBelow(change.Key, servicesPath) {
		return s.writeService(ctx, b, change.Key, value)
	}

	if err := b.add(ctx, change); err != nil {
		return err
	}
	return b.flush(ctx)
}

// noteWritten records that an object exists now, so that its dependents need not wait for it any longer. In an
// undelete, they still wait for the next round.
func (s *Syncer) noteWritten(uid string) {
	if !s.missingUIDs[uid] {
		return
	}
	if s.filter.Undeletes() {
		s.uncachedUIDs = append(s.uncachedUIDs, uid)
		return
	}
	delete(s.missingUIDs, uid)
}

// sendTransaction sends one transaction, and records whether it may have changed a key.
func (s *Syncer) sendTransaction(ctx context.Context, writes []etcd.Write) error {
	_, err := s.space.Write(ctx, writes)
	if !etcd.NotApplied(err) {
		s.touched = true
	}
	return err
}
