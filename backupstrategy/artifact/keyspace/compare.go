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
func next(then, now *cursor, same Same) (c Change, differs, more bool, err error) {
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

// cursor iterates over one set, with one entry of lookahead.
type cursor struct {
	pull  func() (Entry, error, bool) //nolint:revive // the signature of iter.Pull2
	stop  func()
	entry *Entry
}

func newCursor(all iter.Seq2[Entry, error]) *cursor {
	s := &cursor{}
	s.pull, s.stop = iter.Pull2(all)
	return s
}

// head returns the next entry, or nil at the end.
func (s *cursor) head() (*Entry, error) {
	if s.entry == nil {
		e, err, more := s.pull()
		if !more || err != nil {
			return nil, err
		}
		s.entry = &e
	}
	return s.entry, nil
}

func (s *cursor) take() { s.entry = nil }
