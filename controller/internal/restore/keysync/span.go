package keysync

import (
	"bytes"
	"slices"
)

// span is a range of keys. It includes from, and excludes to.
type span struct {
	from []byte
	to   []byte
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
