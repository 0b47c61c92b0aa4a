package text

import "unicode/utf8"

const ellipsis = "…"

// Truncate returns s if it has at most limit bytes. Otherwise it cuts s between two runes and appends an ellipsis,
// within the limit.
func Truncate(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	cut := max(0, limit-len(ellipsis))
	for cut > 0 && !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + ellipsis
}

// TruncateMiddle is like Truncate, but keeps the beginning and the end of s.
func TruncateMiddle(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	endStart := len(s) - limit/2
	for endStart < len(s) && !utf8.RuneStart(s[endStart]) {
		endStart++
	}
	end := s[endStart:]
	return Truncate(s, limit-len(end)) + end
}
