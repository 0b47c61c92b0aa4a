package keyspace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOptionsAreComparableAndTakeOnlyAFunction(t *testing.T) {
	require.True(t, map[Options]bool{{Prefix: "/a/"}: true}[Options{Prefix: "/a/"}])

	_, err := Read(t.Context(), nil, Options{Keep: "a"})
	require.ErrorContains(t, err, "Keep is a string, and must be a func")
}
