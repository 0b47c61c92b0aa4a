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
	// maxListings limits how often Read and Holes list a log in which segments are being merged.
	maxListings = 8
	// Read begins its first listing baseLookBack revisions before the base. It looks back because the first segment
	// that it needs can begin before the base.
	baseLookBack = 1 << 16
)

// Read calls onRevision for the recorded revisions between a base snapshot and a target, in order, and returns the
// point that it reached. A revision's events are valid only during the call. After an error, the caller must discard
// what it has received. onRevision may be nil.
//
// The base must come from FindBase. The namespace is the namespace in which the log was written, and must not come from
// a field that a tenant can write. The head is the end of the log as its writer has recorded it, or nil if it is lost.
//
// If the target is out of range, or the log is damaged before the target, the error is a *RangeError. Damage after the
// target does not matter.
func Read(
	ctx context.Context, a Archive, keys Keys, namespace string, base Base, head *Head, t Target,
	onRevision func(Revision) error,
) (Point, error) {
	return newReader(a, keys, base, head, t, onRevision).read(ctx, namespace)
}

// End returns the revision and the time that Read would reach with the target Latest. It downloads only the last
// segment, so it does not notice damage in earlier segments.
func End(ctx context.Context, a Archive, keys Keys, namespace string, base Base, head *Head) (Point, error) {
	// The base is moved to just before the last stored revision, so that the reader needs only the last segment.
	if head != nil {
		base.Revision = max(base.Revision, head.Stored-1)
	} else {
		fromBase := skipSegmentsBefore(a, base.LogID, base.Revision)
		for segment, err := range Segments(ctx, fromBase, keys, base.LogID) {
			if err != nil {
				return Point{}, err
			}
			base.Revision = max(base.Revision, segment.To-1)
		}
	}

	endReader := newReader(a, keys, base, head, Target{Latest: true}, nil)
	point, err := endReader.read(ctx, namespace)
	return Point{
		LogID:         point.LogID,
		Revision:      point.Revision,
		Time:          laterOf(point.Time, endReader.lastReceived),
		EndUnverified: point.EndUnverified,
	}, err
}

// reader holds the state of one call of Read.
type reader struct {
	cursor
	keys   Keys
	base   Base
	target Target
	// onRevision is the caller's function that receives the revisions. It may be nil.
	onRevision func(Revision) error
	// stopRevision is the revision to read up to. It is math.MaxInt64 if the target names no revision.
	stopRevision int64
	// point is the state after the last delivered revision.
	point Point

	obstacles obstacles
}

// obstacles describes why the last listing did not lead further than the cursor's position. A segment is genuine if a
// trusted key has signed its name.
type obstacles struct {
	// segmentErr is the error from reading a genuine segment that covers the next revision.
	segmentErr error
	// unknownKeyErr is set if a name claims to cover the next revision, but its key is not trusted.
	unknownKeyErr error
	// resumesAt is the first revision of the next genuine segment after a hole, or zero.
	resumesAt int64
	// segmentVanished means that a segment was deleted after it was listed.
	segmentVanished bool
}

func newReader(
	archive Archive, keys Keys, base Base, head *Head, target Target, onRevision func(Revision) error,
) *reader {
	stopRevision := cmp.Or(target.Revision, math.MaxInt64)
	if target.Pinned != nil {
		// A pinned target is the result of an earlier Read. Recorded is the last revision that the earlier Read
		// delivered.
		stopRevision = target.Pinned.Recorded
	}

	r := &reader{
		archive: archive, id: base.Identity, head: head, position: base.Revision,
		keys:         keys,
		base:         base,
		target:       target,
		onRevision:   onRevision,
		stopRevision: stopRevision,
		point:        Point{LogID: base.LogID, Revision: base.Revision, Recorded: base.Revision, Time: base.TakenBy},
	}
	r.visit = r.deliver
	return r
}

func (r *reader) read(ctx context.Context, namespace string) (Point, error) {
	if err := r.checkArguments(namespace); err != nil {
		return Point{}, err
	}
	if err := r.readToTarget(ctx); err != nil {
		return Point{}, err
	}
	return r.resolveTarget()
}

// checkArguments checks that the namespace, the base, the head and the target fit together.
func (r *reader) checkArguments(namespace string) error {
	target := r.target
	base := r.base

	if target.fieldsSet() != 1 {
		return errors.New("a recovery target needs exactly one of a time, a revision, latest, and a pinned point")
	}
	if base.Namespace != namespace {
		return damaged("log %s was not written in namespace %q", base.LogID, namespace)
	}
	if r.head != nil && r.head.Identity != base.Identity {
		return damaged("the base record of log %s and the head of log %s differ in their identity",
			base.LogID, r.head.LogID)
	}
	if target.Pinned != nil && target.Pinned.LogID != base.LogID {
		return damaged("%s was read from log %s, but the snapshot is now a base of log %s",
			target, target.Pinned.LogID, base.LogID)
	}

	revisionBeforeBase := r.stopRevision < base.Revision
	timeBeforeBase := !target.Time.IsZero() && target.Time.Before(base.TakenBy)
	if revisionBeforeBase || timeBeforeBase {
		return &RangeError{
			Err:      unreachable("%s is before the Backup", target),
			Earliest: base.TakenBy,
			First:    base.Revision,
		}
	}
	return nil
}

