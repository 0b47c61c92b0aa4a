// Package keysync restores the keys below a prefix of a running etcd from a snapshot, by writing only what differs.
//
//	s := New(space, snapshot, prefix)
//	diff, err := s.Compare(...)  // reads all keys once, while clients may still be running
//	counts, err := s.Write(...)  // compares only the keys modified since then, and writes
//
// Both calls are idempotent.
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

	// equal is a bitmap, indexed by the number of a snapshot key, of the live keys that had the same value at revision comparedAt.
	equal      []uint64
	comparedAt int64
	// allPrefixes is true if all control planes are restored.
	allPrefixes bool
	// moved is true if the keys are a predecessor's.
	moved bool
	// skipped are the prefixes that a restore of all prefixes leaves unchanged.
	skipped []string
	// filter limits a partial restore. unresolved is set in its place if the snapshot refuses the selection.
	filter     *selection.Filter
	unresolved *checkpoint.Refusal
	addOnly    bool
	// left and values are those of the last inspection.
	left   map[string]bool
	values map[string][]byte
	// controlPlanes are the prefixes that a whole restore checks.
	controlPlanes []string
	// lastPrefix and lastIsNew cache the last result of isNew. Keys arrive in order, so one entry is enough.
	lastPrefix []byte
	lastIsNew  bool
	// missing has the UIDs that Compare found only in the snapshot, until they are written.
	missing map[string]bool
	// unseen are those that an undelete has written in its current round, and warnings are about the addresses of its Services.
	unseen, warnings []string
	// touched is true if a transaction has been, or may have been, applied.
	touched bool
}

// New returns a Syncer for a snapshot that was opened with the same prefix. The prefix must end with a slash, or /a would include
// /ab. With checkpoint.RootPrefix, all prefixes in the snapshot are restored and newer ones are left unchanged.
func New(space etcd.KeySpace, snapshot *keyspace.Snapshot, prefix string) *Syncer {
	return &Syncer{
		space: space, snapshot: snapshot, prefix: []byte(prefix), allPrefixes: prefix == checkpoint.RootPrefix,
		equal: make([]uint64, snapshot.Keys/64+1),
	}
}

// Diff is the difference between the snapshot and the live keys.
type Diff struct {
	keyspace.Tally
	// Bytes is the size of the keys and values to write.
	Bytes int64
	// Running are the restored prefixes that have the lease of a running API server.
	Running []string
}

// masterLeases is where running API servers publish their addresses, relative to their prefix.
const masterLeases = "masterleases/"

// Compare reads all keys of both sides and returns their difference.
func (s *Syncer) Compare(ctx context.Context) (*Diff, error) {
	diff := &Diff{}
	s.comparedAt, s.missing = 0, map[string]bool{}
	now := s.live(ctx, s.prefix, rangeEnd(s.prefix), func(kv etcd.KeyValue) {
		if s.comparedAt == 0 {
			s.comparedAt = kv.ReadRevision
		}
		owner, rest := s.split(kv.Key)
		if bytes.HasPrefix(rest, []byte(masterLeases)) && !s.isNew(owner) && !s.skips(owner) {
			diff.addRunning(string(clipKey(kv.Key[:len(kv.Key)-len(rest)])))
		}
	})
	same := func(then, now keyspace.Entry) (bool, error) {
		equal, err := keyspace.SameValue(then, now)
		s.setEqual(then.Number, equal)
		return equal, err
	}
	for c, err := range s.changes(s.snapshot.Range(nil, nil), now, same) {
		if err != nil {
			return nil, err
		}
		owner, rest := s.split(c.Key)
		diff.Add(string(clipKey(owner)), clipKey(rest), c.Verdict)
		diff.Bytes += int64(len(c.Key))
		if c.Verdict == keyspace.Vanishes {
			continue
		}
		value, err := c.Then.Value()
		if err != nil {
			return nil, err
		}
		diff.Bytes += int64(len(value))
		if diff.Sum() <= maxChangesWhileRunning {
			if err := s.noteMissing(c, value); err != nil {
				return nil, err
			}
		}
	}
	return diff, nil
}

