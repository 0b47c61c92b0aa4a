package keysync

import (
	"bytes"
	"context"
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

// The recheck reads every key of a stopped control plane. It lists the spans between the keys that differ or are
// adjusted, and the write skips those spans. Without a list, the write reads all keys.

const (
	// maxSkipListBytes is enough for about 30,000 spans.
	maxSkipListBytes = 8 << 20
	// spanOverheadBytes is the memory of a span without its keys.
	spanOverheadBytes = 64
	// minSkippedKeys is about one page of a read. Skipping fewer keys would cost more requests than it saves.
	minSkippedKeys = 32
)

// serverLeasePaths are where the components of a control plane write their leases when they start.
var serverLeasePaths = []string{masterLeases, "leases/kube-system/"}

// skipList has the spans in which the recheck has found nothing to write.
type skipList struct {
	// stopped are the prefixes of the control planes that are scaled to zero. Clients may still write any other key.
	stopped []string
	// revision is the revision of the recheck's first read.
	revision  int64
	spans     []span
	bytesLeft int
	// incomplete is true if the list has overflowed, or if an inspection has ended early.
	incomplete bool
}

// newSkipList returns an empty list, or nil for a restore that always reads all its keys.
func newSkipList(req Request) *skipList {
	if req.KeepRunning || req.Selection.Undeletes() {
		return nil
	}
	return &skipList{stopped: req.ScaledDown, bytesLeft: maxSkipListBytes}
}

func (l *skipList) covers(prefix string) bool {
	return l != nil && slices.Contains(l.stopped, prefix)
}

func (l *skipList) noteRead(kv etcd.KeyValue) {
	if l.revision == 0 {
		l.revision = kv.ReadRevision
	}
}

// add lists a span, if it has enough keys to be worth skipping.
func (l *skipList) add(keys span, count int) {
	if count < minSkippedKeys {
		return
	}
	l.bytesLeft -= len(keys.from) + len(keys.to) + spanOverheadBytes
	if l.bytesLeft < 0 {
		l.incomplete = true
		return
	}
	l.spans = append(l.spans, span{from: bytes.Clone(keys.from), to: bytes.Clone(keys.to)})
}

// inspectAndList inspects the keys of a control plane, and adds the spans between its differences to the skip list.
func (s *Syncer) inspectAndList(ctx context.Context, filter *selection.Filter, keys span) (selection.Findings, error) {
	list := s.skipList
	from := keys.from
	count := 0
	// The inspection calls this function for each key, in order.
	writes := func(change keyspace.Change) bool {
		restored := !s.leavesUnchanged(change)
		if restored && s.mayDiffer(change) {
			list.add(span{from: from, to: change.Key}, count)
			from = singleKeySpan(change.Key).to
			count = 0
		} else {
			count++
		}
		return restored
	}

	found, err := filter.Inspect(s.snapshotEntries(keys), s.observedLiveEntries(ctx, keys, list.noteRead), writes)
	if err != nil || found.Incomplete {
		list.incomplete = true
		return found, err
	}
	list.add(span{from: from, to: keys.to}, count)
	return found, nil
}

// mayDiffer compares a key as the write does. An error counts as a difference, so that the write reads the key again.
func (s *Syncer) mayDiffer(change keyspace.Change) bool {
	if change.Verdict != keyspace.Changes {
		return true
	}
	equal, err := s.compareUnlessRemembered(change.Then, change.Now)
	return err != nil || !equal
}

// takeSkippedSpans returns the spans that the write need not read, in order. It discards the list, so that a retried
// write reads all keys.
func (s *Syncer) takeSkippedSpans(ctx context.Context) ([]span, error) {
	list := s.skipList
	s.skipList = nil
	if list == nil || list.incomplete {
		return nil, nil
	}
	if len(list.spans) == 0 {
		return nil, nil
	}

	started, err := s.apiServerHasStarted(ctx, list)
	if err != nil || started {
		return nil, err
	}

	var adjusted []span
	for _, key := range slices.Sorted(maps.Keys(s.adjustedValues)) {
		adjusted = append(adjusted, singleKeySpan([]byte(key)))
	}
	var skipped []span
	for _, keys := range list.spans {
		skipped = append(skipped, keys.without(adjusted)...)
	}
	sortSpans(skipped)
	return skipped, nil
}

// apiServerHasStarted reports whether a stopped control plane has written a lease since the recheck began. This finds
// an API server that came and went between two reconciles.
func (s *Syncer) apiServerHasStarted(ctx context.Context, list *skipList) (bool, error) {
	for _, prefix := range list.stopped {
		for _, leases := range spansOfPaths([]byte(prefix), serverLeasePaths) {
			for kv, err := range s.space.Range(ctx, leases.from, leases.to) {
				if err != nil {
					return false, err
				}
				if kv.Revision > list.revision {
					return true, nil
				}
			}
		}
	}
	return false, nil
}
