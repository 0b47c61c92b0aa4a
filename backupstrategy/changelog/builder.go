package changelog

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// FullBytes is the Size at which a Builder should be sealed without waiting for the flush interval.
	FullBytes = 4 << 20
	// builderFrameBytes is the size of a segment's first frames. It is small, because a process holds a Builder for each of its logs.
	builderFrameBytes = 16 << 10
	// maxClockStep is the largest step back of the clock that the log's times wait out. After a larger one, the earlier times were wrong.
	maxClockStep = time.Hour
)

// recordSpace spares the garbage collector a copy of each revision.
var recordSpace = sync.Pool{New: func() any { return new([builderFrameBytes]byte) }}

// Builder collects the revisions that follow a head into one segment. It is not safe for concurrent use.
type Builder struct {
	start Head
	next  Head
	// clock is the latest time that the log has recorded.
	clock time.Time
	body  bodyWriter
}

// NewBuilder returns a Builder for the revisions after a head.
func NewBuilder(h Head) *Builder {
	return &Builder{start: h, next: h, clock: h.Through, body: bodyWriter{frameBytes: builderFrameBytes}}
}

// Add appends a revision whose events have passed Filter. One without events only extends the covered range. Add keeps no reference to
// the events. It returns ErrTooLarge for a revision above MaxRevisionBytes.
func (b *Builder) Add(r Revision) error {
	invalid := func(e Event) bool { return len(e.Key) == 0 || e.CreateRevision < 0 || e.Version < 0 }
	switch size := encodedBound(r); {
	case r.Number <= b.next.Revision:
		return fmt.Errorf("revision %d does not follow revision %d of the change log", r.Number, b.next.Revision)
	case len(r.Events) == 0:
		b.next.Revision = r.Number
		return nil
	case r.Received.IsZero() || slices.ContainsFunc(r.Events, invalid):
		return fmt.Errorf("revision %d has no time of receipt, or an invalid event", r.Number)
	case size > MaxRevisionBytes:
		return fmt.Errorf("%w: revision %d has %d bytes, and the limit is %d", ErrTooLarge, r.Number, size, MaxRevisionBytes)
	}
	if r.Received = r.Received.UTC(); b.steppedBack(r.Received) {
		// Both times are possible. A target between them resolves to the earlier revision, and is reported as uncertain.
		if r.NotBefore.IsZero() || r.Received.Before(r.NotBefore) {
			r.NotBefore = r.Received
		}
		r.Received = b.clock.Add(time.Nanosecond)
	}
	space, _ := recordSpace.Get().(*[builderFrameBytes]byte)
	defer recordSpace.Put(space)
	record := appendRecord(slices.Grow(space[:0], encodedBound(r)), r)
	b.body.add(record)
	b.next.Revision, b.next.Chain, b.clock = r.Number, b.next.Chain.next(record), r.Received
	return nil
}

// Progress records that etcd has reached a revision, and that everything that happened by a time has been added. A zero time is ignored.
func (b *Builder) Progress(revision int64, through time.Time) {
	b.next.Revision = max(b.next.Revision, revision)
	switch through = through.UTC(); {
	case through.IsZero():
	case b.steppedBack(through):
		b.next.Through = later(b.next.Through, through)
	default:
		b.next.Through, b.clock = through, through
	}
}

func (b *Builder) steppedBack(t time.Time) bool {
	return t.Before(b.clock) && b.clock.Sub(t) <= maxClockStep
}

// Size returns the number of bytes that the Builder holds.
func (b *Builder) Size() int { return b.body.compressed + len(b.body.pending) }

// Empty reports whether nothing has been recorded.
func (b *Builder) Empty() bool { return b.Size() == 0 }

// Seal returns the segment, and the head to save once it is stored. If nothing was recorded, the segment has no name, and the next one
// will cover its range. Seal does not change the Builder.
func (b *Builder) Seal(s *Signer) (Segment, Head, error) {
	next := b.next
	if b.Empty() {
		return Segment{}, next, nil
	}
	next.Stored = next.Revision
	h := header{
		Identity: next.Identity, From: b.start.Stored + 1, To: next.Stored, Before: b.start.Chain, After: next.Chain, Through: next.Through,
	}
	segment, err := h.seal(s, &b.body)
	if err != nil {
		return Segment{}, Head{}, err
	}
	return segment, next, nil
}
