package terminal

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

func capture(stdin string) (*Terminal, *strings.Builder) {
	var out strings.Builder
	return New(strings.NewReader(stdin), &out, &out), &out
}

func TestEveryWayToPrintEscapesControlCharacters(t *testing.T) {
	const value, escaped = "a\x1b[2J\r\u009b\u202e\u2028\xffé", `a\x1b[2J\r\u009b\u202e\u2028\xffé`
	for name, write := range map[string]func(*Terminal){
		"Printf":  func(t *Terminal) { t.Printf("%s", value) },
		"Notef":   func(t *Terminal) { t.Notef("%v", errors.New(value)) },
		"Lines":   func(t *Terminal) { t.Printf("%s", Lines(value)) },
		"Colored": func(t *Terminal) { t.Printf("%s", Red(value)) },
		"Table":   func(t *Terminal) { t.Table(value).Print() },
		"Out": func(t *Terminal) {
			for _, b := range []byte(value) { // splits runes
				_, _ = t.Out.Write([]byte{b})
			}
		},
	} {
		terminal, out := capture("")
		write(terminal)
		require.Equal(t, escaped, strings.TrimSuffix(out.String(), "\n"), name)
	}
}

func TestOnlyLinesMayBreakALine(t *testing.T) {
	terminal, out := capture("")
	terminal.Printf("%s %s %3d\n", "a\nb", Lines("c\nd"), 7)
	require.Equal(t, "a\\nb c\nd   7\n", out.String())
}

func TestColorsDoNotShiftColumns(t *testing.T) {
	terminal, out := capture("")
	terminal.out.color = true
	table := terminal.Table("NAME", "N")
	table.Row(Green("é"), 1)
	table.Print()
	require.Equal(t, "NAME   N\n\x1b[32mé\x1b[0m      1\n", out.String())
}

func TestColorNeedsATerminalWithoutNoColor(t *testing.T) {
	pty, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Skip("needs a pseudo-terminal")
	}
	defer func() { require.NoError(t, pty.Close()) }()
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "1")
	require.False(t, newStream(pty).color)
	require.NoError(t, os.Unsetenv("NO_COLOR"))
	require.True(t, newStream(pty).color)
	require.False(t, newStream(io.Discard).color)
}

func TestProgressIsErasedAndNeedsATerminal(t *testing.T) {
	terminal, out := capture("")
	terminal.Progressf("waiting")
	require.Empty(t, out.String())
	terminal.err.width = 5
	terminal.Progressf("waiting")
	terminal.Printf("done\n")
	require.Equal(t, "wa…g\r    \rdone\n", out.String())
}

func TestALongProgressLineKeepsItsEnd(t *testing.T) {
	terminal, out := capture("")
	terminal.err.width = 80

	terminal.Progressf("Verifying the change log: %s: read 120 MiB of 300 MiB", strings.Repeat("x", 60))

	require.Regexp(t, `^Verifying the change log: .*read 120 MiB of 300 MiB$`, out.String())
	require.Len(t, []rune(out.String()), 79)
}

func TestConfirm(t *testing.T) {
	for stdin, want := range map[string]error{"etcd\n": nil, " etcd\r\n": nil, "etcd": nil, "yes\n": ErrNotConfirmed, "": ErrNotConfirmed} {
		terminal, _ := capture(stdin)
		require.Equal(t, want, terminal.Confirm(t.Context(), "Name: ", "etcd"), stdin)
	}
	silent, w := io.Pipe()
	defer func() { require.NoError(t, w.Close()) }()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, New(silent, io.Discard, io.Discard).Confirm(ctx, "Name: ", "etcd"), context.Canceled)
}

func TestJSONAndYAMLAreSafeAndLoseNothing(t *testing.T) {
	pieces := []string{
		"a", " ", "\n", "\t", "\r", "\x1b", "\x7f", "\u0085", "\u202e", "\u2028", "\ufeff", "\U000e0041", "é", "😀",
		`\`, `"`, "'", "#", ":", "-", "<<",
		"no", "null", "~", "1", "1e3", "0x1f", "1_000", "2026-01-31", "1:30", "---", "|", "=",
		strings.Repeat("long ", 30), strings.Repeat("9", 40),
	}
	r := rand.New(rand.NewPCG(1, 2))
	word := func() (s string) {
		for range r.IntN(5) {
			s += pieces[r.IntN(len(pieces))]
		}
		return s
	}
	for range 3000 {
		value := map[string]any{"k": map[string]any{word(): []any{word(), 1.5, true, nil, map[string]any{}}}, "s": word()}
		for format, encode := range map[string]func(any) (string, error){"json": encodeJSON, "yaml": EncodeYAML} {
			text, err := encode(value)
			require.NoError(t, err)
			require.True(t, utf8.ValidString(text) && !strings.ContainsFunc(text, isUnsafeInLines), "%q", text)
			var decoded map[string]any
			if format == "json" {
				err = json.Unmarshal([]byte(text), &decoded)
			} else {
				err = yaml.Unmarshal([]byte(text), &decoded)
			}
			require.NoError(t, err, text)
			require.Equal(t, value, decoded, text)
		}
	}
}

func TestYAMLLooksLikeThatOfKubectl(t *testing.T) {
	text, err := EncodeYAML(map[string]any{"b": []any{map[string]any{"n": int64(1) << 60}}, "a": "one\ntwo\n"})
	require.NoError(t, err)
	require.Equal(t, "a: |\n  one\n  two\nb:\n- \"n\": 1152921504606846976\n", text)
}

func TestFormats(t *testing.T) {
	now := time.Unix(1e9, 0)
	require.Equal(t, []string{"-", "0s", "5h"}, []string{Age(now, time.Time{}), Age(now, now.Add(time.Hour)), Age(now, now.Add(-5*time.Hour))})
}

func TestOneHugeCellDoesNotPadTheOtherRows(t *testing.T) {
	terminal, out := capture("")
	huge := strings.Repeat("x", 100_000)
	table := terminal.Table("NAME", "N")
	table.Row(huge, 1)
	table.Row("a", 2)
	table.Print()
	require.True(t, out.String() == "NAME   N\n"+huge+"   1\na      2\n", "%d bytes", out.Len())
}
