package text

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// shellWord matches the arguments that need no quotes.
var shellWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// ShellQuote quotes an argument of a printed command for POSIX shells, if it needs quotes. A terminal cannot show
// control characters as they are, so an argument with such characters gets the form $'…', which has escapes.
func ShellQuote(s string) string {
	if shellWord.MatchString(s) {
		return s
	}
	isUnprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	if utf8.ValidString(s) && !strings.ContainsFunc(s, isUnprintable) {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}

	var escaped strings.Builder
	for _, b := range []byte(s) {
		if b < ' ' || b > '~' || b == '\'' || b == '\\' {
			// Unlike a hexadecimal escape, an octal one has a fixed length in all shells.
			fmt.Fprintf(&escaped, `\%03o`, b)
		} else {
			escaped.WriteByte(b)
		}
	}
	return "$'" + escaped.String() + "'"
}
