package text

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyOneIsSingular(t *testing.T) {
	require.Equal(t, "0 members", Count(0, "member"))
	require.Equal(t, "1 member", Count(int32(1), "member"))
	require.Equal(t, "21 members", Count(int64(21), "member"))
	require.Equal(t, "is", Form(1, "is", "are"))
}
