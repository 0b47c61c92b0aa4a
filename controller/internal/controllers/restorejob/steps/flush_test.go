package steps

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/targets"
)

func TestHowLongARestoreWaitsForTheNextFlush(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	const noWait, second = time.Duration(0), time.Second
	at := func(d time.Duration) changelog.Target { return changelog.Target{Time: now.Add(d)} }
	latest := changelog.Target{Latest: true}
	for name, c := range map[string]struct {
		target                  changelog.Target
		through, interval, want time.Duration
	}{
		"a time within the log":      {at(-20 * second), -10 * second, 10 * second, noWait},
		"a time just after the head": {at(-5 * second), -10 * second, 10 * second, 80 * second},
		"a client's clock is ahead":  {at(5 * second), -10 * second, 10 * second, 80 * second},
		"a time in the future":       {at(time.Hour), -10 * second, 10 * second, noWait},
		"a revision within the log":  {changelog.Target{Revision: 100}, -10 * second, 10 * second, noWait},
		"a revision after the head":  {changelog.Target{Revision: 101}, -10 * second, 10 * second, 80 * second},
		"a revision that never came": {changelog.Target{Revision: 101}, second, 10 * second, noWait},
		"latest":                     {latest, -10 * second, 10 * second, 80 * second},
		"latest, after the flush":    {latest, second, 10 * second, noWait},
		"latest of a stalled log":    {latest, -10 * time.Minute, 10 * second, -510 * second},
		"a long flush interval":      {latest, -10 * second, time.Hour, targets.MaxFlushWait},
	} {
		want := time.Time{}
		if c.want != noWait {
			want = now.Add(c.want)
		}
		head := changelog.Head{Revision: 100, Through: now.Add(c.through)}
		require.Equal(t, want, flushDeadline(c.target, head, c.interval, now, targets.MaxFlushWait), name)
	}
}