// deliver is the cursor's visitFunc. It passes a revision to the caller, or stops the cursor if the revision is after
// the target.
func (r *reader) deliver(revision Revision, _ []byte, chainAfter Chain) (bool, error) {
	if revision.Number > r.stopRevision {
		return false, nil
	}
	targetTime := r.target.Time
	if !targetTime.IsZero() && revision.Received.After(targetTime) {
		// The result is uncertain if this revision was received late, and may have happened by the target's time.
		receivedLate := !revision.NotBefore.IsZero()
		r.point.Uncertain = receivedLate && !revision.NotBefore.After(targetTime)
		return false, nil
	}

	r.point.Revision = revision.Number
	r.point.Recorded = revision.Number
	r.point.Chain = chainAfter
	r.point.Time = laterOf(r.point.Time, revision.Received)
	if r.onRevision == nil {
		return true, nil
	}
	revision.Events = r.excerpt.selected(revision.Events)
	return true, r.onRevision(revision)
}

// reachedTarget reports whether the cursor has passed the target's revision, or has met a revision after the target.
func (r *reader) reachedTarget() bool { return r.stopped || r.position >= r.stopRevision }

func (r *reader) reachedHead() bool { return r.head != nil && r.position >= r.head.Stored }

// reachedConfirmedEnd reports whether the cursor has reached the head, and nothing shows that the log continues.
func (r *reader) reachedConfirmedEnd() bool { return r.reachedHead() && r.continuationError() == nil }

// readToTarget reads as far as the target or the log allows.
//
// A listing that runs during a merge can miss both the merged segment and its parts. So if the log seems to end and the
// head does not confirm that, readToTarget lists again. It accepts the end once a listing leads no further.
func (r *reader) readToTarget(ctx context.Context) error {
	arrived, err := r.readWithShortListings(ctx)
	if err != nil {
		return err
	}
	if arrived {
		return nil
	}

	for listing := 0; listing < maxListings && !r.reachedTarget(); listing++ {
		positionBefore := r.position
		if err := r.listAndRead(ctx, r.archive); err != nil {
			return err
		}
		if r.reachedConfirmedEnd() {
			break
		}

		isRepeat := listing > 0
		ledNoFurther := r.position == positionBefore && !r.obstacles.segmentVanished
		if isRepeat && ledNoFurther {
			break
		}

		// The merge of a backlog can overtake a reader any number of times. So the count of listings starts again
		// whenever the reader has moved forward before it was blocked.
		movedForward := r.position > positionBefore
		if movedForward && r.continuationError() != nil {
			listing = 0
		}
	}
	return nil
}

// readWithShortListings reads the log with listings that begin shortly before the base. In an old log, that is much
// cheaper than a full listing. The function reports whether it has arrived at the target. A short listing can miss a
// segment that begins even earlier, so it never proves that revisions are missing.
func (r *reader) readWithShortListings(ctx context.Context) (arrived bool, err error) {
	// Only the head says where the log starts and ends, which the steps below need to know.
	if !canSkipNames(r.archive) || r.head == nil {
		return false, nil
	}
	headCoversTarget := r.target.Latest || r.stopRevision <= r.head.Revision
	// A listing that looks back to the start of the log saves nothing.
	lookBackLimit := min(r.base.Revision-r.head.Start, maxLookBack)

	for lookBack := int64(baseLookBack); lookBack < lookBackLimit; lookBack *= lookBackFactor {
		// Looking further back helps only to find the first segment after the base.
		foundFirstSegment := r.position != r.base.Revision
		if foundFirstSegment || r.reachedTarget() {
			break
		}

		shortened := skipSegmentsBefore(r.archive, r.id.LogID, r.base.Revision-lookBack)
		if err := r.listAndRead(ctx, shortened); err != nil {
			return false, err
		}
		if headCoversTarget && r.reachedConfirmedEnd() {
			return true, nil
		}
	}
	return r.reachedTarget(), nil
}

// listAndRead lists the log once in the given archive, and reads each segment that continues from the cursor's
// position. It holds only one name in memory at a time.
func (r *reader) listAndRead(ctx context.Context, archive Archive) error {
	r.obstacles = obstacles{}

	for segment, err := range listSegmentNames(ctx, archive, r.id.LogID) {
		if err != nil {
			return err
		}
		if segment.to <= r.position {
			continue
		}

		coversNextRevision := segment.from <= r.position+1
		if !r.keys.hasKeyOf(segment.signedName) {
			if coversNextRevision {
				r.obstacles.unknownKeyErr = untrusted(segment.signedName)
			}
			continue
		}
		if !r.keys.hasSigned(segment.signedName) {
			continue
		}
		if !coversNextRevision {
			r.obstacles.resumesAt = segment.from
			return nil
		}

		if err := r.trySegment(ctx, segment.signedName); err != nil {
			return err
		}
		if r.reachedTarget() {
			return nil
		}
	}
	return nil
}

