package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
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

// beforeProtections has no EtcdProtections and no health checks.
var beforeProtections = baseline{commit: "79f8e5ee", variable: "BENCH_SCALE_BASELINE"}

// BenchmarkScale measures the controller's memory, the time to the first job after a start, and jobs per second.
// beforeProtections runs first. Each etcd then gets a DataStore and a control plane, unless BENCH_KAMAJI is 0.
// In a first start, this controller creates all EtcdProtections. In a restart, they exist.
// Each side's last controller is also measured in its steady state, unless BENCH_STEADY is 0.
// BENCH_PROFILES names a directory for this controller's profiles.
func BenchmarkScale(b *testing.B) {
	const jobsLabelled = true
	began := time.Now()
	g := newOldPlatform(b, jobsLabelled)
	b.Logf("the platform took %.0f s to create", time.Since(began).Seconds())
	rounds := envInt(b, "BENCH_ROUNDS", 3)
	withSteady := envInt(b, "BENCH_STEADY", 1) != 0
	var before, firstStarts, restarts scaleRounds
	var steadyBefore, steady float64

	current := g.Binary
	g.Binary = beforeProtections.controller(b, g.Root)
	for n := range rounds {
		c := g.round(b, fmt.Sprintf("baseline-%d", n), &before)
		if withSteady && n == rounds-1 {
			steadyBefore = g.steadyRate(b, "baseline-steady", rounds)
		}
		g.endRound(b, c)
	}

	g.Binary = current
	g.profiles = os.Getenv("BENCH_PROFILES")
	if envInt(b, "BENCH_KAMAJI", 1) != 0 {
		g.each(b, g.applications, g.addControlPlane)
		g.hasControlPlanes = true
	}
	for n := range rounds {
		g.deleteProtections(b)
		c := g.round(b, fmt.Sprintf("first-start-%d", n), &firstStarts)
		if n == rounds-1 {
			g.awaitProtections(b)
		}
		g.endRound(b, c)
	}
	for n := range rounds {
		c := g.round(b, fmt.Sprintf("restart-%d", n), &restarts)
		if withSteady && n == rounds-1 {
			steady = g.steadyRate(b, "steady", rounds)
		}
		g.endRound(b, c)
	}

	b.ReportMetric(median(before.firstJob), "baseline-first-job-s")
	b.ReportMetric(median(before.rate), "baseline-jobs/s")
	firstStarts.report(b, "first-start-", before)
	restarts.report(b, "restart-", before)
	if withSteady {
		b.ReportMetric(steadyBefore, "baseline-steady-jobs/s")
		b.ReportMetric(steady, "steady-jobs/s")
	}
}

// scaleRounds has one figure of each kind for each round.
type scaleRounds struct{ firstJob, startMiB, burstMiB, rate []float64 }

func (r *scaleRounds) report(b *testing.B, prefix string, before scaleRounds) {
	b.Helper()
	report(b, median(r.firstJob), prefix+"first-job-s", "at most 8")
	report(b, median(r.startMiB), prefix+"MiB", "at most 200")
	report(b, median(r.burstMiB), prefix+"burst-MiB", "at most 250")
	b.ReportMetric(median(r.rate), prefix+"jobs/s")
	report(b, 100*median(r.rate)/median(before.rate), prefix+"%-of-baseline", "at least 80")
}

// round starts the controller, and runs one job, then 75 for as many applications, and then 300 for 15 applications.
func (g *largePlatform) round(b *testing.B, name string, results *scaleRounds) *harness.Controller {
	b.Helper()
	concurrent := min(75, g.applications)
	flags, stopProfiles := g.startProfiles(b, name)
	defer stopProfiles()
	c, firstJob := g.restart(b, name, flags...)
	results.firstJob = append(results.firstJob, firstJob.Seconds())
	results.startMiB = append(results.startMiB, peak(b, c))
	g.burst(b, name+"-burst", concurrent, concurrent)
	results.burstMiB = append(results.burstMiB, peak(b, c))
	rate := g.jobsPerSecond(b, name)
	results.rate = append(results.rate, rate)
	b.Logf("%s: first job after %.1f s, %.2f jobs/s, %.0f MiB", name, firstJob.Seconds(), rate, peak(b, c))
	return c
}

