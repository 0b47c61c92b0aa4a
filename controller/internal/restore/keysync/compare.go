package keysync

import (
	"bytes"
	"context"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	// maxName limits the part of a key that a Diff keeps. It covers Kubernetes' longest group, resource and namespace
	// together.
	maxName = 400
	// maxRunning limits Diff.Running. It is more than the number of control planes that one etcd can serve.
	maxRunning = 10_000
)

// masterLeases is where running API servers publish their addresses, relative to their prefix.
const masterLeases = "masterleases/"

// Diff is the difference between the snapshot and the live keys.
type Diff struct {
	keyspace.Tally
	// Bytes is the size of the keys and values to write.
	Bytes int64
	// Running are the restored prefixes that have the lease of a running API server.
	Running []string
	// encryptionKeys are the keys of the values to write. They are collected only for a partial restore.
	encryptionKeys []database.EncryptionKey
}

func (diff *Diff) addRunning(prefix string) {
	if len(diff.Running) < maxRunning && !slices.Contains(diff.Running, prefix) {
		diff.Running = append(diff.Running, prefix)
	}
}

// Compare reads all keys of both sides, and returns their difference. It remembers which keys were equal, so that Write
// has to compare only the keys that are modified in between.
func (s *Syncer) Compare(ctx context.Context) (*Diff, error) {
	diff := &Diff{}
	s.comparedAt = 0
	s.missingUIDs = map[string]bool{}

	live := s.observedLiveEntries(ctx, prefixSpan(s.prefix), func(kv etcd.KeyValue) {
		// Write compares a key again only if it was modified after the revision of this first read.
		if s.comparedAt == 0 {
			s.comparedAt = kv.ReadRevision
		}
		s.noteRunningAPIServer(diff, kv.Key)
	})

	for change, err := range s.changes(s.snapshotEntries(prefixSpan(s.prefix)), live, s.compareAndRemember) {
		if err != nil {
			return nil, err
		}
		if err := s.addToDiff(diff, change); err != nil {
			return nil, err
		}
	}
	return diff, nil
}

// noteRunningAPIServer adds a prefix to diff.Running if a live key is the lease of an API server, and the restore
// covers the control plane of that API server.
func (s *Syncer) noteRunningAPIServer(diff *Diff, key []byte) {
	controlPlane, relativeKey := s.splitKey(key)
	if !bytes.HasPrefix(relativeKey, []byte(masterLeases)) {
		return
	}
	if s.isNewPrefix(controlPlane) || s.skips(controlPlane) {
		return
	}

	prefix := key[:len(key)-len(relativeKey)]
	diff.addRunning(string(clipKey(prefix)))
}

// addToDiff counts one difference and its bytes. If the running etcd lacks the snapshot's object, addToDiff also
// records its UID. Write uses these UIDs to write owners before their dependents.
func (s *Syncer) addToDiff(diff *Diff, change keyspace.Change) error {
	controlPlane, relativeKey := s.splitKey(change.Key)
	diff.Add(string(clipKey(controlPlane)), clipKey(relativeKey), change.Verdict)
	diff.Bytes += int64(len(change.Key))
	if change.Verdict == keyspace.Vanishes {
		return nil
	}

	value, err := change.Then.Value()
	if err != nil {
		return err
	}
	diff.Bytes += int64(len(value))
	s.noteEncryptionKey(diff, change.Key, value)

	// The missing UIDs matter only for a write beside running API servers, which is refused beyond this limit.
	if diff.Sum() > maxChangesWhileRunning {
		return nil
	}
	return s.noteMissingUID(change, value)
}

func clipKey(key []byte) []byte {
	return key[:min(len(key), maxName)]
}

// compareAndRemember compares the two values of a key, and stores the result for compareUnlessRemembered.
func (s *Syncer) compareAndRemember(inSnapshot, live keyspace.Entry) (equal bool, err error) {
	equal, err = keyspace.SameValue(inSnapshot, live)
	s.equalKeys.set(inSnapshot.Number, equal)
	return equal, err
}

// compareUnlessRemembered compares the two values of a key. It reuses the result of Compare if the live key has not
// been modified since.
func (s *Syncer) compareUnlessRemembered(inSnapshot, live keyspace.Entry) (equal bool, err error) {
	if live.Revision <= s.comparedAt {
		return s.equalKeys.has(inSnapshot.Number), nil
	}
	return keyspace.SameValue(inSnapshot, live)
}

const bitsPerWord = 64

// bitset is a set of small numbers that takes one bit for each.
type bitset []uint64

func newBitset(size int) bitset {
	return make(bitset, size/bitsPerWord+1)
}

func (b bitset) has(number int) bool {
	bit := uint64(1) << (number % bitsPerWord)
	return b[number/bitsPerWord]&bit != 0
}

func (b bitset) set(number int, value bool) {
	bit := uint64(1) << (number % bitsPerWord)
	if value {
		b[number/bitsPerWord] |= bit
	} else {
		b[number/bitsPerWord] &^= bit
	}
}