// trySegment reads a segment. If the segment is gone or damaged, it notes that as an obstacle and returns no error,
// because another segment may cover the same range.
func (r *reader) trySegment(ctx context.Context, name signedName) error {
	header, body, err := r.load(ctx, name)
	if errors.Is(err, store.ErrNotFound) {
		r.obstacles.segmentVanished = true
		return nil
	}
	if err != nil {
		if fault.ClassOf(err) != fault.Terminal {
			return err
		}
		r.obstacles.segmentErr = err
		return nil
	}

	positionBefore := r.position
	err = r.consume(ctx, name, header, body)
	if errors.Is(err, ErrDamaged) {
		if r.position > positionBefore {
			// The caller has received some revisions of the damaged segment, so no other segment can replace it.
			return r.rangeError(err)
		}
		r.obstacles.segmentErr = err
		return nil
	}

	// This segment was readable, so the obstacles that the listing has met before it no longer matter.
	r.obstacles = obstacles{}
	return err
}

// continuationError returns an error if there is evidence that the log continues after the cursor's position. The error
// says why the reader could not go on. It is nil if the log may really end there.
func (r *reader) continuationError() error {
	if r.obstacles.segmentErr != nil {
		return r.obstacles.segmentErr
	}
	if r.obstacles.resumesAt > 0 {
		return r.missingRevisionsError(r.obstacles.resumesAt - 1)
	}
	if r.head != nil && !r.reachedHead() {
		return r.missingRevisionsError(r.head.Stored)
	}
	if r.obstacles.segmentVanished {
		return damaged("the segment after revision %d of log %s is listed, but does not exist", r.position, r.id.LogID)
	}
	return nil
}

// missingRevisionsError explains why no genuine segment covers the revisions from the cursor's position to lastMissing.
func (r *reader) missingRevisionsError(lastMissing int64) error {
	if r.obstacles.unknownKeyErr != nil {
		return r.obstacles.unknownKeyErr
	}
	return damaged("revisions %d to %d of log %s are missing", r.position+1, lastMissing, r.id.LogID)
}

// knownEnd returns the last revision whose state is known, and the time up to which the log is complete. Only the head
// knows about the idle time after the last segment.
func (r *reader) knownEnd() (lastRevision int64, completeThrough time.Time) {
	if r.reachedHead() {
		return max(r.position, r.head.Revision), laterOf(r.through, r.head.Through)
	}
	return r.position, r.through
}

// rangeError wraps the reason why the reader missed the target. It adds the range of targets that can be reached.
func (r *reader) rangeError(cause error) error {
	lastRevision, completeThrough := r.knownEnd()
	return &RangeError{
		Err:      cause,
		Earliest: r.base.TakenBy,
		First:    r.base.Revision,
		Latest:   laterOf(completeThrough, r.point.Time),
		Last:     lastRevision,
	}
}

// resolveTarget returns the point that the target stands for, after the reader has read as far as it could.
func (r *reader) resolveTarget() (Point, error) {
	target := r.target
	if target.Pinned != nil {
		return r.resolvePinned()
	}

	point := r.point
	lastRevision, completeThrough := r.knownEnd()
	lastTime := laterOf(completeThrough, point.Time)

	if target.Revision != 0 && target.Revision <= lastRevision {
		point.Revision = target.Revision
		return point, nil
	}
	if !target.Time.IsZero() {
		if r.stopped {
			// The reader has met a revision after the target, and deliver has decided whether the point is uncertain.
			point.Time = target.Time
			return point, nil
		}
		if !target.Time.After(lastTime) {
			point.Time = target.Time
			point.Uncertain = target.Time.After(completeThrough)
			return point, nil
		}
	}

	// The target is the end of the log, or lies beyond what the reader could read.
	if err := r.continuationError(); err != nil {
		return Point{}, r.rangeError(err)
	}
	if !target.Latest {
		return Point{}, r.rangeError(unreachable("%s is after the end of the change log", target))
	}
	point.Revision = lastRevision
	point.Time = lastTime
	point.EndUnverified = r.head == nil
	return point, nil
}

// resolvePinned returns the pinned point, if the log still has the history that the earlier Read found.
func (r *reader) resolvePinned() (Point, error) {
	if !r.reachedTarget() {
		cause := r.continuationError()
		if cause == nil {
			cause = damaged("log %s no longer reaches %s, which was read before", r.point.LogID, r.target)
		}
		return Point{}, r.rangeError(cause)
	}

	pinned := *r.target.Pinned
	sameHistory := r.point.Recorded == pinned.Recorded && r.point.Chain == pinned.Chain
	if !sameHistory {
		return Point{}, damaged("log %s no longer has the history up to %s that was read before",
			r.point.LogID, r.target)
	}
	return pinned, nil
}
