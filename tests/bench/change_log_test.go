package bench

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/cozy-etcd/cozy-etcd/tests/bench/memory"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// BenchmarkWatchedEtcds runs the writer, with the chart's memory limit, on many etcds at three events a second each. BENCH_RECORDED of
// the three are objects, and the others Leases. It then stops the writer, and measures the next one while all etcds have a backlog.
func BenchmarkWatchedEtcds(b *testing.B) {
	seconds := envInt(b, "BENCH_WATCH_SECONDS", 120)
	recorded := envInt(b, "BENCH_RECORDED", 3)
	g := newLoggedPlatform(b, envInt(b, "BENCH_ETCDS", 1_000), time.Minute, true)
	g.watch(b, g.startEtcd(b))
	write := func(i int) {
		key := fmt.Sprint("/a/pods/default/web-", i%50)
		value := object()
		if i%3 >= recorded {
			key = fmt.Sprint("/a/leases/kube-node-lease/node-", i%50)
			value = "k8s\x00" + value
		}
		_, err := g.etcd.Put(b.Context(), key, value)
		require.NoError(b, err)
	}
	w := g.startWriter(b)
	report(b, peak(b, w), "started-MiB", "none")

	const patches = `rest_client_requests_total\{.*method="PATCH"\}`
	began := time.Now()
	cpu := cpuSeconds(b, w)
	moves := sum(b, w.Metrics, patches)
	for i := range 3 * seconds {
		time.Sleep(time.Until(began.Add(time.Duration(i+1) * time.Second / 3)))
		write(i)
	}
	elapsed := time.Since(began)
	report(b, 100*(cpuSeconds(b, w)-cpu)/elapsed.Seconds(), "percent-of-a-core", "under 50 for 1,000")
	report(b, float64(sum(b, w.Metrics, patches)-moves)/elapsed.Minutes()/float64(g.applications), "flushes/etcd/min", "none")
	report(b, peak(b, w), "peak-MiB", "under 256 for 1,000")
	report(b, float64(sum(b, w.Metrics, `go_(?:gc_heap_live|memstats_stack_inuse)_bytes`)>>20), "heap-and-stacks-MiB", "none")
	stopping := memory.Anonymous(w.PID())
	stopWriter(b, w)
	report(b, float64(stopping()>>10), "stop-anonymous-MiB", "none; all logs are flushed at once")
	report(b, float64(g.revisionsBehind(b)), "revisions-behind", fmt.Sprint("at most ", revisionsInFlight))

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

// second holds the latencies of one second's puts, to the unwatched and to the watched etcd.
type second [2][]time.Duration

// BenchmarkWatchedWrites sends 250 puts a second, with fsync, to each of two etcds, of which the writer watches one. Both get their puts
// in the same period and in random order, so that the machine's noise affects them alike. They swap roles halfway.
// The goal is a p99 latency that is at most 5% higher.
func BenchmarkWatchedWrites(b *testing.B) {
	const perSecond, warmUp = 250, 2
	g := newLoggedPlatform(b, 1, 10*time.Second, false) // a proxy in this process would delay the client that measures
	etcds := []*etcdserver.Server{g.startEtcd(b, "--unsafe-no-fsync=false"), g.startEtcd(b, "--unsafe-no-fsync=false")}
	putFor := func() (s second) {
		began := time.Now()
		order := rand.Perm(2 * perSecond)
		for i, n := range order {
			time.Sleep(time.Until(began.Add(time.Duration(i+1) * time.Second / (2 * perSecond))))
			key := fmt.Sprint("/a/pods/default/web-", i%50)
			value := object()
			sent := time.Now()
			_, err := etcds[n%2].Put(b.Context(), key, value)
			s[n%2] = append(s[n%2], time.Since(sent))
			require.NoError(b, err)
		}
		return s
	}
	var all []second
	for range etcds {
		g.watch(b, etcds[1])
		w := g.startWriter(b)
		useIdleCPU(b, w)
		for range warmUp {
			putFor()
		}
		for end := time.Now().Add(time.Duration(envInt(b, "BENCH_WRITE_SECONDS", 280)) * time.Second / 2); time.Now().Before(end); {
			all = append(all, putFor())
		}
		stopWriter(b, w)
		require.LessOrEqual(b, g.revisionsBehind(b), revisionsInFlight, "the writer did not keep up")
		slices.Reverse(etcds)
	}
	reportLatencies(b, all)
}

// useIdleCPU keeps the writer from taking a core from etcd or its client, as if it ran on another node. New threads inherit the policy.
func useIdleCPU(b *testing.B, w *harness.Controller) {
	b.Helper()
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", w.PID()))
	require.NoError(b, err)
	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		require.NoError(b, err)
		require.NoError(b, unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_IDLE}, 0))
	}
}

// reportLatencies estimates the uncertainty by drawing whole seconds with replacement, because slow puts come in bursts.
func reportLatencies(b *testing.B, all []second) {
	b.Helper()
	const draws = 200
	added := func(seconds []second, percent int) float64 {
		return 100 * (latency(seconds, 1, percent)/latency(seconds, 0, percent) - 1)
	}
	estimates := make([]float64, draws)
	drawn := make([]second, len(all))
	for i := range estimates {
		for j := range drawn {
			drawn[j] = all[rand.IntN(len(all))]
		}
		estimates[i] = added(drawn, 99)
	}
	slices.Sort(estimates)
	report(b, latency(all, 0, 99), "unwatched-p99-µs", "none")
	report(b, latency(all, 1, 99), "watched-p99-µs", "none")
	report(b, added(all, 99), "added-percent", "at most 5")
	report(b, estimates[draws/20], "added-percent-low", "none; the 90% interval's lower end")
	report(b, estimates[draws-1-draws/20], "added-percent-high", "none; its upper end. An interval that contains 5 decides nothing")
	report(b, added(all, 50), "median-added-percent", "none")
}

// latency returns a percentile of one etcd's puts in microseconds.
func latency(seconds []second, etcd, percent int) float64 {
	var puts []time.Duration
	for _, s := range seconds {
		puts = append(puts, s[etcd]...)
	}
	slices.Sort(puts)
	return float64(puts[len(puts)*percent/100].Microseconds())
}
