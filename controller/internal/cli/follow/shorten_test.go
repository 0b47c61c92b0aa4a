package follow

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTimeInACommandIsNotShortened(t *testing.T) {
	const warning = `run "kubectl cozy-etcd restore good -n a --to=2026-12-24T14:02:00.5Z --method=Replace"`
	require.Equal(t, warning, ShortenTimes(warning))
}
