package cluster

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// shortestWritePause is the time between two acknowledged writes that counts as downtime.
	shortestWritePause = time.Second
	// notRecovered is the time of a tenant that had not recovered when its round ended.
	notRecovered = time.Duration(math.MaxInt64)
)

// replaceLine has the results of one way to replace an etcd.
type replaceLine struct {
	// All three start at the creation of the RestoreJob.
	total, untilReady, untilDeletion speedLine
	// safetyAge ends at the deletion of the EtcdCluster, and the other two start there.
	safetyAge, firstReady, allReady speedLine
	// apiOutages has, for each round, the number of the API server's pauses in which a write failed.
	apiOutages []int
	// etcdDown and apiDown are the times in which no write was accepted.
	etcdDown, apiDown, longestAPIPause speedLine
	// recovered lasts from the old etcd's last write until the API server has accepted a write, and all its watchers
	// have seen the restored state.
	recovered speedLine
}

func newReplaceLine(title string) *replaceLine {
	return &replaceLine{
		total:           speedLine{title: title + ": until the job has ended, and all members are ready"},
		untilReady:      speedLine{title: title + ": until all members are ready"},
		untilDeletion:   speedLine{title: title + ": until the deletion"},
		safetyAge:       speedLine{title: title + ": the safety snapshot's age at the deletion"},
		firstReady:      speedLine{title: title + ": from the deletion until the first member is ready"},
		allReady:        speedLine{title: title + ": from the deletion until all members are ready"},
		etcdDown:        speedLine{title: title + ": etcd accepts no write"},
		apiDown:         speedLine{title: title + ": the API server accepts no write"},
		longestAPIPause: speedLine{title: title + ": the API server's longest pause"},
		recovered:       speedLine{title: title + ": from the outage until the tenant writes and sees the restored state"},
	}
}

func (l *replaceLine) parts() []speedLine {
	apiDown := l.apiDown
	apiDown.title += fmt.Sprintf(" (outages in each round: %v)", l.apiOutages)
	return []speedLine{
		l.total, l.untilReady, l.untilDeletion, l.safetyAge, l.firstReady, l.allReady,
		l.etcdDown, apiDown, l.longestAPIPause, l.recovered,
	}
}

// replaceClients is what the clients saw in one round.
type replaceClients struct {
	started, ended        time.Time
	etcdWrites, apiWrites []time.Time
	apiOutages            int
	// sawRestored is zero if a watcher never saw the restored state.
	sawRestored time.Time
}

// addDowntimes adds a round, and logs its timeline.
func (l *replaceLine) addDowntimes(t *testing.T, c replaceClients) {
	etcdPauses := findWritePauses(c.etcdWrites, c.ended)
	apiPauses := findWritePauses(c.apiWrites, c.ended)
	require.NotEmpty(t, etcdPauses, "the client of etcd did not notice the restore")
	require.NotEmpty(t, apiPauses, "the client of the API server did not notice the restore")
	outage := etcdPauses.longest()

	recovered := notRecovered
	watchers := "never saw the restored state"
	if !c.sawRestored.IsZero() {
		watchers = "saw the restored state at " + formatSeconds(c.sawRestored.Sub(c.started))
		if first := slices.IndexFunc(c.apiWrites, outage.to.Before); first >= 0 {
			recovered = max(c.apiWrites[first].Sub(outage.from), c.sawRestored.Sub(outage.from))
		}
	}

	l.etcdDown.add(etcdPauses.sum())
	l.apiDown.add(apiPauses.sum())
	l.longestAPIPause.add(apiPauses.longest().length())
	l.apiOutages = append(l.apiOutages, c.apiOutages)
	l.recovered.add(recovered)
	t.Logf("the clients ran for %s\netcd accepted no write %s\nthe API server accepted no write %s\nits watchers %s",
		formatSeconds(c.ended.Sub(c.started)), etcdPauses.describe(c.started), apiPauses.describe(c.started), watchers)
}

// writePause is a time without an acknowledged write.
type writePause struct{ from, to time.Time }

func (p writePause) length() time.Duration { return p.to.Sub(p.from) }

type writePauses []writePause

// findWritePauses includes a pause that lasts until the end.
func findWritePauses(writes []time.Time, end time.Time) (pauses writePauses) {
	for i, at := range writes {
		pause := writePause{from: at, to: end}
		if i+1 < len(writes) {
			pause.to = writes[i+1]
		}
		if pause.length() >= shortestWritePause {
			pauses = append(pauses, pause)
		}
	}
	return pauses
}

func (c *clientProbe) stopAndFindPauses() writePauses {
	ended := time.Now()
	c.stop()
	var writes []time.Time
	for _, write := range c.writes() {
		writes = append(writes, write.at)
	}
	return findWritePauses(writes, ended)
}

func (p writePauses) longest() writePause {
	return slices.MaxFunc(p, func(a, b writePause) int { return cmp.Compare(a.length(), b.length()) })
}

func (p writePauses) sum() (sum time.Duration) {
	for _, pause := range p {
		sum += pause.length()
	}
	return sum
}

func (p writePauses) describe(start time.Time) string {
	var spans []string
	for _, pause := range p {
		spans = append(spans, fmt.Sprintf("from %s to %s",
			formatSeconds(pause.from.Sub(start)), formatSeconds(pause.to.Sub(start))))
	}
	return strings.Join(spans, ", ")
}
