package keyspace

import (
	"bytes"
	"iter"
)

// Verdict is what happens to a key when one set of keys replaces another.
type Verdict int

// A key is created, deleted or updated.
const (
	Appears Verdict = iota
	Vanishes
	Changes
)

// Change is a key that differs between two sets.
type Change struct {
	Verdict
	Key []byte // valid until the next change
	// Then is the entry in the desired set, and Now the one in the current set. Either is zero if its set lacks the
	// key.
	Then, Now Entry
}

// Same reports whether two entries for the same key are equivalent.
type Same func(then, now Entry) (bool, error)

// SameValue compares values byte by byte.
func SameValue(then, now Entry) (bool, error) {
	a, err := then.Value()
	if err != nil {
		return false, err
	}

	b, err := now.Value()
	return bytes.Equal(a, b), err
}

// Compare yields the changes that turn the current keys, now, into the desired keys, then. Both sets must be sorted. It
// skips keys that have a lease in either set, because such a key lives only as long as its lease, and leases cannot be
// restored.
func Compare(then, now iter.Seq2[Entry, error], same Same) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		for change, err := range Join(then, now) {
			skipped := change.Then.Leased || change.Now.Leased
			if err == nil && !skipped && change.Verdict == Changes {
				skipped, err = same(change.Then, change.Now)
			}
			if err != nil {
				yield(Change{}, err)
				return
			}
			if !skipped && !yield(change, nil) {
				return
			}
		}
	}
}

// Join yields every key of two sorted sets once, with its entries. A key of both sets has the verdict Changes, even if
// its entries are equal. An error ends the sequence.
func Join(then, now iter.Seq2[Entry, error]) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		thenCursor := newCursor(then)
		nowCursor := newCursor(now)
		defer thenCursor.stop()
		defer nowCursor.stop()

		for {
			change, more, err := joinNext(thenCursor, nowCursor)
			if err != nil {
				yield(Change{}, err)
				return
			}
			if !more || !yield(change, nil) {
				return
			}
		}
	}
}

// joinNext consumes the lowest key of the two sets. When both sets are exhausted, more is false.
func joinNext(then, now *cursor[Entry]) (change Change, more bool, err error) {
	desired, err := then.head()
	if err != nil {
		return Change{}, false, err
	}

	current, err := now.head()
	if err != nil {
		return Change{}, false, err
	}
	if desired == nil && current == nil {
		return Change{}, false, nil
	}

	order := compareHeads(desired, current)
	if order < 0 {
		then.take()
		return Change{Verdict: Appears, Key: desired.Key, Then: *desired}, true, nil
	}
	if order > 0 {
		now.take()
		return Change{Verdict: Vanishes, Key: current.Key, Now: *current}, true, nil
	}

	then.take()
	now.take()
	return Change{Verdict: Changes, Key: desired.Key, Then: *desired, Now: *current}, true, nil
}

// compareHeads orders two entries by key. Nil is the end of a set, and comes after every key.
func compareHeads(a, b *Entry) int {
	switch {
	case b == nil:
		return -1
	case a == nil:
		return 1
	default:
		return bytes.Compare(a.Key, b.Key)
	}
}

// cursor iterates over a sorted sequence, with one element of lookahead.
type cursor[T any] struct {
	pull    func() (T, error, bool) //nolint:revive // the signature of iter.Pull2
	stop    func()
	element T
	pulled  bool
}

func newCursor[T any](all iter.Seq2[T, error]) *cursor[T] {
	c := &cursor[T]{}
	c.pull, c.stop = iter.Pull2(all)
	return c
}

// head returns the next element, or nil at the end. The element stays valid after take, until the next call of head.
func (c *cursor[T]) head() (_ *T, err error) {
	if c.pulled {
		return &c.element, nil
	}

	c.element, err, c.pulled = c.pull()
	if err != nil {
		return nil, err
	}
	if !c.pulled {
		return nil, nil
	}
	return &c.element, nil
}

// take consumes the element that head returned.
func (c *cursor[T]) take() { c.pulled = false }
