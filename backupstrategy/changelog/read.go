package changelog

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

const (
	// maxListings bounds how often Read lists a log in which segments are being merged.
	maxListings = 8
	// firstLookBack is how many revisions before its base Read first looks for the beginning of the segment that follows it.
	firstLookBack = 1 << 16
)

// Read passes the recorded revisions between a base and a target to each, in order, and returns the point that it reached. A revision's
// events are valid only during the call. After an error, the caller must discard what it has received. Each may be nil.
//
// The base must come from FindBase. The namespace is the one in which the log was written, and must not come from a field that a tenant
// can write. The head is that of the base's log, or nil if it is lost.
//
// If the target is out of range, or the log is damaged before it, the error is a *RangeError. Damage after the target does not matter.
func Read(ctx context.Context, a Archive, keys Keys, namespace string, base Base, head *Head, t Target, each func(Revision) error,
) (Point, error) {
	return newReader(a, keys, base, head, t, each).read(ctx, namespace)
}

// End returns the revision and the time that Read would reach with the target Latest. It downloads only the last segment, so it does not
// notice damage before that.
func End(ctx context.Context, a Archive, keys Keys, namespace string, base Base, head *Head) (Point, error) {
	if head != nil {
		base.Revision = max(base.Revision, head.Stored-1)
	} else {
		for s, err := range Segments(ctx, skipping(a, base.LogID, base.Revision), keys, base.LogID) {
			if err != nil {
				return Point{}, err
			}
			base.Revision = max(base.Revision, s.To-1)
		}
	}
	r := newReader(a, keys, base, head, Target{Latest: true}, nil)
	p, err := r.read(ctx, namespace)
	return Point{LogID: p.LogID, Revision: p.Revision, Time: later(p.Time, r.received), EndUnverified: p.EndUnverified}, err
}

func newReader(a Archive, keys Keys, base Base, head *Head, t Target, each func(Revision) error) *reader {
	r := &reader{
		cursor: cursor{archive: a, id: base.Identity, head: head, at: base.Revision},
		keys:   keys, base: base, target: t, each: each, goal: cmp.Or(t.Revision, math.MaxInt64),
		point: Point{LogID: base.LogID, Revision: base.Revision, Recorded: base.Revision, Time: base.TakenBy},
	}
	r.visit = r.deliver
	if t.Pinned != nil {
		r.goal = t.Pinned.Recorded
	}
	return r
}

func (r *reader) read(ctx context.Context, namespace string) (Point, error) {
	if err := r.check(namespace); err != nil {
		return Point{}, err
	}
	if err := r.walk(ctx); err != nil {
		return Point{}, err
	}
	return r.resolve()
}

type reader struct {
	cursor
	keys   Keys
	base   Base
	target Target
	each   func(Revision) error
	// goal is the revision to read up to, if the target names one.
	goal int64
	// point is the state after the last delivered revision.
	point Point

	// These describe why the last listing did not lead further than the cursor.
	failure    error // of a genuine segment that covers the next revision
	unknownKey error // of a name that claims to cover it
	resumes    int64 // the first revision of the next genuine segment
	vanished   bool  // a segment was deleted after it was listed
}

func (r *reader) check(namespace string) error {
	t, base := r.target, r.base
	switch {
	case t.fieldsSet() != 1:
		return errors.New("a recovery target needs exactly one of a time, a revision, latest, and a pinned point")
	case base.Namespace != namespace:
		return damaged("log %s was not written in namespace %q", base.LogID, namespace)
	case r.head != nil && r.head.Identity != base.Identity:
		return damaged("the base record of log %s and the head of log %s differ in their identity", base.LogID, r.head.LogID)
	case t.Pinned != nil && t.Pinned.LogID != base.LogID:
		return damaged("%s was read from log %s, but the snapshot is now a base of log %s", t, t.Pinned.LogID, base.LogID)
	case r.goal < base.Revision, !t.Time.IsZero() && t.Time.Before(base.TakenBy):
		return &RangeError{Err: unreachable("%s is before the Backup", t), Earliest: base.TakenBy, First: base.Revision}
	}
	return nil
}

func (r *reader) deliver(rev Revision, _ []byte, after Chain) (bool, error) {
	if rev.Number > r.goal {
		return false, nil
	}
	if t := r.target.Time; !t.IsZero() && rev.Received.After(t) {
		r.point.Uncertain = !rev.NotBefore.IsZero() && !rev.NotBefore.After(t)
		return false, nil
	}
	r.point.Revision, r.point.Recorded, r.point.Chain = rev.Number, rev.Number, after
	r.point.Time = later(r.point.Time, rev.Received)
	if r.each == nil {
		return true, nil
	}
	return true, r.each(rev)
}

func (r *reader) done() bool { return r.stopped || r.at >= r.goal }

func (r *reader) reachedHead() bool { return r.head != nil && r.at >= r.head.Stored }

// walk reads as far as the target or the log allows. A listing that runs during a merge can miss both the merged segment and its parts,
// so an end that the head does not confirm counts only when another listing leads no further.
func (r *reader) walk(ctx context.Context) error {
	if arrived, err := r.shortcut(ctx); arrived || err != nil {
		return err
	}
	for listing := 0; listing < maxListings && !r.done(); listing++ {
		before := r.at
		if err := r.scan(ctx, r.archive); err != nil {
			return err
		}
		if r.reachedHead() && r.problem() == nil || listing > 0 && r.at == before && !r.vanished {
			break
		}
		if r.at > before && r.problem() != nil {
			listing = 0 // the merge of a backlog can overtake a reader any number of times
		}
	}
	return nil
}

