package retention

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The literals are what release f25a9c6 writes. Do not update them.
func TestMessagesOfAnEarlierReleaseAreParsed(t *testing.T) {
	const prefix = "maxCount=3,maxAge=2d from 2026-11-20T03:00:00Z: "
	for _, rest := range []string{
		"2 go: a, b",
		"2 would go: a, b",
		"no Backup is to go now",
		"nothing is removed while there is no such etcd: its Backups may be all that is left",
	} {
		policy, from := parsePolicy(prefix + rest)
		require.Equal(t, "maxCount=3,maxAge=2d", policy, rest)
		require.Equal(t, now, from, rest)
	}
	require.Equal(t, prefix, formatPolicy("maxCount=3,maxAge=2d", now.In(time.FixedZone("CET", 3600))))
}

func TestBackupsReportedByAnEarlierReleaseAreMarkedWithoutAnotherReport(t *testing.T) {
	s := inEffect(func(s *Observed) { s.Reported = "maxCount=1 from 2026-11-20T02:00:00Z: 2 go: a, b" })
	require.Equal(t, "Mark", Table.Decide(s).Rule)
}
