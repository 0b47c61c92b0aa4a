package changelog

import (
	"context"
	"slices"
	"time"
)

// Hole is a range of a log that no segment with a trusted signature covers.
type Hole struct {
	// After is the last revision before the hole, and To the last one in it.
	After int64 `json:"after"`
	To    int64 `json:"to"`
	// Since is the time up to which the segment before the hole is complete. It is zero if there is none, or it cannot be read.
	Since time.Time `json:"since,omitzero"`
}

// Holes returns the holes between a revision and the head, in order. It downloads only the segment before each hole.
func Holes(ctx context.Context, a Archive, keys Keys, head Head, after int64) ([]Hole, error) {
	var previous []Hole
	for listing := 1; ; listing++ {
		holes, before, err := listHoles(ctx, a, keys, head, after)
		if err != nil || len(holes) == 0 {
			return nil, err
		}
		// A listing that runs during a merge can miss both the merged segment and its parts.
		if !slices.Equal(holes, previous) && listing < maxListings {
			previous = holes
			continue
		}
		c := cursor{archive: a, id: head.Identity}
		for i, n := range before {
			if n.full == "" {
				continue
			}
			if h, _, err := c.load(ctx, n); err == nil {
				holes[i].Since = h.Through
			}
		}
		return holes, nil
	}
}

// listHoles also returns the segment before each hole.
func listHoles(ctx context.Context, a Archive, keys Keys, head Head, at int64) (holes []Hole, before []signedName, _ error) {
	var last signedName
	for s, err := range segmentNames(ctx, a, head.LogID) {
		if err != nil {
			return nil, nil, err
		}
		if at >= head.Stored || s.from > head.Stored {
			break
		}
		if s.to <= at || !keys.signed(s.signedName) {
			continue
		}
		if s.from > at+1 {
			holes, before = append(holes, Hole{After: at, To: s.from - 1}), append(before, last)
		}
		at, last = s.to, s.signedName
	}
	if at < head.Stored {
		holes, before = append(holes, Hole{After: at, To: head.Stored}), append(before, last)
	}
	return holes, before, nil
}
