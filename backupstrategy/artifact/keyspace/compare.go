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
	// Then is the entry in the desired set, and Now the one in the current set. Either is zero if its set lacks the key.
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

// Compare yields the differences between two sorted sets of keys. It skips keys that have a lease in either set, because such a key lives
// only as long as its lease, and leases cannot be restored.
func Compare(then, now iter.Seq2[Entry, error], same Same) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		a, b := newCursor(then), newCursor(now)
		defer a.stop()
		defer b.stop()
		for {
			c, differs, more, err := next(a, b, same)
			if err != nil {
				yield(Change{}, err)
				return
			}
			if !more || (differs && !yield(c, nil)) {
				return
			}
		}
	}
}

// next consumes the lowest key of the two sets.
func next(then, now *cursor[Entry], same Same) (c Change, differs, more bool, err error) {
	a, err := then.head()
	if err != nil {
		return c, false, false, err
	}
	b, err := now.head()
	if err != nil {
		return c, false, false, err
	}
	switch {
	case a == nil && b == nil:
		return c, false, false, nil
	case b == nil || (a != nil && bytes.Compare(a.Key, b.Key) < 0):
		then.take()
		return Change{Verdict: Appears, Key: a.Key, Then: *a}, !a.Leased, true, nil
	case a == nil || bytes.Compare(a.Key, b.Key) > 0:
		now.take()
		return Change{Verdict: Vanishes, Key: b.Key, Now: *b}, !b.Leased, true, nil
	}
	then.take()
	now.take()
	if a.Leased || b.Leased {
		return c, false, true, nil
	}
	equal, err := same(*a, *b)
	return Change{Verdict: Changes, Key: a.Key, Then: *a, Now: *b}, !equal, true, err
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

// head returns the next element, or nil at the end. It is valid until head is called after take.
func (c *cursor[T]) head() (_ *T, err error) {
	if !c.pulled {
		if c.element, err, c.pulled = c.pull(); !c.pulled || err != nil {
			return nil, err
		}
	}
	return &c.element, nil
}

func (c *cursor[T]) take() { c.pulled = false }
