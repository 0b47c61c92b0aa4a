package changelog

import (
	"cmp"
	"slices"
)

// smallSegmentBytes is the size below which a segment is merged with its neighbours.
const smallSegmentBytes = 1 << 20

// part is a segment that no other segment contains. A run is a sequence of parts that a merge turns into one segment.
type part struct {
	segmentName
	// redundant are the segments whose ranges this segment contains.
	redundant []segmentName
}

func (p part) isSmall() bool { return p.size < smallSegmentBytes }

func (p part) hasRedundant() bool { return len(p.redundant) > 0 }

// follows reports whether no revision is missing between the previous part and this part.
func (p part) follows(previous part) bool { return p.from <= previous.to+1 }

// groupIntoParts sorts segments, and returns the segments that no other segment contains. Of two segments with the same
// range it keeps the one with the lower name, so that two concurrent merges never delete both.
func groupIntoParts(segments []segmentName) []part {
	// In this order, a segment comes before all segments that it contains.
	slices.SortFunc(segments, func(a, b segmentName) int {
		return cmp.Or(
			cmp.Compare(a.from, b.from),
			cmp.Compare(b.to, a.to),
			cmp.Compare(a.full, b.full),
		)
	})

	// A store may list a name twice where two pages meet. The segment must not count as its own replacement.
	segments = slices.CompactFunc(segments, func(a, b segmentName) bool { return a.full == b.full })

	var parts []part
	for _, segment := range segments {
		last := len(parts) - 1
		containedInLast := last >= 0 && segment.to <= parts[last].to
		if containedInLast {
			parts[last].redundant = append(parts[last].redundant, segment)
		} else {
			parts = append(parts, part{segmentName: segment})
		}
	}
	return parts
}

// splitIntoRuns divides parts into runs, each of which becomes one segment.
func splitIntoRuns(parts []part) [][]part {
	var runs [][]part
	for len(parts) > 0 {
		length := firstRunLength(parts)
		runs = append(runs, parts[:length])
		parts = parts[length:]
	}
	return runs
}

// firstRunLength returns how many parts form the first run: small parts that follow each other, up to FullBytes.
func firstRunLength(parts []part) int {
	first := parts[0]
	if !first.isSmall() {
		return 1
	}

	length := 1
	var addedBytes int64
	for length < len(parts) {
		next := parts[length]
		mergeable := next.isSmall() && next.follows(parts[length-1])
		fits := first.size+addedBytes+next.size <= FullBytes
		if !mergeable || !fits {
			break
		}
		addedBytes += next.size
		length++
	}

	// The first part stays alone until at least its own size would be added. Otherwise a quiet log would be rewritten,
	// and copied to its mirrors, whenever a little is added.
	if first.size > addedBytes {
		return 1
	}
	return length
}

// replacedSegments returns the segments that are deleted when a run is merged: the parts, and the segments that they
// contain. A run with a single part is not rewritten, so that part stays.
func replacedSegments(run []part) []segmentName {
	var replaced []segmentName
	for _, member := range run {
		replaced = append(replaced, member.redundant...)
		if len(run) > 1 {
			replaced = append(replaced, member.segmentName)
		}
	}
	return replaced
}

func hasReplacedSegments(run []part) bool { return len(replacedSegments(run)) > 0 }

// firstUnsettledRevision returns the revision at which the next step must begin to list. If the last parts are small,
// the listing begins at them, because they may still be merged with later segments. moreFollow means that the log has
// segments after the given parts.
func firstUnsettledRevision(parts []part, moreFollow bool) int64 {
	last := parts[len(parts)-1]
	if !last.isSmall() {
		if moreFollow {
			// The large part is listed again, because it may contain the segments that follow.
			return last.from
		}
		return last.to + 1
	}

	first := len(parts) - 1
	for first > 0 {
		previous := parts[first-1]
		if !previous.isSmall() || !parts[first].follows(previous) {
			break
		}
		first--
	}
	return parts[first].from
}
