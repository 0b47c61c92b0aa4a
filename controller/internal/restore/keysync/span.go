package keysync

import (
	"bytes"
	"slices"
	"sort"
)

// span is a range of keys. It includes from, and excludes to.
type span struct {
	from []byte
	to   []byte
}

func (s span) contains(key []byte) bool {
	return bytes.Compare(s.from, key) <= 0 && bytes.Compare(key, s.to) < 0
}

// without returns the parts of a span that are outside the holes. The holes must be in order, and must not overlap.
func (s span) without(holes []span) []span {
	first := sort.Search(len(holes), func(i int) bool { return bytes.Compare(holes[i].to, s.from) > 0 })

	var parts []span
	from := s.from
	for _, hole := range holes[first:] {
		if bytes.Compare(hole.from, s.to) >= 0 {
			break
		}
		if bytes.Compare(from, hole.from) < 0 {
			parts = append(parts, span{from: from, to: hole.from})
		}
		from = hole.to
	}
	if bytes.Compare(from, s.to) < 0 {
		parts = append(parts, span{from: from, to: s.to})
	}
	return parts
}

func sortSpans(spans []span) {
	slices.SortFunc(spans, func(a, b span) int { return bytes.Compare(a.from, b.from) })
}

// prefixSpan returns the span of all keys with a prefix, which must end with a slash.
func prefixSpan(prefix []byte) span {
	return span{from: prefix, to: rangeEnd(prefix)}
}

// singleKeySpan returns the span that contains only one key.
func singleKeySpan(key []byte) span {
	return span{from: key, to: slices.Concat(key, []byte{0})}
}

// rangeEnd returns the first key after all keys with a prefix, which must end with a slash.
func rangeEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	end[len(end)-1]++
	return end
}
