package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

// BenchmarkPrivateNight backs up BENCH_APPLICATIONS etcds of BENCH_NIGHT_MB to a private store. All jobs are created at once, which is
// harder than a night with a window. One real etcd answers for all, and each job transfers and stores its snapshot. Each Backup then
// reaches BENCH_NIGHT_LEVEL, by default Verified, which leaves out the test restore.
//
// A live restore with a safety snapshot is timed on the idle controller, and again when a quarter of the Backups exist. Its etcd's own
// job was created last. The goal is the chart's memory limit, and a restore that does not wait for the queued jobs. It still shares the
// CPU with those that run.
func BenchmarkPrivateNight(b *testing.B) {
	n := envInt(b, "BENCH_APPLICATIONS", 1_000)
	level := cmp.Or(os.Getenv("BENCH_NIGHT_LEVEL"), backupsv1alpha1.VerificationVerified)
	began := time.Now()
	g := newPrivateFleet(b, n, level)
	last := n - 1
	g.recordClusterID(b, last)
	c := g.start(b)
	require.Eventually(b, func() bool { return sum(b, c.Metrics, servingChecks) >= n }, 10*time.Minute, time.Second)

	source, err := g.job(b.Context(), last, "source")
	require.NoError(b, err)
	g.await(b, []*backupsv1alpha1.BackupJob{source}, time.Minute)
	g.awaitBackups(b, c, 1, client.MatchingLabels{backupsv1alpha1.LabelVerification: level})
	idle := g.timeRestore(b, "idle", source)
	b.Logf("the setup took %.0f s, and the controller has used %.0f MiB", time.Since(began).Seconds(), peak(b, c))

	began = time.Now()
	jobs := make([]*backupsv1alpha1.BackupJob, n)
	g.each(b, n, func(ctx context.Context, i int) (err error) {
		jobs[i], err = g.job(ctx, i, "night-"+nameOf(i))
		return err
	})
	g.awaitBackups(b, c, n/4, nil)
	unfinishedBefore := n - g.countBackups(b, nil)
	busy := g.timeRestore(b, "busy", source)
	b.Logf("about %d jobs were unfinished before the restore, and %d after it", unfinishedBefore, n-g.countBackups(b, nil))
	report(b, idle.Seconds(), "idle-restore-s", "none")
	report(b, busy.Seconds(), "night-restore-s", "no wait for the queued jobs")

	g.await(b, jobs, time.Hour)
	report(b, time.Since(began).Seconds(), "all-stored-s", "none")
	g.awaitBackups(b, c, n+1, client.MatchingLabels{backupsv1alpha1.LabelVerification: level})
	report(b, time.Since(began).Seconds(), "all-"+level+"-s", "none")
	report(b, peak(b, c), "MiB", "under 512")
	c.Stop(time.Minute)
}

// newPrivateFleet returns a platform whose class has a private store and a verification level, and whose etcd has data.
func newPrivateFleet(b *testing.B, applications int, level string) *largePlatform {
	b.Helper()
	ctx := b.Context()
	g := newLargePlatform(b, applications, nil)
	g.Variables = []string{chartLimit}
	_, err := g.SwitchToPrivateStore(ctx, "etcd-s3")
	require.NoError(b, err)
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(b, g.Client.Get(ctx, client.ObjectKey{Name: "etcd-s3"}, class))
	class.Spec.Strategies[0].Parameters[verificationpolicy.ParameterLevel] = level
	require.NoError(b, g.Client.Update(ctx, class))

	// A quarter of each value is random, so the data compress about fourfold. Each takes two pages of the database.
	const valueBytes, storedBytes, perTxn = 8_000, 8 << 10, 50
	noise := rand.NewChaCha8([32]byte{})
	value := make([]byte, valueBytes)
	for first := 0; first*storedBytes < envInt(b, "BENCH_NIGHT_MB", 10)*1_000_000; first += perTxn {
		var puts []clientv3.Op
		for i := range perTxn {
			_, _ = noise.Read(value[:valueBytes/4])
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/data/%07d", first+i), string(value)))
		}
		_, err := g.etcd.Txn(ctx).Then(puts...).Commit()
		require.NoError(b, err)
	}
	require.NoError(b, harness.Write(ctx, g.etcd, restoredPrefix, "saved", restoredKeys))
	return g
}

