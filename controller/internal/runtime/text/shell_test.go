package text

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShellQuote(t *testing.T) {
	require.Equal(t, "a/b-1", ShellQuote("a/b-1"))
	require.Equal(t, "''", ShellQuote(""))
	require.Equal(t, `'a'\''; b'`, ShellQuote("a'; b"))
}

func TestAShellReadsQuotedControlCharactersBack(t *testing.T) {
	for _, arg := range []string{"a\nb", "\x1b[2Jf00", "it's \\n\t", "\u202e", "\xff1"} {
		quoted := ShellQuote(arg)
		require.Regexp(t, `^[ -~]+$`, quoted, "the terminal would escape it again")
		printed, err := exec.CommandContext(t.Context(), "bash", "-c", "printf %s "+quoted).Output()
		require.NoError(t, err)
		require.Equal(t, arg, string(printed))
	}
}
