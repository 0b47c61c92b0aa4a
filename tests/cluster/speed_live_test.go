package cluster

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const openWatches = 3

// liveBench is an etcd of one member with a control plane, and a Backup of it.
type liveBench struct {
	controlPlane
	backup string
}

func newLiveBench(t *testing.T, c *cluster) liveBench {
	c.needKamaji(t)
	quickKeys := chartValues{"privateKey": chartValues{"algorithm": "ECDSA", "size": 256}}
	plane := c.install(t, chartValues{"replicas": 1, "certificates": quickKeys}).startControlPlane()
	b := liveBench{controlPlane: plane, backup: plane.backUpThenChange(plane)}
	b.awaitVerified(b.backup)
	return b
}

func (b liveBench) restoreLive(backup string, options map[string]any) job {
	all := map[string]any{"controlPlane": b.name}
	maps.Copy(all, options)
	return b.restore(backup, all)
}

// addRound adds the downtime to the line, and returns the round until the end of its job.
func (b liveBench) addRound(line *speedLine) timing {
	b.put("changed", "after")
	b.put("added", "after")
	probe := b.startProbe(1)
	defer probe.stop()
	eventually(b.t, "the background work to end", b.checkIdle)

	var started time.Time
	var took time.Duration
	round := b.timed(line.title, func() {
		started = time.Now()
		b.mustSucceed(b.restoreLive(b.backup, nil))
		took = time.Since(started)
		probe.awaitWrite()
	})
	from, to := probe.downtime()
	line.rounds = append(line.rounds, round.between(from.Sub(started), to.Sub(started)))
	b.t.Logf("no write was acknowledged from %s to %s", formatSeconds(from.Sub(started)), formatSeconds(to.Sub(started)))

	probe.awaitSeen("changed", "before")
	b.checkData(b.controlPlane, true)
	return round.between(0, took)
}

// downtime lasts from the start of the first gap between acknowledgements to the end of the last. There are two gaps if
// the replacement of a deleted API server has served in between.
func (c *clientProbe) downtime() (from, to time.Time) {
	writes := c.writes()
	for i := 1; i < len(writes); i++ {
		if writes[i].at.Sub(writes[i-1].at) < probeWriteTimeout {
			continue
		}
		if from.IsZero() {
			from = writes[i-1].at
		}
		to = writes[i].at
	}
	require.NotZero(c.plane.t, from, "the API server never stopped")
	return from, to
}

// between returns a part of a round.
func (t timing) between(from, to time.Duration) timing {
	part := timing{total: to - from, memory: t.memory}
	for _, p := range t.phases {
		p.start = min(max(p.start, from), to) - from
		part.phases = append(part.phases, p)
	}
	return part
}
