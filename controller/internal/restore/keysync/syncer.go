// Package keysync restores the keys below a prefix of a running etcd from a snapshot, by writing only what differs.
//
//	s := New(space, snapshot, prefix)
//	diff, err := s.Compare(...)  // while clients may still be running
//	counts, err := s.Write(...)  // compares again, and writes
//
// Both calls are idempotent. A Runner makes these calls for a RestoreJob: it opens the snapshot, connects to a member,
// runs the checks of package selection, and retries while etcd is unavailable. It reads the live keys only once, into a
// liveView.
//
// A root is the first path segment of a key, so the keys of one control plane have the prefix /ROOT/. A predecessor is
// a deleted control plane, and its successor is the control plane that was created in its place.
package keysync

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

// Syncer restores one prefix.
type Syncer struct {
	space    etcd.KeySpace
	snapshot *keyspace.Snapshot
	prefix   []byte
	// view replaces the reads of etcd while it is open. It may be nil.
	view *liveView

	// allPrefixes is true if all control planes are restored.
	allPrefixes bool
	// skippedPrefixes are the control planes that a restore of all prefixes leaves unchanged.
	skippedPrefixes []string
	// recreatedPrefixes are the control planes that get the data of a predecessor.
	recreatedPrefixes []string
	// controlPlanes are the prefixes that the inspection checks.
	controlPlanes []string
	// moved is true if the snapshot has the keys below the prefix of a predecessor.
	moved bool
	// machinesGone is true if the machines of that predecessor were deleted with it.
	machinesGone bool

	// filter limits a partial restore. It is nil for a whole restore.
	filter  *selection.Filter
	addOnly bool
	// undoes is Request.Undoes.
	undoes bool
	// snapshotRefusal is set if the snapshot lacks what the request selects. The Syncer writes nothing in that case.
	snapshotRefusal *checkpoint.Refusal
	// withheldKeys must not be written, and adjustedValues replace the snapshot's values. Both come from the last
	// inspection.
	withheldKeys   map[string]bool
	adjustedValues map[string][]byte

	// lastPrefix and lastPrefixIsNew cache the result of isNewPrefix. Keys arrive in order, so one entry is enough.
	lastPrefix      []byte
	lastPrefixIsNew bool

	// missingUIDs has the UIDs that Compare found only in the snapshot. A UID is removed once its object is written.
	missingUIDs map[string]bool
	// uncachedUIDs are the missing UIDs that an undelete has written in its current round. The caches of running
	// controllers may not have these objects yet.
	uncachedUIDs []string
	// addressWarnings are about the addresses of the Services that an undelete has written.
	addressWarnings []string
	// touched is true if a transaction has been applied, or may have been.
	touched bool
}

// New returns a Syncer for a snapshot that was opened with the same prefix. The prefix must end with a slash, because
// /a would also include /ab. With checkpoint.RootPrefix, the Syncer restores all prefixes in the snapshot, and leaves
// newer prefixes unchanged.
func New(space etcd.KeySpace, snapshot *keyspace.Snapshot, prefix string) *Syncer {
	return &Syncer{
		space:       space,
		snapshot:    snapshot,
		prefix:      []byte(prefix),
		allPrefixes: prefix == checkpoint.RootPrefix,
	}
}

// changes yields the differences that a restore writes.
func (s *Syncer) changes(snapshot, live iter.Seq2[keyspace.Entry, error]) iter.Seq2[keyspace.Change, error] {
	return func(yield func(keyspace.Change, error) bool) {
		for change, err := range keyspace.Compare(s.withAdjustedValues(snapshot), live, s.sameValue) {
			if err != nil {
				yield(change, err)
				return
			}
			if s.leavesUnchanged(change) || s.withheldKeys[string(change.Key)] {
				continue
			}

			stillDiffers, err := s.restartPod(&change)
			if err != nil {
				yield(change, err)
				return
			}
			if !stillDiffers {
				continue
			}

			if !yield(change, nil) {
				return
			}
		}
	}
}

// leavesUnchanged reports whether the restore skips a difference, regardless of what the other keys hold.
func (s *Syncer) leavesUnchanged(change keyspace.Change) bool {
	controlPlane, relativeKey := s.splitKey(change.Key)
	// OfServers is true for the runtime state of API servers, which is not data.
	if s.isProtectedByResource(change, relativeKey) || keyspace.OfServers(relativeKey) {
		return true
	}
	if s.skips(controlPlane) || s.outsideSelection(change) {
		return true
	}
	if s.revokesTokenOfSuccessor(change, relativeKey) {
		return true
	}
	// A control plane that is newer than the snapshot keeps all its keys.
	return change.Verdict == keyspace.Vanishes && s.isNewPrefix(controlPlane)
}

