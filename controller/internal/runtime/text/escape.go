package text

import (
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Escape returns a key or a name, which may hold any bytes, in printable ASCII. All else is written as Go escapes.
func Escape(s string) string {
	return EscapeFunc(s, func(r rune) bool { return r < ' ' || r > '~' }, GoEscape)
}

// GoEscape returns the escape of a rune in Go, such as \x1b or \u202e.
func GoEscape(r rune) string { return strings.Trim(strconv.QuoteRuneToASCII(r), "'") }

// EscapeFunc replaces each selected rune with the result of escapeRune, and each byte that is not UTF-8 with \xNN.
func EscapeFunc(s string, selected func(rune) bool, escapeRune func(rune) string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, selected) {
		return s
	}

	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		isInvalidByte := r == utf8.RuneError && size == 1
		switch {
		case isInvalidByte:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case selected(r):
			b.WriteString(escapeRune(r))
		default:
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}
