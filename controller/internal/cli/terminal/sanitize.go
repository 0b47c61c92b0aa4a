package terminal

import (
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// isUnsafe reports whether a rune can move the cursor, start an escape sequence, or hide or reorder text.
func isUnsafe(r rune) bool {
	if r < utf8.RuneSelf {
		const del = 0x7f
		return r < ' ' || r == del
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}

// isUnsafeInLines is like isUnsafe, but allows line breaks and tabs.
func isUnsafeInLines(r rune) bool {
	if r == '\n' || r == '\t' {
		return false
	}
	return isUnsafe(r)
}

// sanitize writes the selected runes and invalid UTF-8 as Go escapes, such as \x1b and \u202e.
func sanitize(s string, selected func(rune) bool) string {
	return text.EscapeFunc(s, selected, text.GoEscape)
}

// OneLine escapes the control characters of a text, including its line breaks.
func OneLine(s string) string { return sanitize(s, isUnsafe) }

// Lines is text whose line breaks and tabs are printed as such. In any other argument they are escaped, so that a
// value cannot forge a line.
type Lines string

// Colored is text that has a color on a terminal.
type Colored struct {
	// code is the parameter of the ANSI escape sequence that sets the color.
	code string
	text string
}

// Red marks a failure.
func Red(s string) Colored { return Colored{code: "31", text: s} }

// Green marks a success.
func Green(s string) Colored { return Colored{code: "32", text: s} }

// Yellow marks a warning or a wait.
func Yellow(s string) Colored { return Colored{code: "33", text: s} }

// Bold marks a heading.
func Bold(s string) Colored { return Colored{code: "1", text: s} }

// String returns the text without color.
func (c Colored) String() string { return c.text }

// safeArgument wraps an argument of Printf, so that it is sanitized after it has been formatted.
type safeArgument struct {
	value any
	// color means that the stream can show colors.
	color bool
}

// Format implements fmt.Formatter. It adds a color only after sanitizing, which would escape the color's sequences.
func (a safeArgument) Format(f fmt.State, verb rune) {
	selected := isUnsafe
	if _, isLines := a.value.(Lines); isLines {
		selected = isUnsafeInLines
	}
	text := sanitize(fmt.Sprintf(fmt.FormatString(f, verb), a.value), selected)

	colored, _ := a.value.(Colored)
	if a.color && colored.code != "" {
		text = "\x1b[" + colored.code + "m" + text + "\x1b[0m"
	}
	fmt.Fprint(f, text)
}

// sprintf is fmt.Sprintf with a sanitized format and sanitized arguments.
func sprintf(color bool, format string, args ...any) string {
	safe := make([]any, len(args))
	for i, value := range args {
		safe[i] = safeArgument{value: value, color: color}
	}
	return fmt.Sprintf(sanitize(format, isUnsafeInLines), safe...)
}

// safeWriter sanitizes a stream of lines.
type safeWriter struct {
	terminal *Terminal
	stream   *stream
	// partial has the first bytes of a rune that the next write completes.
	partial []byte
}

// Write implements io.Writer. It holds back an incomplete rune at the end, which would be escaped as invalid UTF-8.
func (w *safeWriter) Write(p []byte) (int, error) {
	w.terminal.mu.Lock()
	defer w.terminal.mu.Unlock()

	complete, partial := cutPartialRune(string(w.partial) + string(p))
	w.partial = []byte(partial)
	if err := w.terminal.writeLocked(w.stream, sanitize(complete, isUnsafeInLines)); err != nil {
		return 0, err
	}
	return len(p), nil
}

// cutPartialRune splits off the last rune of a text if some of its bytes are missing.
func cutPartialRune(s string) (complete, partial string) {
	for i := len(s) - 1; i >= max(0, len(s)-utf8.UTFMax); i-- {
		if !utf8.RuneStart(s[i]) {
			continue
		}
		if utf8.FullRuneInString(s[i:]) {
			return s, ""
		}
		return s[:i], s[i:]
	}
	return s, ""
}