// isProtectedByResource reports whether the treatment of a key's resource forbids the change. A LeftAlone resource is
// never written, and a CreatedOnly resource is never updated or deleted.
//
// Keys below events/ and nodes/ are not protected, because any that get here belong to other programs. Kubernetes
// stores its Nodes below minions/. Its Events have leases, and the comparison skips keys with a lease.
func (s *Syncer) isProtectedByResource(change keyspace.Change, relativeKey []byte) bool {
	resource := keyspace.PlaceOf(clipKey(relativeKey)).Resource
	switch resources.TreatmentOf(resource) {
	case resources.LeftAlone:
		ofOtherProgram := resource == "events"
		return !ofOtherProgram && !s.inheritsFromPredecessor(change)
	case resources.CreatedOnly:
		ofOtherProgram := bytes.HasPrefix(relativeKey, []byte("nodes"))
		mayBeCreated := change.Verdict == keyspace.Appears && !s.machinesGone
		return !ofOtherProgram && !mayBeCreated
	default:
		return false
	}
}

// splitKey divides a key into the prefix of its control plane and the rest. In a restore of all prefixes, /shop/pods/a
// becomes /shop/ and pods/a. In a restore of one prefix, or for a key of no control plane, the first result is nil. The
// rest is then relative to the Syncer's prefix.
func (s *Syncer) splitKey(key []byte) (controlPlane, relativeKey []byte) {
	relativeKey = key[len(s.prefix):]
	if !s.allPrefixes {
		return nil, relativeKey
	}

	slash := bytes.IndexByte(relativeKey, '/')
	if slash < 0 {
		return nil, relativeKey
	}
	end := len(s.prefix) + slash + 1
	return key[:end], key[end:]
}

// isBelow reports whether a key starts with the Syncer's prefix, followed by a path.
func (s *Syncer) isBelow(key []byte, path string) bool {
	return bytes.HasPrefix(key[len(s.prefix):], []byte(path))
}

// skips reports whether a restore of all prefixes leaves a control plane unchanged.
func (s *Syncer) skips(controlPlane []byte) bool {
	return slices.Contains(s.skippedPrefixes, string(controlPlane))
}

// isNewPrefix reports whether the prefix of a control plane has no keys in the snapshot.
func (s *Syncer) isNewPrefix(controlPlane []byte) bool {
	if len(controlPlane) == 0 {
		return false
	}
	if !bytes.Equal(controlPlane, s.lastPrefix) {
		s.lastPrefix = bytes.Clone(controlPlane)
		s.lastPrefixIsNew = !s.snapshotHasKeys(prefixSpan(controlPlane))
	}
	return s.lastPrefixIsNew
}

// snapshotHasKeys reports whether the snapshot has a key in a span. An error counts as a key. It is not returned,
// because the comparison fails with the same error.
func (s *Syncer) snapshotHasKeys(keys span) bool {
	for range s.snapshot.Range(keys.from, keys.to) { //nolint:errcheck // see above
		return true
	}
	return false
}

// snapshotEntries yields the snapshot's keys of a span that are related to the selection.
func (s *Syncer) snapshotEntries(keys span) iter.Seq2[keyspace.Entry, error] {
	return s.filter.Related(s.snapshot, keys.from, keys.to)
}

// liveEntries yields the live keys of a span that are related to the selection.
func (s *Syncer) liveEntries(ctx context.Context, keys span) iter.Seq2[keyspace.Entry, error] {
	return s.filter.Related(s.liveKeys(ctx), keys.from, keys.to)
}

// liveKeys returns all live keys, from the view if it is open.
func (s *Syncer) liveKeys(ctx context.Context) keyspace.RangeFunc {
	return func(from, to []byte) iter.Seq2[keyspace.Entry, error] {
		keys := span{from: from, to: to}
		if entries := s.view.entries(ctx, keys); entries != nil {
			return entries
		}
		return readEtcd(ctx, s.space, keys)
	}
}

// readEtcd yields all live keys of a span.
func readEtcd(ctx context.Context, space etcd.KeySpace, keys span) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for kv, err := range space.Range(ctx, keys.from, keys.to) {
			if !yield(entryOf(kv), err) {
				return
			}
		}
	}
}

func entryOf(kv etcd.KeyValue) keyspace.Entry {
	value := func() ([]byte, error) { return kv.Value, nil }
	return keyspace.Entry{Key: kv.Key, Leased: kv.Leased, Revision: kv.Revision, Value: value}
}

// observing yields entries, and first passes the key of each to observe.
func observing(entries iter.Seq2[keyspace.Entry, error], observe func(key []byte)) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for entry, err := range entries {
			if err == nil {
				observe(entry.Key)
			}
			if !yield(entry, err) {
				return
			}
		}
	}
}