// recordClusterID gives an application's EtcdCluster the ID of the real etcd, because a restore writes to no other cluster.
func (g *largePlatform) recordClusterID(b *testing.B, application int) {
	b.Helper()
	answer, err := g.etcd.Get(b.Context(), restoredPrefix)
	require.NoError(b, err)
	patch := fmt.Appendf(nil, `{"status":{"clusterID":"%x"}}`, answer.Header.ClusterId)
	cluster := &etcdv1alpha2.EtcdCluster{Namespace: tenantOf(application), Name: nameOf(application)}
	require.NoError(b, g.Client.Status().Patch(b.Context(), cluster, client.RawPatch(types.MergePatchType, patch)))
}

const (
	restoredPrefix = "/app"
	restoredKeys   = 10
)

// timeRestore overwrites some keys, and returns how long a RestoreJob takes to bring them back from a job's Backup.
func (g *largePlatform) timeRestore(b *testing.B, name string, source *backupsv1alpha1.BackupJob) time.Duration {
	b.Helper()
	ctx := b.Context()
	require.NoError(b, harness.Write(ctx, g.etcd, restoredPrefix, "damaged", restoredKeys))
	job := &backupsv1alpha1.RestoreJob{Namespace: source.Namespace, Name: name}
	job.Spec.BackupRef.Name = source.Name
	job.Spec.Options = &runtime.RawExtension{Raw: fmt.Appendf(nil, `{"method":"Live","prefix":%q,"safetySnapshot":true}`, restoredPrefix)}

	began := time.Now()
	require.NoError(b, g.Client.Create(ctx, job))
	for ; !job.Status.Phase.Terminal(); time.Sleep(50 * time.Millisecond) {
		require.Less(b, time.Since(began), 3*time.Minute, "%+v", job.Status)
		require.NoError(b, g.Client.Get(ctx, client.ObjectKeyFromObject(job), job))
	}
	took := time.Since(began)
	require.Equal(b, backupsv1alpha1.RestoreJobSucceeded, job.Status.Phase, job.Status.Message)
	restored, err := g.etcd.Get(ctx, restoredPrefix+"/00000")
	require.NoError(b, err)
	require.Equal(b, "saved-00000", string(restored.Kvs[0].Value))

	safety := &backupsv1alpha1.Backup{}
	require.NoError(b, g.Client.Get(ctx, client.ObjectKeyFromObject(job), safety))
	b.Logf("restore %s took %.1f s, with a safety snapshot of %d bytes", name, took.Seconds(), safety.Status.Artifact.SizeBytes)
	return took
}

// countBackups counts the Backups of BackupJobs that have some labels.
func (g *largePlatform) countBackups(b *testing.B, labels client.MatchingLabels) int {
	b.Helper()
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(backupsv1alpha1.GroupVersion.WithKind("BackupList"))
	require.NoError(b, g.Client.List(b.Context(), list, labels, client.HasLabels{backupsv1alpha1.LabelBackupJobName}))
	return len(list.Items)
}

// awaitBackups waits until countBackups returns at least n. It polls a large fleet less often, to leave the CPU to the controller.
func (g *largePlatform) awaitBackups(b *testing.B, c *harness.Controller, n int, labels client.MatchingLabels) {
	b.Helper()
	pause := 100*time.Millisecond + time.Duration(n)*5*time.Millisecond
	for end := time.Now().Add(time.Minute + time.Duration(n)*3*time.Second); g.countBackups(b, labels) < n; time.Sleep(pause) {
		require.True(b, time.Now().Before(end), "fewer than %d Backups. The controller's log:\n%s", n, c.LogTail(4096))
	}
}
