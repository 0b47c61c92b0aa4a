package keyspace

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOptionsAreComparableAndTakeAFilter(t *testing.T) {
	require.True(t, map[Options]bool{{Prefix: "/a/"}: true}[Options{Prefix: "/a/"}])

	type filter func([]byte) bool
	short := func(key []byte) bool { return len(key) < 2 }
	for _, o := range []Options{{Keep: short}, {Keep: filter(short)}} {
		keep, err := o.keep()
		require.NoError(t, err)
		require.Equal(t, []bool{true, false}, []bool{keep([]byte("a")), keep([]byte("ab"))})
	}
	for _, o := range []Options{{}, {Keep: filter(nil)}} {
		keep, err := o.keep()
		require.NoError(t, err)
		require.Nil(t, keep)
	}
	_, err := Options{Keep: "a"}.keep()
	require.ErrorContains(t, err, "Keep is a string, and must be a func")
}
