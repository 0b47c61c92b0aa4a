package ports

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReservationsHoldUntilRelease(t *testing.T) {
	port, err := Free()
	require.NoError(t, err)
	other, err := Free()
	require.NoError(t, err)
	require.NotEqual(t, port, other)
	t.Setenv("TMPDIR", t.TempDir())
	require.Nil(t, reserve(port), "an unused port stays reserved for a process with another TMPDIR")
	l, err := net.Listen("tcp", Join(port))
	require.NoError(t, err, "the holder may listen")
	Release(port, other)
	require.Nil(t, reserve(port), "a port that is listened on is never free")
	require.NoError(t, l.Close())
	again := reserve(port)
	require.NotNil(t, again)
	require.NoError(t, again.Close())
}
