package changelog

import (
	"context"
	"fmt"
	"iter"
	"math"
)

// A listing can begin in the middle of a log. But names are sorted by their first revision, and a merged segment may
// begin long before the wanted revision. So callers list from further and further back until they find that segment.
const (
	// lookBackFactor is how much further each listing looks back than the previous one. It keeps the attempts few.
	lookBackFactor = 16
	// maxLookBack is the largest distance that can be multiplied by lookBackFactor without an overflow.
	maxLookBack = math.MaxInt64 / lookBackFactor
	// SegmentsBetween begins its second listing rangeLookBack revisions before the wanted range.
	rangeLookBack = 1 << 12
)

// listSegmentNames yields the well-formed names of a log's segments, ordered by first and then by last revision.
// It does not verify the signatures, and stops after an error.
func listSegmentNames(ctx context.Context, archive Archive, logID string) iter.Seq2[segmentName, error] {
	return func(yield func(segmentName, error) bool) {
		if err := checkLogID(logID); err != nil {
			yield(segmentName{}, err)
			return
		}

		for name, err := range listNames(ctx, archive, logID+"/", segmentExtension) {
			if err != nil {
				yield(segmentName{}, err)
				return
			}
			segment, ok := parseSegmentName(name)
			if !ok {
				continue
			}
			if !yield(segment, nil) {
				return
			}
		}
	}
}

// skipSegmentsBefore returns an Archive whose listings may leave out a log's segments that begin before a revision.
func skipSegmentsBefore(archive Archive, logID string, revision int64) Archive {
	if revision <= 0 {
		return archive
	}
	return listingAfter(archive, fmt.Sprintf("%s/%019d", logID, revision))
}

// Segments yields the segments of a log, ordered by first and then by last revision. It skips a segment unless a
// trusted key has signed its name. The segments may overlap. It stops after an error.
func Segments(ctx context.Context, a Archive, keys Keys, logID string) iter.Seq2[SegmentInfo, error] {
	return func(yield func(SegmentInfo, error) bool) {
		for segment, err := range listSegmentNames(ctx, a, logID) {
			if err != nil {
				yield(SegmentInfo{}, err)
				return
			}
			if !keys.hasSigned(segment.signedName) {
				continue
			}
			if !yield(segment.info(), nil) {
				return
			}
		}
	}
}

// SegmentsBetween is like Segments, but returns only the segments that cover any of the revisions from after+1 to to.
// It also reports whether the segments cover that whole range. If so, its cost does not depend on the log's age.
//
// It begins to list at the range. A merged segment may begin earlier, so it lists from further back while a revision
// is missing.
func SegmentsBetween(
	ctx context.Context, a Archive, keys Keys, logID string, after, to int64,
) ([]SegmentInfo, bool, error) {
	if after >= to {
		return nil, true, nil
	}

	var lookBack int64
	for {
		listFrom := after + 1 - lookBack
		if !canSkipNames(a) || lookBack > maxLookBack {
			listFrom = 0 // This lists the whole log.
		}

		found, complete, err := listBetween(ctx, skipSegmentsBefore(a, logID, listFrom), keys, logID, after, to)
		if err != nil {
			return nil, false, err
		}
		listedWholeLog := listFrom <= 1
		if complete || listedWholeLog {
			return found, complete, nil
		}
		lookBack = max(lookBack*lookBackFactor, rangeLookBack)
	}
}

// listBetween makes one listing for SegmentsBetween. It verifies only the names in the range.
func listBetween(
	ctx context.Context, archive Archive, keys Keys, logID string, after, to int64,
) (found []SegmentInfo, complete bool, _ error) {
	coveredTo := after
	for segment, err := range listSegmentNames(ctx, archive, logID) {
		if err != nil {
			return nil, false, err
		}
		if segment.from > to {
			break
		}
		if segment.to <= after || !keys.hasSigned(segment.signedName) {
			continue
		}

		leavesNoHole := segment.from <= coveredTo+1
		if leavesNoHole {
			coveredTo = max(coveredTo, segment.to)
		}
		found = append(found, segment.info())
	}
	return found, coveredTo >= to, nil
}
