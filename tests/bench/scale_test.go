package bench

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// chartLimit is the memory limit of charts/etcd-controller, which the controller gets as GOMEMLIMIT.
const chartLimit = "GOMEMLIMIT=512MiB"

// newOldPlatform returns a platform with many applications and years of backups. No controller runs on it.
func newOldPlatform(b *testing.B, jobsLabelled bool) *largePlatform {
	b.Helper()
	g := newLargePlatform(b, envInt(b, "BENCH_APPLICATIONS", 2_000), nil)
	g.Variables = []string{chartLimit}
	g.runFakeOperator(b)

	c := g.start(b)
	pattern, err := g.job(b.Context(), 0, "pattern")
	require.NoError(b, err)
	g.await(b, []*backupsv1alpha1.BackupJob{pattern}, time.Minute)
	c.Stop(time.Minute)

	g.createHistory(b, pattern, envInt(b, "BENCH_FINISHED", 20_000), jobsLabelled)
	return g
}

// BenchmarkOldJobs measures the first start on finished jobs that no controller has labelled yet.
func BenchmarkOldJobs(b *testing.B) {
	const jobsLabelled = false
	g := newOldPlatform(b, jobsLabelled)

	began := time.Now()
	c, took := g.restart(b, "upgrade")
	b.ReportMetric(took.Seconds(), "upgrade-first-job-s")
	require.Eventually(b, func() bool {
		return strings.Contains(c.LogTail(1<<20), "labelled old BackupJobs as finished")
	}, 20*time.Minute, time.Second)
	b.ReportMetric(time.Since(began).Seconds(), "upgrade-labelled-s")
	report(b, peak(b, c), "upgrade-MiB", "at most 200")
	c.Stop(time.Minute)
}

// BenchmarkScale measures the controller's memory, the time to the first job after a start, and jobs per second. Each etcd has
// a DataStore and a control plane, unless BENCH_KAMAJI is 0.
func BenchmarkScale(b *testing.B) {
	const jobsLabelled = true
	g := newOldPlatform(b, jobsLabelled)
	if envInt(b, "BENCH_KAMAJI", 1) != 0 {
		g.each(b, g.applications, g.addControlPlane)
	}

	c, took := g.restart(b, "start")
	report(b, took.Seconds(), "start-first-job-s", "at most 8")
	report(b, peak(b, c), "start-MiB", "at most 200")
	g.burst(b, "burst", 75, 75)
	report(b, peak(b, c), "burst-MiB", "at most 250")
	took = g.burst(b, "rate", 300, 15)
	report(b, 300/took.Seconds(), "jobs/s", "at least 10")
	select {
	case <-c.Done():
		b.Fatalf("the controller exited: %v\n%s", c.Err(), c.LogTail(4096))
	default:
	}
	c.Stop(time.Minute)
}

// restart starts the controller with one job pending, and measures the time until that job succeeds. It then gives the controller time to
// read the ages of backups.
func (g *largePlatform) restart(b *testing.B, name string) (*harness.Controller, time.Duration) {
	b.Helper()
	first, err := g.job(b.Context(), 1, "first-after-"+name)
	require.NoError(b, err)
	began := time.Now()
	c := g.start(b)
	g.await(b, []*backupsv1alpha1.BackupJob{first}, 10*time.Minute)
	took := time.Since(began)
	time.Sleep(10 * time.Second)
	return c, took
}

// start runs the controller as its chart does.
func (g *largePlatform) start(b *testing.B) *harness.Controller {
	b.Helper()
	c, err := g.StartController(b.Context(), "--leader-elect=true", g.resolve)
	require.NoError(b, err)
	b.Cleanup(c.Kill)
	return c
}

// burst creates jobs for several applications at once, and returns how long they took in total.
func (g *largePlatform) burst(b *testing.B, name string, jobs, applications int) time.Duration {
	b.Helper()
	all := make([]*backupsv1alpha1.BackupJob, jobs)
	began := time.Now()
	g.each(b, jobs, func(ctx context.Context, i int) (err error) {
		all[i], err = g.job(ctx, i%applications, fmt.Sprintf("%s-%03d", name, i))
		return err
	})
	g.await(b, all, 10*time.Minute)
	return time.Since(began)
}

// await waits until all jobs have succeeded.
func (g *largePlatform) await(b *testing.B, jobs []*backupsv1alpha1.BackupJob, timeout time.Duration) {
	b.Helper()
	end := time.Now().Add(timeout)
	for _, job := range jobs {
		for !job.Status.Phase.Terminal() {
			require.True(b, time.Now().Before(end), "%s: %+v", job.Name, job.Status)
			time.Sleep(20 * time.Millisecond)
			require.NoError(b, g.Client.Get(b.Context(), client.ObjectKeyFromObject(job), job))
		}
		require.Equal(b, backupsv1alpha1.BackupJobSucceeded, job.Status.Phase, job.Status.Message)
	}
}

var highWater = regexp.MustCompile(`VmHWM:\s+(\d+) kB`)

// peak returns the controller's peak resident memory in MiB.
func peak(b *testing.B, c *harness.Controller) float64 {
	b.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.PID()))
	require.NoError(b, err)
	found := highWater.FindSubmatch(status)
	require.Len(b, found, 2)
	kib, err := strconv.ParseFloat(string(found[1]), 64)
	require.NoError(b, err)
	return kib / 1024
}

// BenchmarkQueue counts the controller's API calls for jobs that are queued for one application.
func BenchmarkQueue(b *testing.B) {
	jobs := envInt(b, "BENCH_QUEUE", 20)
	t := start(b)
	_, offset, err := readCalls(t.AuditLog, 0)
	require.NoError(b, err)
	for i := range jobs {
		_, err := t.Backup(b.Context(), fmt.Sprintf("job-%04d", i))
		require.NoError(b, err)
	}
	for i := range jobs {
		_, err := t.AwaitBackup(b.Context(), fmt.Sprintf("job-%04d", i), 10*time.Minute)
		require.NoError(b, err)
	}
	awaitVerification(b, t, jobs)
	time.Sleep(5 * time.Second) // events are sent asynchronously
	during, _, err := readCalls(t.AuditLog, offset)
	require.NoError(b, err)
	reportCalls(b, during, jobs, "queue-", "at most 12, excluding verification")
	b.Logf("%d jobs queued for one application, calls: %s", jobs, during)
}