// shortcut reads without listing the part of the log that is long before the base, and reports whether it has arrived at the target. Such
// a listing can miss a segment that begins even earlier, so it never shows that something is missing.
func (r *reader) shortcut(ctx context.Context) (arrived bool, err error) {
	if _, can := r.archive.(directory); !can || r.head == nil {
		return false, nil
	}
	inHead := r.target.Latest || r.goal <= r.head.Revision
	// The factor 16 keeps the attempts few. The upper bound prevents an overflow.
	for back := int64(firstLookBack); r.at == r.base.Revision && back < min(r.at-r.head.Start, math.MaxInt64/16) && !r.done(); back *= 16 {
		if err := r.scan(ctx, skipping(r.archive, r.id.LogID, r.at-back)); err != nil {
			return false, err
		}
		if inHead && r.reachedHead() && r.problem() == nil {
			return true, nil
		}
	}
	return r.done(), nil
}

// scan lists the log once, and reads each segment that continues it. It holds one name at a time.
func (r *reader) scan(ctx context.Context, listed Archive) error {
	r.failure, r.unknownKey, r.resumes, r.vanished = nil, nil, 0, false
	for s, err := range segmentNames(ctx, listed, r.id.LogID) {
		switch {
		case err != nil:
			return err
		case s.to <= r.at:
		case !r.keys.knows(s.signedName):
			if s.from <= r.at+1 {
				r.unknownKey = untrusted(s.signedName)
			}
		case !r.keys.signed(s.signedName):
		case s.from > r.at+1:
			r.resumes = s.from
			return nil
		default:
			if err := r.try(ctx, s.signedName); err != nil || r.done() {
				return err
			}
		}
	}
	return nil
}

// try reads a segment. It is no error yet if it is gone or damaged, because another one may cover its range.
func (r *reader) try(ctx context.Context, n signedName) error {
	h, body, err := r.load(ctx, n)
	switch {
	case errors.Is(err, store.ErrNotFound):
		r.vanished = true
		return nil
	case err != nil && fault.ClassOf(err) == fault.Terminal:
		r.failure = err
		return nil
	case err != nil:
		return err
	}
	before := r.at
	switch err = r.consume(ctx, n, h, body); {
	case !errors.Is(err, ErrDamaged):
		r.failure, r.unknownKey, r.vanished = nil, nil, false
		return err
	case r.at > before: // the caller has received some of its revisions
		return r.outOfRange(err)
	}
	r.failure = err
	return nil
}

// problem returns the evidence that the log continues after the cursor, or nil if it may end there.
func (r *reader) problem() error {
	var missingTo int64
	switch {
	case r.failure != nil:
		return r.failure
	case r.resumes > 0:
		missingTo = r.resumes - 1
	case r.head != nil && !r.reachedHead():
		missingTo = r.head.Stored
	case r.vanished:
		return damaged("the segment after revision %d of log %s is listed, but does not exist", r.at, r.id.LogID)
	default:
		return nil
	}
	if r.unknownKey != nil {
		return r.unknownKey
	}
	return damaged("revisions %d to %d of log %s are missing", r.at+1, missingTo, r.id.LogID)
}

// end returns the last revision whose state is known, and the time up to which the log is complete. Only the head knows of the idle
// stretch after the last segment.
func (r *reader) end() (int64, time.Time) {
	if r.reachedHead() {
		return max(r.at, r.head.Revision), later(r.through, r.head.Through)
	}
	return r.at, r.through
}

func (r *reader) outOfRange(err error) error {
	last, through := r.end()
	return &RangeError{Err: err, Earliest: r.base.TakenBy, First: r.base.Revision, Latest: later(through, r.point.Time), Last: last}
}

func (r *reader) resolve() (Point, error) {
	t, p := r.target, r.point
	last, through := r.end()
	reach, problem := later(through, p.Time), r.problem()
	switch {
	case t.Pinned != nil && r.done():
		if p.Recorded != t.Pinned.Recorded || p.Chain != t.Pinned.Chain {
			return Point{}, damaged("log %s no longer has the history up to %s that was read before", p.LogID, t)
		}
		p = *t.Pinned
	case t.Pinned != nil:
		return Point{}, r.outOfRange(cmp.Or(problem, damaged("log %s no longer reaches %s, which was read before", p.LogID, t)))
	case t.Revision != 0 && t.Revision <= last:
		p.Revision = t.Revision
	case !t.Time.IsZero() && r.stopped:
		p.Time = t.Time
	case !t.Time.IsZero() && !t.Time.After(reach):
		p.Time, p.Uncertain = t.Time, t.Time.After(through)
	case problem != nil:
		return Point{}, r.outOfRange(problem)
	case t.Latest:
		p.Revision, p.Time, p.EndUnverified = last, reach, r.head == nil
	default:
		return Point{}, r.outOfRange(unreachable("%s is after the end of the change log", t))
	}
	return p, nil
}
