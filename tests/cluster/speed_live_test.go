package cluster

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	openWatches = 3
	// watchAllowance is how much open watches may add to the downtime.
	watchAllowance = 6 * time.Second
)

// liveBench is an etcd of one member with a control plane, and a Backup of it.
type liveBench struct {
	controlPlane
	backup string
}

func (r *speedRun) measureLiveRestores(t *testing.T, c *cluster) {
	b := newLiveBench(t, c)
	measure := func(title string, options map[string]any) {
		without := speedLine{title: title + " without watches"}
		with := speedLine{title: fmt.Sprintf("%s with %d watches", title, openWatches)}
		for range r.rounds {
			b.addRound(&without, 0, options)
			b.addRound(&with, openWatches, options)
		}
		with.goal = without.median() + watchAllowance
		r.report(t, without)
		r.report(t, with)
	}

	if r.selects("live") {
		measure("Downtime of a live restore", nil)
	}
	if r.selects("partial") {
		measure("Downtime of a partial restore", map[string]any{"onlyNamespaces": []string{"default"}})
	}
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
func (b liveBench) addRound(line *speedLine, watches int, options map[string]any) timing {
	b.put("changed", "after")
	b.put("added", "after")
	probe := b.startProbe(watches)
	defer probe.stop()
	eventually(b.t, "the background work to end", b.checkIdle)

	var started time.Time
	var took time.Duration
	round := b.timed(line.title, func() {
		started = time.Now()
		b.mustSucceed(b.restoreLive(b.backup, options))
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
