package terminal

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// unsafe reports whether a rune can move the cursor, start an escape sequence, or hide or reorder text.
func unsafe(r rune) bool {
	if r < utf8.RuneSelf {
		return r < ' ' || r == 0x7f
	}
	return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp)
}

func unsafeInLines(r rune) bool { return r != '\n' && r != '\t' && unsafe(r) }

// sanitize writes the selected runes and invalid UTF-8 as Go escapes, such as \x1b and \u202e.
func sanitize(s string, selected func(rune) bool) string {
	return escape(s, selected, func(r rune) string { return strings.Trim(strconv.QuoteRuneToASCII(r), "'") })
}

func escape(s string, selected func(rune) bool, as func(rune) string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, selected) {
		return s
	}
	var b strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case selected(r):
			b.WriteString(as(r))
		default:
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

// Lines is text whose line breaks and tabs are printed as such. In any other argument they are escaped, so a value cannot forge a line.
type Lines string

// Colored is text that has a color on a terminal.
type Colored struct{ code, text string }

// Red marks a failure.
func Red(s string) Colored { return Colored{"31", s} }

// Green marks a success.
func Green(s string) Colored { return Colored{"32", s} }

// Yellow marks a warning or a wait.
func Yellow(s string) Colored { return Colored{"33", s} }

// Bold marks a heading.
func Bold(s string) Colored { return Colored{"1", s} }

// String returns the text without color.
func (c Colored) String() string { return c.text }

// argument formats a value, and then sanitizes the result.
type argument struct {
	value any
	color bool
}

func (a argument) Format(f fmt.State, verb rune) {
	selected := unsafe
	if _, ok := a.value.(Lines); ok {
		selected = unsafeInLines
	}
	s := sanitize(fmt.Sprintf(fmt.FormatString(f, verb), a.value), selected)
	if c, ok := a.value.(Colored); ok && a.color && c.code != "" {
		s = "\x1b[" + c.code + "m" + s + "\x1b[0m"
	}
	fmt.Fprint(f, s)
}

func sprintf(color bool, format string, args ...any) string {
	safe := make([]any, len(args))
	for i, value := range args {
		safe[i] = argument{value, color}
	}
	return fmt.Sprintf(sanitize(format, unsafeInLines), safe...)
}

// safeWriter sanitizes a stream of lines.
type safeWriter struct {
	terminal *Terminal
	stream   *stream
	partial  []byte // the start of a rune that the next write completes
}

func (w *safeWriter) Write(p []byte) (int, error) {
	w.terminal.mu.Lock()
	defer w.terminal.mu.Unlock()
	s := string(w.partial) + string(p)
	end := len(s)
	for i := len(s) - 1; i >= max(0, len(s)-utf8.UTFMax); i-- {
		if utf8.RuneStart(s[i]) {
			if !utf8.FullRuneInString(s[i:]) {
				end = i
			}
			break
		}
	}
	w.partial = []byte(s[end:])
	if err := w.terminal.writeLocked(w.stream, sanitize(s[:end], unsafeInLines)); err != nil {
		return 0, err
	}
	return len(p), nil
}
