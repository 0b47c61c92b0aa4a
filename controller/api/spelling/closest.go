package spelling

import (
	"strings"
	"unicode"
)

const (
	// maxEdits is the most edits by which a misspelling can differ from a name.
	maxEdits = 2
	// maxShortName is the length up to which a name may differ by only one edit.
	maxShortName = 7
)

// Closest returns the known name that word is a misspelling of, or "". Case and separators are ignored. A name of up to
// seven letters may differ by one edit, and a longer one by two.
func Closest(word string, known []string) string {
	folded := fold(word)
	closest := ""
	fewestEdits := maxEdits + 1
	for _, name := range known {
		candidate := fold(name)
		allowedEdits := 1
		if len(candidate) > maxShortName {
			allowedEdits = maxEdits
		}

		edits := distance(folded, candidate)
		if edits <= allowedEdits && edits < fewestEdits {
			closest = name
			fewestEdits = edits
		}
	}
	return closest
}

// fold keeps only the letters and digits of a name, in lower case.
func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

// distance counts the insertions, deletions, replacements and swaps of adjacent bytes that turn a into b. It is exact
// only up to maxEdits.
func distance(a, b string) int {
	if gap := max(len(a)-len(b), len(b)-len(a)); gap > maxEdits {
		return gap
	}

	// row[j] is the distance between a[:i] and b[:j]. previous and older are the rows for i-1 and i-2.
	older := make([]int, len(b)+1)
	previous := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}

	for i := 1; i <= len(a); i++ {
		older, previous, row = previous, row, older
		row[0] = i
		for j := 1; j <= len(b); j++ {
			if a[i-1] == b[j-1] {
				row[j] = previous[j-1]
				continue
			}
			row[j] = min(previous[j], row[j-1], previous[j-1]) + 1
			if endSwapped(a[:i], b[:j]) {
				row[j] = min(row[j], older[j-2]+1)
			}
		}
	}
	return row[len(b)]
}

// endSwapped reports whether a and b end with the same two bytes in opposite order.
func endSwapped(a, b string) bool {
	if len(a) < 2 || len(b) < 2 {
		return false
	}
	return a[len(a)-1] == b[len(b)-2] && a[len(a)-2] == b[len(b)-1]
}
