package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// start starts an environment with an audit log, the controller binary and one tenant.
func start(b *testing.B) *harness.Tenant {
	b.Helper()
	t, _ := startWith(b, harness.Quick(1))
	return t
}

func startWith(b *testing.B, values map[string]any) (*harness.Tenant, *harness.Controller) {
	b.Helper()
	stage.Silence()
	ctx := context.Background()
	e, err := env.Start(ctx, env.Options{Name: "bench", Audit: true})
	require.NoError(b, err)
	b.Cleanup(e.Stop)
	p, err := harness.Prepare(ctx, e)
	require.NoError(b, err)
	require.NoError(b, p.InstallBackupClass(ctx))
	c, err := p.StartController(ctx, "--leader-elect=true")
	require.NoError(b, err)
	b.Cleanup(func() { c.Stop(10 * time.Second) })
	t, err := p.InstallTenant(ctx, "bench", time.Hour, values)
	require.NoError(b, err)
	_, err = t.AwaitWhole(ctx, 1, time.Minute)
	require.NoError(b, err)
	return t, c
}

// envInt reads an integer from an environment variable.
func envInt(b *testing.B, name string, fallback int) int {
	b.Helper()
	s := os.Getenv(name)
	if s == "" {
		return fallback
	}
	n, err := strconv.Atoi(s)
	require.NoError(b, err, name)
	return n
}

// BenchmarkBackupJob measures the time from a snapshot's Complete to its job's Succeeded, both as seen by watches of this process. It also
// counts the controller's API calls per job and while idle.
// The goal is a median of 50 ms, a p99 of 250 ms, and 10 API calls for each job.
func BenchmarkBackupJob(b *testing.B) {
	jobs := envInt(b, "BENCH_JOBS", 200)
	t := start(b)
	ctx := b.Context()
	arrivals, err := watchArrivals(ctx, t)
	require.NoError(b, err)
	_, offset, err := readCalls(t.AuditLog, 0)
	require.NoError(b, err)
	for i := range jobs {
		name := fmt.Sprintf("job-%04d", i)
		_, err := t.Backup(ctx, name)
		require.NoError(b, err)
		_, err = t.AwaitBackup(ctx, name, time.Minute)
		require.NoError(b, err)
	}
	awaitVerification(b, t, jobs)
	time.Sleep(3 * time.Second) // until the EtcdProtection has followed
	during, offset, err := readCalls(t.AuditLog, offset)
	require.NoError(b, err)
	overheads := arrivals.overheads(jobs)
	require.Len(b, overheads, jobs)
	slices.Sort(overheads)
	report(b, milliseconds(overheads[len(overheads)/2]), "p50-ms", "at most 50")
	report(b, milliseconds(overheads[len(overheads)*99/100]), "p99-ms", "at most 250")
	reportCalls(b, during, jobs, "", callsGoal)
	b.Logf("%d jobs, calls: %s; leases %d, watches %d", jobs, during, during.leases, during.watches)

	idle := time.Duration(envInt(b, "BENCH_IDLE_SECONDS", 60)) * time.Second
	time.Sleep(idle)
	quiet, _, err := readCalls(t.AuditLog, offset)
	require.NoError(b, err)
	report(b, float64(quiet.total()), "idle-calls", "two reads of Secrets a minute, for the health check")
	b.Logf("%s idle with %d finished jobs: %d calls (%s), %d Lease calls, %d watches opened", idle, jobs, quiet.total(), quiet,
		quiet.leases, quiet.watches)
}

// callsGoal is the goal for the API calls of one BackupJob.
const callsGoal = "at most 10, excluding verification"

// report reports a metric and logs it with its goal.
func report(b *testing.B, figure float64, unit, goal string) {
	b.Helper()
	b.ReportMetric(figure, unit)
	b.Logf("%-24s %8.1f   goal: %s", unit, figure, goal)
}

