// Package keysync makes the keys below a prefix of a running etcd those of a snapshot, by writing only what differs.
//
//	w := New(space, snapshot, prefix)
//	found := w.Compare(...)       reads everything once, while its owners may run, and tells what differs
//	written := w.Write(...)       compares only what has changed since, and writes
//
// Both can be repeated at any time: what is as it should be is left alone.
package keysync

import (
	"bytes"
	"context"
	"iter"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Writeback is one prefix that is set back.
type Writeback struct {
	space    etcd.Space
	snapshot *keyspace.Snapshot
	prefix   []byte

	// equal tells of the snapshot's keys, by their numbers, whether the live one was the same, as of the revision upTo.
	equal []uint64
	upTo  int64
	// whole reports that all prefixes are restored.
	whole bool
	// skipped are the prefixes that a restore of all prefixes leaves unchanged.
	skipped []string
	// lastPrefix is the prefix that late was last asked about, and lastLate the answer. Keys come in order, so one entry is enough.
	lastPrefix []byte
	lastLate   bool
	// touched reports that a transaction has been, or may have been, applied.
	touched bool
}

// New takes a snapshot that was opened with the prefix. That ends with a slash: /a would take /ab along. With record.WholePrefix, all prefixes are set back that the
// snapshot has; whoever came later keeps what is there.
func New(space etcd.Space, snapshot *keyspace.Snapshot, prefix string) *Writeback {
	return &Writeback{
		space: space, snapshot: snapshot, prefix: []byte(prefix), whole: prefix == checkpoint.WholePrefix,
		equal: make([]uint64, snapshot.Keys/64+1),
	}
}

// Finding is what differs.
type Finding struct {
	keyspace.Tally
	// Keys and Bytes of what is to be written, with the keys.
	Bytes int64
	// Running are the prefixes that are set back and below which API servers have left their addresses.
	Running []string
}

// addresses is where API servers say below their prefix where they answer, for as long as they run.
const addresses = "masterleases/"

// Compare reads all keys of both sides, and finds out what differs.
func (w *Writeback) Compare(ctx context.Context) (*Finding, error) {
	f := &Finding{}
	w.upTo = 0
	now := w.live(ctx, w.prefix, end(w.prefix), func(kv etcd.KeyValue) {
		if w.upTo == 0 {
			w.upTo = kv.At
		}
		of, rest := w.split(kv.Key)
		if bytes.HasPrefix(rest, []byte(addresses)) && !w.late(of) && !w.skips(of) {
			f.runs(string(clip(kv.Key[:len(kv.Key)-len(rest)])))
		}
	})
	same := func(then, now keyspace.Entry) (bool, error) {
		equal, err := keyspace.SameValue(then, now)
		w.note(then.Number, equal)
		return equal, err
	}
	for c, err := range w.changes(w.snapshot.Range(nil, nil), now, same) {
		if err != nil {
			return nil, err
		}
		of, rest := w.split(c.Key)
		f.Add(string(clip(of)), clip(rest), c.Verdict)
		f.Bytes += int64(len(c.Key))
		if c.Verdict == keyspace.Vanishes {
			continue
		}
		value, err := c.Then.Value()
		if err != nil {
			return nil, err
		}
		f.Bytes += int64(len(value))
	}
	return f, nil
}

const (
	// maxName bounds the part of a key that a Finding keeps. It covers Kubernetes' longest group, resource and namespace together.
	maxName = 400
	// maxRunning is more than the control planes that one etcd can serve.
	maxRunning = 10_000
)

func clip(key []byte) []byte { return key[:min(len(key), maxName)] }

func (f *Finding) runs(prefix string) {
	if len(f.Running) < maxRunning && !slices.Contains(f.Running, prefix) {
		f.Running = append(f.Running, prefix)
	}
}

// split divides a key into the prefix of its API servers, which is empty where that is the only one, and the rest.
func (w *Writeback) split(key []byte) (of, rest []byte) {
	rest = key[len(w.prefix):]
	if i := bytes.IndexByte(rest, '/'); w.whole && i >= 0 {
		return key[:len(w.prefix)+i+1], rest[i+1:]
	}
	return nil, rest
}

// late tells that everything below a prefix was made since the snapshot.
func (w *Writeback) late(of []byte) bool {
	if len(of) == 0 {
		return false
	}
	if !bytes.Equal(of, w.lastPrefix) {
		w.lastPrefix, w.lastLate = bytes.Clone(of), true
		for range w.snapshot.Range(of, end(of)) {
			w.lastLate = false
			break
		}
	}
	return w.lastLate
}

// isNode reports whether a key below a control plane's prefix is a Node or a CSINode.
func isNode(key []byte) bool {
	return bytes.HasPrefix(key, []byte("minions/")) || bytes.HasPrefix(key, []byte("csinodes/"))
}

// kept reports whether a key stays as it is although it differs from the snapshot.
//
// An existing Node or CSINode describes a running machine. A kubelet registers only when it starts, and Cluster API deletes the machine
// of a missing Node, so these are only ever created.
func (w *Writeback) kept(c keyspace.Change) bool {
	of, rest := w.split(c.Key)
	return keyspace.OfServers(rest) || w.skips(of) ||
		(isNode(rest) && c.Verdict != keyspace.Appears) || (c.Verdict == keyspace.Vanishes && w.late(of))
}

func (w *Writeback) skips(of []byte) bool { return slices.Contains(w.skipped, string(of)) }

// changes returns the differences that a restore writes.
func (w *Writeback) changes(then, now iter.Seq2[keyspace.Entry, error], same keyspace.Same) iter.Seq2[keyspace.Change, error] {
	return func(yield func(keyspace.Change, error) bool) {
		for c, err := range keyspace.Compare(then, now, same) {
			if err == nil && w.kept(c) {
				continue
			}
			if !yield(c, err) {
				return
			}
		}
	}
}

// live returns the live keys of a range.
func (w *Writeback) live(ctx context.Context, from, to []byte, each func(etcd.KeyValue)) iter.Seq2[keyspace.Entry, error] {
	return func(yield func(keyspace.Entry, error) bool) {
		for kv, err := range w.space.Range(ctx, from, to) {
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

// unchanged trusts the comparison where nobody has written the key since.
func (w *Writeback) unchanged(then, now keyspace.Entry) (bool, error) {
	if now.Revision <= w.upTo {
		return w.equal[then.Number/64]&(1<<(then.Number%64)) != 0, nil
	}
	return keyspace.SameValue(then, now)
}

func (w *Writeback) note(number int, equal bool) {
	if equal {
		w.equal[number/64] |= 1 << (number % 64)
	} else {
		w.equal[number/64] &^= 1 << (number % 64)
	}
}

// end is the first key behind all that begin with a prefix, which ends with a slash.
func end(prefix []byte) []byte {
	to := bytes.Clone(prefix)
	to[len(to)-1]++
	return to
}
