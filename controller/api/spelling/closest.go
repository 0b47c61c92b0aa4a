package spelling

import (
	"strings"
	"unicode"
)

// Closest returns the known name that word is a misspelling of, or "". Case and separators are ignored. A name of up to seven letters
// may differ by one edit, and a longer one by two.
func Closest(word string, known []string) string {
	folded, closest, least := fold(word), "", 3
	for _, name := range known {
		candidate := fold(name)
		if d := distance(folded, candidate); d < least && (d < 2 || len(candidate) > 7) {
			closest, least = name, d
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

// distance counts the insertions, deletions, replacements and swaps of adjacent bytes that turn a into b. It is exact only up to 2.
func distance(a, b string) int {
	if gap := max(len(a)-len(b), len(b)-len(a)); gap > 2 {
		return gap
	}
	older, previous, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		older, previous, row = previous, row, older
		row[0] = i
		for j := 1; j <= len(b); j++ {
			row[j] = min(previous[j], row[j-1], previous[j-1]) + 1
			if a[i-1] == b[j-1] {
				row[j] = previous[j-1]
			} else if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], older[j-2]+1)
			}
		}
	}
	return row[len(b)]
}
