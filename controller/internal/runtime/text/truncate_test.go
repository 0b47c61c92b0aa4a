package text

import (
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestTruncationDoesNotSplitRunes(t *testing.T) {
	for limit := 4; limit < 12; limit++ {
		got := Truncate("äöüßäöüß", limit)
		require.LessOrEqual(t, len(got), limit)
		require.True(t, utf8.ValidString(got), "limit %d: %q", limit, got)
	}
}