func (g *largePlatform) jobsPerSecond(b *testing.B, name string) float64 {
	b.Helper()
	queued := envInt(b, "BENCH_QUEUED", 300)
	return float64(queued) / g.burst(b, name+"-rate", queued, 15).Seconds()
}

// steadyRate returns the median rate of a controller that has finished a round, and so has read the Backups by now.
func (g *largePlatform) steadyRate(b *testing.B, name string, rounds int) float64 {
	b.Helper()
	var rates []float64
	for n := range rounds {
		g.deleteNewJobs(b)
		time.Sleep(20 * time.Second) // for the controller to handle the deletions
		rates = append(rates, g.jobsPerSecond(b, fmt.Sprintf("%s-%d", name, n)))
	}
	b.Logf("%s: %.2f jobs/s", name, rates)
	return median(rates)
}

// endRound stops the controller and deletes its jobs, so that each round begins with the same Backups.
func (g *largePlatform) endRound(b *testing.B, c *harness.Controller) {
	b.Helper()
	c.Stop(time.Minute)
	g.deleteNewJobs(b)
}

// deleteNewJobs deletes the jobs that are not part of the history, with their EtcdSnapshots and Backups. It first
// checks that each Backup records its control plane, because a job also succeeds if that lookup fails.
func (g *largePlatform) deleteNewJobs(b *testing.B) {
	b.Helper()
	unlabelled, err := labels.Parse("!" + backupsv1alpha1.LabelFinished)
	require.NoError(b, err)
	var jobs backupsv1alpha1.BackupJobList
	require.NoError(b, g.Client.List(b.Context(), &jobs, client.MatchingLabelsSelector{Selector: unlabelled}))
	g.each(b, len(jobs.Items), func(ctx context.Context, i int) error {
		job := &jobs.Items[i]
		backup := &backupsv1alpha1.Backup{}
		if err := g.Client.Get(ctx, client.ObjectKeyFromObject(job), backup); err != nil {
			return err
		}
		recorded := backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes]
		if g.hasControlPlanes && !strings.Contains(recorded, "on-"+job.Spec.ApplicationRef.Name) {
			b.Errorf("Backup %s lacks its control plane: %q", backup.Name, recorded)
		}
		snapshot := &etcdv1alpha2.EtcdSnapshot{
			Namespace: job.Namespace, Name: backupstrategy.SnapshotName(job),
		}
		remove := func(o client.Object) error { return client.IgnoreNotFound(g.Client.Delete(ctx, o)) }
		return errors.Join(remove(backup), remove(snapshot), remove(job))
	})
}

// restart starts the controller with one job pending, and measures the time until that job succeeds. It then gives the controller time to
// read the ages of backups.
func (g *largePlatform) restart(b *testing.B, name string, flags ...string) (*harness.Controller, time.Duration) {
	b.Helper()
	first, err := g.job(b.Context(), 1, "first-after-"+name)
	require.NoError(b, err)
	began := time.Now()
	// Filling the caches may take longer than StartController waits.
	c, err := g.StartUnreadyController(b.Context(), append(flags, "--leader-elect=true", g.resolve)...)
	require.NoError(b, err)
	b.Cleanup(c.Kill)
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
		for ; ; time.Sleep(50 * time.Millisecond) {
			require.NoError(b, g.Client.Get(b.Context(), client.ObjectKeyFromObject(job), job))
			if job.Status.Phase.Terminal() {
				break
			}
			require.True(b, time.Now().Before(end), "%s: %+v", job.Name, job.Status)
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
// The goal is 10 calls for each job. BENCH_QUEUE is the number of jobs.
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
	reportCalls(b, during, jobs, "queue-", callsGoal)
	b.Logf("%d jobs queued for one application, calls: %s", jobs, during)
}
