package changelog

import (
	"context"
	"slices"
	"time"
)

// Hole is a range of a log that no segment with a trusted signature covers.
type Hole struct {
	// After is the last revision before the hole, and To is the last revision in the hole.
	After int64 `json:"after"`
	To    int64 `json:"to"`
	// Since is the time up to which the segment before the hole is complete. It is zero if there is no such segment,
	// or if the segment cannot be read.
	Since time.Time `json:"since,omitzero"`
}

// Holes returns the holes between a revision and the head, in order. The head is the recorded end of the log. The
// function downloads only the segment before each hole.
func Holes(ctx context.Context, a Archive, keys Keys, head Head, after int64) ([]Hole, error) {
	var previous []Hole
	for listing := 1; ; listing++ {
		holes, segmentsBefore, err := listHoles(ctx, a, keys, head, after)
		if err != nil {
			return nil, err
		}
		if len(holes) == 0 {
			return nil, nil
		}

		// A listing that runs during a merge can miss both the merged segment and its parts. The holes therefore count
		// only when two listings in a row show them, or when no attempt is left.
		confirmed := slices.Equal(holes, previous)
		if confirmed || listing >= maxListings {
			setHoleTimes(ctx, a, head.Identity, holes, segmentsBefore)
			return holes, nil
		}
		previous = holes
	}
}

// listHoles lists the log once, and returns the holes between a revision and the head. It also returns the name of the
// segment before each hole. That name is zero if there is no such segment.
func listHoles(
	ctx context.Context, archive Archive, keys Keys, head Head, after int64,
) (holes []Hole, segmentsBefore []signedName, _ error) {
	position := after
	var lastSegment signedName
	for segment, err := range listSegmentNames(ctx, archive, head.LogID) {
		if err != nil {
			return nil, nil, err
		}
		if position >= head.Stored || segment.from > head.Stored {
			break
		}
		if segment.to <= position || !keys.hasSigned(segment.signedName) {
			continue
		}

		if segment.from > position+1 {
			holes = append(holes, Hole{After: position, To: segment.from - 1})
			segmentsBefore = append(segmentsBefore, lastSegment)
		}
		position = segment.to
		lastSegment = segment.signedName
	}

	if position < head.Stored {
		holes = append(holes, Hole{After: position, To: head.Stored})
		segmentsBefore = append(segmentsBefore, lastSegment)
	}
	return holes, segmentsBefore, nil
}

// setHoleTimes sets Since in each hole from the header of the segment before the hole, if that segment can be read.
func setHoleTimes(ctx context.Context, archive Archive, id Identity, holes []Hole, segmentsBefore []signedName) {
	loader := cursor{archive: archive, id: id}
	for i, name := range segmentsBefore {
		hasSegmentBefore := name.full != ""
		if !hasSegmentBefore {
			continue
		}
		header, _, err := loader.load(ctx, name)
		if err != nil {
			continue
		}
		holes[i].Since = header.Through
	}
}
