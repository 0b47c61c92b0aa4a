package bench

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// BenchmarkWatchedEtcds runs the writer, with the chart's memory limit, on many etcds at three events a second each. BENCH_RECORDED of
// the three are objects, and the others Leases. It then stops the writer, and measures the next one while all etcds have a backlog.
func BenchmarkWatchedEtcds(b *testing.B) {
	seconds, recorded := envInt(b, "BENCH_WATCH_SECONDS", 120), envInt(b, "BENCH_RECORDED", 3)
	g := newLoggedPlatform(b, envInt(b, "BENCH_ETCDS", 1_000), time.Minute)
	write := func(i int) {
		key := fmt.Sprint("/a/pods/default/web-", i%50)
		if i%3 >= recorded {
			key = fmt.Sprint("/a/leases/kube-node-lease/node-", i%50)
		}
		_, err := g.etcd.Put(b.Context(), key, object())
		require.NoError(b, err)
	}
	w := g.startWriter(b)
	report(b, peak(b, w), "started-MiB", "none")

	const patches = `rest_client_requests_total\{.*method="PATCH"\}`
	began, cpu, moves := time.Now(), cpuSeconds(b, w), sum(b, w.Metrics, patches)
	for i := range 3 * seconds {
		time.Sleep(time.Until(began.Add(time.Duration(i+1) * time.Second / 3)))
		write(i)
	}
	elapsed := time.Since(began)
	report(b, 100*(cpuSeconds(b, w)-cpu)/elapsed.Seconds(), "percent-of-a-core", "under 50 for 1,000")
	report(b, float64(sum(b, w.Metrics, patches)-moves)/elapsed.Minutes()/float64(g.applications), "flushes/etcd/min", "none")
	report(b, peak(b, w), "peak-MiB", "under 256 for 1,000")
	report(b, float64(sum(b, w.Metrics, `go_(?:gc_heap_live|memstats_stack_inuse)_bytes`)>>20), "heap-and-stacks-MiB", "none")
	g.stopWriter(b, w)

	for i := range 3 * seconds {
		write(i)
	}
	began = time.Now()
	w = g.startWriter(b)
	report(b, time.Since(began).Seconds(), "catch-up-s", "none")
	report(b, peak(b, w), "catch-up-MiB", "under 256 for 1,000")
}

// cpuSeconds returns the user and system time of a process.
func cpuSeconds(b *testing.B, w *harness.Controller) (seconds float64) {
	b.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", w.PID()))
	require.NoError(b, err)
	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, field := range strings.Fields(afterName)[11:13] {
		ticks, err := strconv.ParseFloat(field, 64)
		require.NoError(b, err)
		seconds += ticks / 100
	}
	return seconds
}

// BenchmarkWatchedWrites compares the latency of 250 puts a second to one etcd, with fsync, while the writer runs and while it does not.
// The rounds alternate as ABBA, and each is as long as the flush interval.
func BenchmarkWatchedWrites(b *testing.B) {
	const perSecond, interval = 250, 10 * time.Second
	g := newLoggedPlatform(b, 1, interval, "--unsafe-no-fsync=false")
	round := func() (latencies []time.Duration) {
		began := time.Now()
		for i := range perSecond * int(interval.Seconds()) {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / perSecond)))
			value, sent := object(), time.Now()
			_, err := g.etcd.Put(b.Context(), fmt.Sprint("/a/pods/default/web-", i%50), value)
			require.NoError(b, err)
			latencies = append(latencies, time.Since(sent))
		}
		return latencies
	}
	var watched []time.Duration
	var unwatched [2][]time.Duration
	for i := range 4 * envInt(b, "BENCH_WATCH_CYCLES", 6) {
		if i%4 == 0 || i%4 == 3 {
			unwatched[i%2] = append(unwatched[i%2], round()...)
			continue
		}
		w := g.startWriter(b)
		watched = append(watched, round()...)
		g.stopWriter(b, w)
	}
	p99 := func(all ...[]time.Duration) float64 {
		sorted := slices.Sorted(slices.Values(slices.Concat(all...)))
		return float64(sorted[len(sorted)*99/100].Microseconds())
	}
	report(b, p99(unwatched[:]...), "unwatched-p99-µs", "none")
	report(b, p99(watched), "watched-p99-µs", "none")
	report(b, 100*(p99(watched)/p99(unwatched[:]...)-1), "added-percent", "at most 5")
	report(b, 100*(p99(unwatched[0])/p99(unwatched[1])-1), "noise-percent", "none; one half of the unwatched rounds against the other")
}
