package text

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEscapeLeavesOnlyPrintableASCII(t *testing.T) {
	require.Equal(t, `/a b/{"c"}`, Escape(`/a b/{"c"}`))
	require.Equal(t, `\x1b[2J\n\xff\u202e\u00e4`, Escape("\x1b[2J\n\xff\u202eä"))
}
