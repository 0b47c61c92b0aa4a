// Package terminal is the plugin's only way to print. It escapes control characters in everything, because names and
// messages come from clusters and snapshots that tenants write to. Color and progress appear only on a terminal.
package terminal

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"
	"k8s.io/cli-runtime/pkg/printers"
)

// Terminal wraps the standard streams. Its output methods are safe for concurrent use.
type Terminal struct {
	// Out and Err are stdout and stderr, for code that needs a writer. They escape all control characters except line
	// breaks and tabs.
	Out, Err io.Writer
	// Interactive reports whether stdin is a terminal.
	Interactive bool
	// OnScreen reports whether both stdout and stderr are terminals that can show a progress line.
	OnScreen bool
	// Reword is applied to all text for people, but not to JSON and YAML. Set it before anything is printed.
	Reword func(string) string

	in  *bufio.Reader
	out stream
	err stream

	// mu guards the writes to both streams, and progressShown.
	mu sync.Mutex
	// progressShown means that a progress line is on the screen.
	progressShown bool
}

// stream is stdout or stderr.
type stream struct {
	io.Writer
	color bool
	// width is the number of columns. It is zero unless the stream is a terminal that can rewrite a line.
	width int
}

// New returns a Terminal for the streams.
func New(in io.Reader, out, errOut io.Writer) *Terminal {
	t := &Terminal{
		Interactive: printers.IsTerminal(in),
		Reword:      func(s string) string { return s },
		in:          bufio.NewReader(in),
		out:         newStream(out),
		err:         newStream(errOut),
	}
	t.OnScreen = t.out.width > 0 && t.err.width > 0
	t.Out = &safeWriter{terminal: t, stream: &t.out}
	t.Err = &safeWriter{terminal: t, stream: &t.err}
	return t
}

func newStream(w io.Writer) stream {
	file, isFile := w.(*os.File)
	isTerminal := isFile && term.IsTerminal(int(file.Fd()))
	if !isTerminal || os.Getenv("TERM") == "dumb" {
		return stream{Writer: w}
	}
	color := printers.AllowsColorOutput(w)
	width, _, _ := term.GetSize(int(file.Fd()))
	return stream{Writer: w, color: color, width: width}
}

// Printf prints a result to stdout. Arguments may be Colored or Lines.
func (t *Terminal) Printf(format string, args ...any) {
	_ = t.write(&t.out, t.Reword(sprintf(t.out.color, format, args...)))
}

// Notef prints to stderr what is not part of the result. Arguments may be Colored or Lines.
func (t *Terminal) Notef(format string, args ...any) {
	_ = t.write(&t.err, t.Reword(sprintf(t.err.color, format, args...)))
}

// Progressf shows one line on stderr until the next output replaces it. It prints nothing unless stderr is a terminal.
func (t *Terminal) Progressf(format string, args ...any) {
	if t.err.width == 0 {
		return
	}
	const noColor = false
	line := []rune(sanitize(t.Reword(sprintf(noColor, format, args...)), isUnsafe))
	// A line that wraps could not be erased.
	line = cutMiddle(line, t.err.width-1)

	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.writeLocked(&t.err, string(line))
	t.progressShown = true
}

// cutMiddle shortens a line to a width. It keeps the end, where a message says how far the work has come.
func cutMiddle(line []rune, width int) []rune {
	if len(line) <= width {
		return line
	}
	if width == 0 {
		return nil
	}
	head := width / 2
	tail := width - head - 1
	return slices.Concat(line[:head], []rune("…"), line[len(line)-tail:])
}

// ClearProgress erases the progress line.
func (t *Terminal) ClearProgress() { _ = t.write(&t.err, "") }

func (t *Terminal) write(to *stream, s string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.writeLocked(to, s)
}

// writeLocked erases the progress line, and writes text that is already safe. The caller must hold t.mu.
func (t *Terminal) writeLocked(to *stream, s string) error {
	if t.progressShown {
		t.progressShown = false
		// Overwriting with spaces also works on a terminal without ANSI escape sequences.
		fmt.Fprint(t.err, "\r"+strings.Repeat(" ", t.err.width-1)+"\r")
	}
	_, err := io.WriteString(to, s)
	return err
}

// ErrNotConfirmed means that the user typed something else, or that stdin ended.
var ErrNotConfirmed = errors.New("not confirmed")

// Confirm prints the prompt to stderr and reads one line. It returns ErrNotConfirmed unless that line is want.
func (t *Terminal) Confirm(ctx context.Context, prompt, want string) error {
	t.Notef("%s", prompt)

	// A read from stdin cannot be canceled, so it gets a goroutine of its own.
	answer := make(chan string, 1)
	go func() {
		line, _ := t.in.ReadString('\n')
		answer <- line
	}()

	select {
	case <-ctx.Done():
		t.Notef("\n")
		return ctx.Err()
	case line := <-answer:
		lineBreakWasEchoed := t.Interactive && strings.HasSuffix(line, "\n")
		if !lineBreakWasEchoed {
			t.Notef("\n")
		}
		if strings.TrimSpace(line) != want {
			return ErrNotConfirmed
		}
		return nil
	}
}
