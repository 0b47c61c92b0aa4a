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
	// builderFrameBytes is the size of a segment's first frames. It is small, because a process holds a Builder for
	// each of its logs.
	builderFrameBytes = 16 << 10
	// maxClockStep limits how far the clock may step back while the log keeps its times in order. After a step up to
	// this size, the log's times stand still until the clock has caught up. After a larger step, the earlier times
	// count as wrong, and the new times are recorded as they are.
	maxClockStep = time.Hour
)

// recordBuffers holds the buffers in which revisions are encoded, so that Add leaves no copy of each revision for the
// garbage collector.
var recordBuffers = sync.Pool{New: func() any { return new([builderFrameBytes]byte) }}

// Builder collects the revisions that follow a head into one segment. The head says how far the log has been written.
// A Builder is not safe for concurrent use.
type Builder struct {
	// start is the head before the segment, and next is the head after what has been added so far.
	start Head
	next  Head
	// latestTime is the latest time that the log has recorded.
	latestTime time.Time
	body       bodyWriter
}

// NewBuilder returns a Builder for the revisions after a head.
func NewBuilder(h Head) *Builder {
	return &Builder{
		start:      h,
		next:       h,
		latestTime: h.Through,
		body:       bodyWriter{frameBytes: builderFrameBytes},
	}
}

// Add appends a revision whose events have passed Filter. A revision without events only extends the covered range.
// Add keeps no reference to the events. It returns ErrTooLarge for a revision above MaxRevisionBytes.
func (b *Builder) Add(r Revision) error {
	if r.Number <= b.next.Revision {
		return fmt.Errorf("revision %d does not follow revision %d of the change log", r.Number, b.next.Revision)
	}
	if len(r.Events) == 0 {
		b.next.Revision = r.Number
		return nil
	}
	if r.Received.IsZero() || slices.ContainsFunc(r.Events, isInvalidEvent) {
		return fmt.Errorf("revision %d has no time of receipt, or an invalid event", r.Number)
	}
	size := maxRecordSize(r)
	if size > MaxRevisionBytes {
		return fmt.Errorf("%w: revision %d has %d bytes, and the limit is %d",
			ErrTooLarge, r.Number, size, MaxRevisionBytes)
	}

	r.Received = r.Received.UTC()
	if b.clockSteppedBack(r.Received) {
		// The clock may have been right before the step or after it, so the record holds both times. A target between
		// them resolves to the previous revision, and is reported as uncertain.
		if r.NotBefore.IsZero() || r.Received.Before(r.NotBefore) {
			r.NotBefore = r.Received
		}
		r.Received = b.latestTime.Add(time.Nanosecond)
	}

	buffer, _ := recordBuffers.Get().(*[builderFrameBytes]byte)
	defer recordBuffers.Put(buffer)
	record := appendRecord(slices.Grow(buffer[:0], size), r)
	b.body.add(record)

	b.next.Revision = r.Number
	b.next.Chain = b.next.Chain.next(record)
	b.latestTime = r.Received
	return nil
}

func isInvalidEvent(e Event) bool {
	hasNegativeNumber := e.CreateRevision < 0 || e.Version < 0
	return len(e.Key) == 0 || hasNegativeNumber
}

// Progress records that etcd has reached a revision, and that the log is complete up to a time. If that time is zero,
// it records only the revision.
func (b *Builder) Progress(revision int64, through time.Time) {
	b.next.Revision = max(b.next.Revision, revision)

	through = through.UTC()
	if through.IsZero() {
		return
	}
	if b.clockSteppedBack(through) {
		b.next.Through = laterOf(b.next.Through, through)
		return
	}
	b.next.Through = through
	b.latestTime = through
}

// clockSteppedBack reports whether a reading of the clock is before the latest recorded time, by up to maxClockStep.
func (b *Builder) clockSteppedBack(reading time.Time) bool {
	return reading.Before(b.latestTime) && b.latestTime.Sub(reading) <= maxClockStep
}

// Size returns the number of bytes that the Builder holds.
func (b *Builder) Size() int { return b.body.compressed + len(b.body.pending) }

// Empty reports whether nothing has been recorded.
func (b *Builder) Empty() bool { return b.Size() == 0 }

// Seal returns the segment, and the head to save once the segment is stored. If nothing was recorded, the segment has
// no name, and the next segment will cover its range. Seal does not change the Builder.
func (b *Builder) Seal(s *Signer) (Segment, Head, error) {
	next := b.next
	if b.Empty() {
		return Segment{}, next, nil
	}

	next.Stored = next.Revision
	header := segmentHeader{
		Identity: next.Identity,
		From:     b.start.Stored + 1,
		To:       next.Stored,
		Before:   b.start.Chain,
		After:    next.Chain,
		Through:  next.Through,
	}
	segment, err := header.seal(s, &b.body)
	if err != nil {
		return Segment{}, Head{}, err
	}
	return segment, next, nil
}