// reportCalls reports the calls of jobs and of the subsequent verification separately.
func reportCalls(b *testing.B, c calls, jobs int, prefix, goal string) {
	b.Helper()
	each := func(n int) float64 { return float64(n) / float64(jobs) }
	report(b, each(c.total()-c.verification()), prefix+"calls/job", goal)
	report(b, each(c.verification()), prefix+"verify-calls/job", "none")
	report(b, each(c.total()), prefix+"all-calls/job", "none")
}

// awaitVerification waits until the jobs' Backups have reached the verification level of the class.
func awaitVerification(b *testing.B, t *harness.Tenant, jobs int) {
	b.Helper()
	for i := range jobs {
		require.NoError(b, t.AwaitProof(b.Context(), fmt.Sprintf("job-%04d", i), backupsv1alpha1.VerificationStored, time.Minute))
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// BenchmarkRestore compares a RestoreJob's downtime, from the cluster's deletion to the job's end, with a manual deletion and recreation.
// BENCH_RESTORE_MIB lists the database sizes.
// The goal is at most 2 s more than the manual recreation, and 3 s more with 100 MiB.
func BenchmarkRestore(b *testing.B) {
	sizes := os.Getenv("BENCH_RESTORE_MIB")
	if sizes == "" {
		sizes = "0,100"
	}
	for size := range strings.SplitSeq(sizes, ",") {
		b.Run(size+"MiB", func(b *testing.B) {
			mib, err := strconv.Atoi(size)
			require.NoError(b, err)
			measureRestores(b, mib)
		})
	}
}

func measureRestores(b *testing.B, mib int) {
	b.Helper()
	t := start(b)
	ctx := b.Context()
	fill(b, t, mib)
	_, err := t.Backup(ctx, "b")
	require.NoError(b, err)
	_, err = t.AwaitBackup(ctx, "b", time.Minute)
	require.NoError(b, err)
	backup := &backupsv1alpha1.Backup{}
	require.NoError(b, t.Client.Get(ctx, client.ObjectKey{Namespace: t.Namespace, Name: "b"}, backup))
	source, err := backupstrategy.RestoreSource(backup)
	require.NoError(b, err)
	var totals, downtimes, manual []time.Duration
	for i := range envInt(b, "BENCH_RESTORES", 5) {
		gone := awaitDeletion(b, t)
		began := time.Now()
		name := fmt.Sprintf("r-%d", i)
		_, err := t.Restore(ctx, name, "b", nil)
		require.NoError(b, err)
		_, err = t.AwaitRestore(ctx, name, 5*time.Minute)
		require.NoError(b, err)
		totals = append(totals, time.Since(began))
		downtimes = append(downtimes, time.Since(<-gone))
		manual = append(manual, recreate(b, t, source.Key))
	}
	total := median(totals)
	down := median(downtimes)
	operator := median(manual)
	b.ReportMetric(total.Seconds(), "job-s")
	b.ReportMetric(down.Seconds(), "from-deletion-s")
	b.ReportMetric(operator.Seconds(), "operator-s")
	report(b, (down - operator).Seconds(), "overhead-s", "at most 2, or 3 with 100 MiB")
}

func median[T cmp.Ordered](d []T) T {
	slices.Sort(d)
	return d[len(d)/2]
}

// fill writes values that do not compress.
func fill(b *testing.B, t *harness.Tenant, mib int) {
	b.Helper()
	c, err := t.DataStoreClient(b.Context())
	require.NoError(b, err)
	defer func() { _ = c.Close() }()
	random := rand.NewChaCha8([32]byte{})
	value := make([]byte, 256<<10)
	for i := range mib * 4 {
		_, _ = random.Read(value)
		_, err := c.Put(b.Context(), fmt.Sprintf("/registry/%05d", i), string(value))
		require.NoError(b, err)
	}
}

// awaitDeletion delivers the time at which a watch sees the cluster's deletion.
func awaitDeletion(b *testing.B, t *harness.Tenant) <-chan time.Time {
	b.Helper()
	w, err := t.Client.Watch(b.Context(), &etcdv1alpha2.EtcdClusterList{}, client.InNamespace(t.Namespace))
	require.NoError(b, err)
	gone := make(chan time.Time, 1)
	go func() {
		defer w.Stop()
		for e := range w.ResultChan() {
			o, ok := e.Object.(client.Object)
			if !ok {
				continue
			}
			if e.Type == watch.Deleted || o.GetDeletionTimestamp() != nil {
				gone <- time.Now()
				return
			}
		}
	}()
	return gone
}

// recreate deletes the cluster, recreates it from the S3 object with the given key, and waits until it is healthy.
func recreate(b *testing.B, t *harness.Tenant, key string) time.Duration {
	b.Helper()
	ctx := b.Context()
	old, err := t.Cluster(ctx)
	require.NoError(b, err)
	require.NotNil(b, old.Spec.Bootstrap)
	began := time.Now()
	require.NoError(b, t.Client.Delete(ctx, old))
	require.Eventually(b, func() bool {
		var members etcdv1alpha2.EtcdMemberList
		_, err := t.Cluster(ctx)
		clusterGone := err != nil && client.IgnoreNotFound(err) == nil
		return clusterGone && t.Client.List(ctx, &members, client.InNamespace(t.Namespace)) == nil && len(members.Items) == 0
	}, time.Minute, 20*time.Millisecond)
	again := &etcdv1alpha2.EtcdCluster{Spec: *old.Spec.DeepCopy()}
	again.Spec.Bootstrap.Restore.Source.S3.Key = key // the staged snapshot has been deleted
	again.Namespace = old.Namespace
	again.Name = old.Name
	again.Labels = old.Labels
	again.Annotations = old.Annotations
	require.Eventually(b, func() bool { return t.Client.Create(ctx, again) == nil }, time.Minute, 20*time.Millisecond)
	_, err = t.AwaitWhole(ctx, 1, 2*time.Minute)
	require.NoError(b, err)
	return time.Since(began)
}

// arrivals are the moments at which this process's watches saw the ends of snapshots and of jobs.
type arrivals struct {
	complete, succeeded chan arrival
}

type arrival struct {
	job string
	at  time.Time
}

func watchArrivals(ctx context.Context, t *harness.Tenant) (*arrivals, error) {
	a := &arrivals{complete: make(chan arrival, 4096), succeeded: make(chan arrival, 4096)}
	snapshots, err := t.Client.Watch(ctx, &etcdv1alpha2.EtcdSnapshotList{}, client.InNamespace(t.Namespace))
	if err != nil {
		return nil, err
	}
	jobs, err := t.Client.Watch(ctx, &backupsv1alpha1.BackupJobList{}, client.InNamespace(t.Namespace))
	if err != nil {
		snapshots.Stop()
		return nil, err
	}
	go func() {
		for e := range snapshots.ResultChan() {
			if s, ok := e.Object.(*etcdv1alpha2.EtcdSnapshot); ok && s.Status.Phase == etcdv1alpha2.SnapshotComplete &&
				len(s.OwnerReferences) > 0 {
				a.complete <- arrival{s.OwnerReferences[0].Name, time.Now()}
			}
		}
	}()
	go func() {
		for e := range jobs.ResultChan() {
			if j, ok := e.Object.(*backupsv1alpha1.BackupJob); ok && j.Status.Phase == backupsv1alpha1.BackupJobSucceeded {
				a.succeeded <- arrival{j.Name, time.Now()}
			}
		}
	}()
	return a, nil
}

// overheads waits for n jobs and returns, for each, the time from its snapshot's Complete to its Succeeded.
func (a *arrivals) overheads(n int) []time.Duration {
	complete := map[string]time.Time{}
	done := map[string]time.Time{}
	for len(complete) < n || len(done) < n {
		select {
		case x := <-a.complete:
			if _, seen := complete[x.job]; !seen {
				complete[x.job] = x.at
			}
		case x := <-a.succeeded:
			if _, seen := done[x.job]; !seen {
				done[x.job] = x.at
			}
		case <-time.After(10 * time.Second):
			return nil
		}
	}
	var all []time.Duration
	for job, at := range done {
		all = append(all, at.Sub(complete[job]))
	}
	return all
}