const (
	// maxName bounds the part of a key that a Diff keeps. It covers Kubernetes' longest group, resource and namespace together.
	maxName = 400
	// maxRunning is more than the control planes that one etcd can serve.
	maxRunning = 10_000
)

func clipKey(key []byte) []byte { return key[:min(len(key), maxName)] }

func (diff *Diff) addRunning(prefix string) {
	if len(diff.Running) < maxRunning && !slices.Contains(diff.Running, prefix) {
		diff.Running = append(diff.Running, prefix)
	}
}

// split divides a key into its control plane's prefix, which is empty if only one prefix is restored, and the rest.
func (s *Syncer) split(key []byte) (owner, rest []byte) {
	rest = key[len(s.prefix):]
	if i := bytes.IndexByte(rest, '/'); s.allPrefixes && i >= 0 {
		return key[:len(s.prefix)+i+1], rest[i+1:]
	}
	return nil, rest
}

// isNew reports whether a prefix has no keys in the snapshot.
func (s *Syncer) isNew(owner []byte) bool {
	if len(owner) == 0 {
		return false
	}
	if !bytes.Equal(owner, s.lastPrefix) {
		s.lastPrefix, s.lastIsNew = bytes.Clone(owner), true
		for range s.snapshot.Range(owner, rangeEnd(owner)) {
			s.lastIsNew = false
			break
		}
	}
	return s.lastIsNew
}

// kept reports whether a key stays as it is, whatever the other keys hold.
func (s *Syncer) kept(c keyspace.Change) bool {
	owner, rest := s.split(c.Key)
	// Kubernetes stores its Events with leases and its Nodes as minions, so keys named events or nodes are those of other programs.
	resource := keyspace.PlaceOf(clipKey(rest)).Resource
	leftAlone := resources.TreatmentOf(resource) == resources.LeftAlone && resource != "events" && !s.inherits(c)
	machine := resources.TreatmentOf(resource) == resources.CreatedOnly && !bytes.HasPrefix(rest, []byte("nodes"))
	return leftAlone || keyspace.OfServers(rest) || s.skips(owner) || s.outsideSelection(c) || s.admitsNewNodes(c) ||
		(machine && c.Verdict != keyspace.Appears) || (c.Verdict == keyspace.Vanishes && s.isNew(owner))
}

func (s *Syncer) skips(owner []byte) bool { return slices.Contains(s.skipped, string(owner)) }

// changes returns the differences that a restore writes.
func (s *Syncer) changes(then, now iter.Seq2[keyspace.Entry, error], same keyspace.Same) iter.Seq2[keyspace.Change, error] {
	return func(yield func(keyspace.Change, error) bool) {
		for c, err := range keyspace.Compare(s.desired(then), now, same) {
			if err != nil {
				yield(c, err)
				return
			}
			if s.kept(c) || s.left[string(c.Key)] {
				continue
			}
			differs, err := s.restartPod(&c)
			if err != nil {
				yield(c, err)
				return
			}
			if differs && !yield(c, nil) {
				return
			}
		}
	}
}

// live returns the live keys of a range.
func (s *Syncer) live(ctx context.Context, from, to []byte, each func(etcd.KeyValue)) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for kv, err := range s.space.Range(ctx, from, to) {
			e := keyspace.Entry{Key: kv.Key, Leased: kv.Leased, Revision: kv.Revision}
			e.Value = func() ([]byte, error) { return kv.Value, nil }
			if err == nil && each != nil {
				each(kv)
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// unchanged reuses the result of Compare if the key has not been modified since.
func (s *Syncer) unchanged(then, now keyspace.Entry) (bool, error) {
	if now.Revision <= s.comparedAt {
		return s.equal[then.Number/64]&(1<<(then.Number%64)) != 0, nil
	}
	return keyspace.SameValue(then, now)
}

func (s *Syncer) setEqual(number int, equal bool) {
	if equal {
		s.equal[number/64] |= 1 << (number % 64)
	} else {
		s.equal[number/64] &^= 1 << (number % 64)
	}
}

// rangeEnd returns the first key after all keys with a prefix, which must end with a slash.
func rangeEnd(prefix []byte) []byte {
	to := bytes.Clone(prefix)
	to[len(to)-1]++
	return to
}
