package bench

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/sealing/sealingtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
)

const (
	offsiteBucket = "offsite"
	// baseRevision is the revision that each base claims. No audit compares it with the snapshot, because each log has one base.
	baseRevision = 10
)

// BenchmarkLoggedEtcds runs the controller on many etcds, each with a Plan, a change log with a retention, one base, and a copy of both in
// a mirror. A first controller records the bases and makes the copies. The one that is measured starts on that state, and runs while the
// heads move once a minute, as the writer moves those of idle etcds. The default time includes one turn of the mirror's five-minute timer.
// BENCH_MIRROR=0 leaves out the mirror, whose first copies take most of the time.
// The goal is under 256 MiB of resident memory, with BENCH_APPLICATIONS=2000 and BENCH_IDLE_MINUTES=6.
func BenchmarkLoggedEtcds(b *testing.B) {
	n := envInt(b, "BENCH_APPLICATIONS", 2_000)
	minutes := envInt(b, "BENCH_IDLE_MINUTES", 6)
	f := newLoggedFleet(b, n)
	began := time.Now()
	c := f.start(b)
	f.awaitCurrent(b, c)
	before := f.awaitQuiet(b, c)
	b.Logf("the first controller recorded and copied %d bases in %s", n, time.Since(began).Round(time.Second))
	report(b, peak(b, c), "backfill-MiB", "none")
	c.Stop(time.Minute)

	c = f.start(b)
	for _, name := range []string{"change-log", "change-log-retention", "change-log-segments"} {
		awaitReconciles(b, c, name, n)
	}
	if f.mirrored {
		awaitReconciles(b, c, "mirror-change-log", n/perTenant)
	}
	f.awaitChecked(b, c)
	atStart := f.awaitQuiet(b, c)
	f.measureChecks(b, c)
	leasesAtStart, _ := f.apiWrites(b)
	reads := sum(b, c.Metrics, `rest_client_requests_total\{.*method="GET"\}`)
	tick := time.NewTicker(time.Minute / time.Duration(n))
	defer tick.Stop()
	for i := range minutes * n {
		<-tick.C
		require.NoError(b, f.moveHead(b.Context(), i%n))
	}
	awaitReconciles(b, c, "change-log", n*minutes)
	report(b, peak(b, c), "MiB", "under 256")
	report(b, float64(atStart-before), "start-writes", "none")
	leases, others := f.apiWrites(b)
	require.GreaterOrEqual(b, others-atStart, n*minutes, "the heads are counted too")
	report(b, float64(others-atStart-n*minutes), "idle-writes", "0")
	report(b, float64(leases-leasesAtStart)/float64(minutes), "lease-writes/min", "about 40, for any number of etcds")
	report(b, float64(sum(b, c.Metrics, `rest_client_requests_total\{.*method="GET"\}`)-reads)/float64(minutes), "idle-reads/min", "none")
	// It has not saved memory or writes by giving up.
	f.awaitCurrent(b, c)
	require.Equal(b, n, sum(b, c.Metrics, `cozy_etcd_protection_status\{.*health="Healthy".*protection="Protected".*\}`))
	c.Stop(time.Minute)
}

const (
	servingChecks = `cozy_etcd_health_checks_total\{result="Serving"\}`
	storeChecks   = `cozy_etcd_backup_probes_total\{.*\}`
)

// awaitChecked waits for the controller's first round of health checks.
func (f *loggedFleet) awaitChecked(b *testing.B, c *harness.Controller) {
	b.Helper()
	require.Eventually(b, func() bool { return sum(b, c.Metrics, servingChecks) >= f.applications }, 10*time.Minute, 5*time.Second)
}

// measureChecks reports the cost of one minute in which no head moves, so that the controller does little but check. The CPU time is that
// of the whole process. The minute includes the inspection of the certificates of a tenth of the etcds.
func (f *loggedFleet) measureChecks(b *testing.B, c *harness.Controller) {
	b.Helper()
	apiServer, err := rest.HTTPClientFor(f.Config)
	require.NoError(b, err)
	type counts struct{ checks, secrets, heads, cpu int }
	count := func() counts {
		return counts{
			checks:  sum(b, c.Metrics, servingChecks),
			secrets: sumWith(b, apiServer, f.Config.Host, `apiserver_request_total\{.*resource="secrets".*verb="GET".*\}`),
			heads:   sum(b, c.Metrics, storeChecks),
			cpu:     sum(b, c.Metrics, `process_cpu_seconds_total`),
		}
	}
	before := count()
	time.Sleep(time.Minute)
	after := count()
	report(b, float64(after.checks-before.checks), "checks/min", "at most one for each etcd")
	report(b, float64(after.cpu-before.cpu), "check-cpu-s/min", "none")
	report(b, float64(after.secrets-before.secrets), "secret-reads/min", "none")
	report(b, float64(after.heads-before.heads), "store-reads/min", "none")
}

// loggedFleet simulates the writer, with real segments in a real store.
type loggedFleet struct {
	*largePlatform
	b        *testing.B
	snapshot []byte
	bucket   *s3.Store
	logs     []openLog
	mirrored bool
}

// openLog is the writer's part of a state.
type openLog struct {
	Head        changelog.Head             `json:"head"`
	ClusterUID  types.UID                  `json:"clusterUID"`
	Destination backupstrategy.Destination `json:"destination"`
}

func newLoggedFleet(b *testing.B, n int) *loggedFleet {
	b.Helper()
	ctx := b.Context()
	f := &loggedFleet{largePlatform: newLargePlatform(b, n, chartTLS), b: b, logs: make([]openLog, n)}
	f.mirrored = os.Getenv("BENCH_MIRROR") != "0"
	f.Variables = []string{chartLimit}
	f.snapshot = snapshots.ReadFile(b, snapshots.Take(b, snapshots.V36, snapshots.Plain))
	f.bucket = s3.New(s3.Config{
		Endpoint: f.S3.Endpoint, Bucket: f.S3.Bucket, Region: f.S3.Region, ForcePathStyle: true,
		AccessKeyID: f.S3.AccessKey, SecretAccessKey: f.S3.SecretKey,
	})
	credentials := map[string]string{etcdv1alpha2.AccessKeyIDKey: f.S3.AccessKey, etcdv1alpha2.SecretAccessKeyKey: f.S3.SecretKey}
	f.each(b, (n+perTenant-1)/perTenant, func(ctx context.Context, i int) error {
		return f.Client.Update(ctx, &corev1.Secret{
			Namespace: tenantOf(i * perTenant), Name: "etcd-backup-credentials", StringData: credentials,
		})
	})
	require.NoError(b, f.S3.CreateBucket(ctx, offsiteBucket))
	key, err := sealingtest.ClassicKey()
	require.NoError(b, err)
	for _, o := range []client.Object{
		&corev1.Secret{Namespace: harness.SystemNamespace, Name: offsiteBucket, StringData: credentials},
		&corev1.Secret{
			Namespace: harness.SystemNamespace, Name: "cozy-etcd-change-log-key",
			Data: map[string][]byte{"key.pem": changelogtest.PrivatePEM()},
		},
		&mirrorv1alpha1.BackupMirror{Name: offsiteBucket, Spec: mirrorv1alpha1.BackupMirrorSpec{
			Destination: mirrorv1alpha1.Destination{S3: mirrorv1alpha1.S3{
				Endpoint: f.S3.Endpoint, Bucket: offsiteBucket, Region: f.S3.Region, ForcePathStyle: true,
				CredentialsSecretRef: mirrorv1alpha1.SecretRef{Name: offsiteBucket},
			}},
			Encryption: mirrorv1alpha1.Encryption{Recipients: []mirrorv1alpha1.Recipient{mirrorv1alpha1.Recipient(key.Recipient().String())}},
		}},
	} {
		if _, isMirror := o.(*mirrorv1alpha1.BackupMirror); isMirror && !f.mirrored {
			continue
		}
		require.NoError(b, f.Client.Create(ctx, o))
	}
	f.each(b, n, f.addLog)
	return f
}

// addLog creates an etcd's Plan, its log with one segment, and a verified Backup that waits to become a base. The Plan has no run during
// the benchmark, and its long flush interval keeps the log from lagging during the setup.
func (f *loggedFleet) addLog(ctx context.Context, i int) error {
	name := metav1.ObjectMeta{Namespace: tenantOf(i), Name: nameOf(i)}
	cluster := &etcdv1alpha2.EtcdCluster{}
	if err := f.Client.Get(ctx, client.ObjectKey{Namespace: name.Namespace, Name: name.Name}, cluster); err != nil {
		return err
	}
	plan := &backupsv1alpha1.Plan{ObjectMeta: name}
	uid := string(cluster.UID)
	due := time.Now().UTC().Add(12 * time.Hour)
	plan.Annotations = map[string]string{
		"cozy-etcd.io/changeLog.enabled": "true", "cozy-etcd.io/changeLog.flushInterval": "1h", "cozy-etcd.io/changeLog.retention": "7d",
	}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: name.Name}
	plan.Spec.BackupClassName = "etcd-s3"
	plan.Spec.Schedule.Cron = fmt.Sprintf("0 %d * * *", due.Hour())
	d := backupstrategy.Destination{
		Endpoint: f.S3.Endpoint, Bucket: f.S3.Bucket, Prefix: "example/" + name.Namespace + "/" + name.Name + "/", Region: f.S3.Region,
		ForcePathStyle: true, CredentialsSecretName: "etcd-backup-credentials",
	}
	backup, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
		Name: name.Name, Namespace: name.Namespace, ApplicationRef: plan.Spec.ApplicationRef,
		PlanRef: &corev1.LocalObjectReference{Name: plan.Name}, Class: "etcd-s3", Strategy: "etcd-s3", Destination: d, Snapshot: "base",
		TakenAt: metav1.Now(), Labels: map[string]string{backupsv1alpha1.LabelVerification: backupsv1alpha1.VerificationVerified},
		Parameters: map[string]string{"proof.level": backupsv1alpha1.VerificationVerified},
		Facts:      backupstrategy.Facts{Version: "3.6.11", ClusterID: "1", ClusterUID: uid, Lineage: uid},
		Artifact: backupsv1alpha1.BackupArtifact{
			URI: d.URI("base"), SizeBytes: int64(len(f.snapshot)), Checksum: fmt.Sprintf("sha256:%x", sha256.Sum256(f.snapshot)),
		},
	})
	if err != nil {
		return err
	}
	backup.Annotations[backupsv1alpha1.AnnotationChangeLog] = fmt.Sprintf(`{"revision":%d}`, baseRevision)
	if err := f.S3.Put(ctx, d.ObjectKey("base"), f.snapshot, nil); err != nil {
		return err
	}
	if err := f.Client.Create(ctx, backup); err != nil {
		return err
	}
	id := changelog.Identity{Namespace: name.Namespace, Application: name.Name, Lineage: uid, ClusterID: "1"}
	l := changelogtest.New(f.b, changelog.In(f.bucket, d.Prefix), id, baseRevision-1, time.Now().Add(-time.Hour))
	l.Add(changelog.Revision{Number: baseRevision + 1, Received: time.Now(), Events: []changelog.Event{changelogtest.Put("/k", "v", 1, 1)}})
	l.Flush(baseRevision+1, time.Now().Add(time.Second))
	f.logs[i] = openLog{Head: l.Head, ClusterUID: cluster.UID, Destination: d}
	state := stateOf(i)
	state.Labels = map[string]string{"cozy-etcd.io/change-log": "true"}
	state.Data = map[string]string{"namespace": name.Namespace, "application": name.Name, "logs": f.encodeLogs(i)}
	if err := f.Client.Create(ctx, state); err != nil {
		return err
	}
	return f.Client.Create(ctx, plan)
}

func stateOf(i int) *corev1.ConfigMap {
	sum := sha256.Sum256([]byte(tenantOf(i) + "/" + nameOf(i)))
	name := fmt.Sprintf("change-log-%s-%x", tenantOf(i), sum[:8])
	return &corev1.ConfigMap{Namespace: harness.SystemNamespace, Name: name}
}

func (f *loggedFleet) encodeLogs(i int) string {
	raw, err := json.Marshal(map[string]any{"open": f.logs[i]})
	require.NoError(f.b, err)
	return string(raw)
}

// moveHead records that an etcd has had nothing to log until now.
func (f *loggedFleet) moveHead(ctx context.Context, i int) error {
	f.logs[i].Head.Through = time.Now().UTC()
	f.logs[i].Head.Revision++
	patch, err := json.Marshal(map[string]any{"data": map[string]string{"logs": f.encodeLogs(i)}})
	if err != nil {
		return err
	}
	return f.Client.Patch(ctx, stateOf(i), client.RawPatch(types.MergePatchType, patch))
}

// awaitMirrored waits until the mirror has the segment of each log.
func (f *loggedFleet) awaitMirrored(b *testing.B, c *harness.Controller) {
	b.Helper()
	offsite := s3.New(s3.Config{
		Endpoint: f.S3.Endpoint, Bucket: offsiteBucket, Region: f.S3.Region, ForcePathStyle: true,
		AccessKeyID: f.S3.AccessKey, SecretAccessKey: f.S3.SecretKey,
	})
	n := f.applications
	for previous, end := -1, time.Now(); ; time.Sleep(time.Second + time.Duration(n)*10*time.Millisecond) {
		segments := 0
		for _, err := range offsite.List(b.Context(), "~changelog/segments/") {
			require.NoError(b, err)
			segments++
		}
		select {
		case <-c.Done():
			b.Fatalf("the controller exited: %v\n%s", c.Err(), c.LogTail(4096))
		default:
		}
		if segments == n {
			break
		}
		if segments > previous { // a busy machine is slow, so only a lack of progress counts
			previous = segments
			end = time.Now().Add(10 * time.Minute)
		}
		require.True(b, time.Now().Before(end), "the mirror has %d of %d segments. The controller's log:\n%s", segments, n, c.LogTail(4096))
	}
}

// awaitCurrent waits until each Plan reports a current log, and the mirror has its copies.
func (f *loggedFleet) awaitCurrent(b *testing.B, c *harness.Controller) {
	b.Helper()
	if f.mirrored {
		f.awaitMirrored(b, c)
	}
	notCurrent := func(p backupsv1alpha1.Plan) bool {
		return !meta.IsStatusConditionTrue(p.Status.Conditions, backupsv1alpha1.ConditionChangeLog)
	}
	for end := time.Now().Add(15 * time.Minute); ; time.Sleep(20 * time.Second) {
		plans := &backupsv1alpha1.PlanList{}
		require.NoError(b, f.Client.List(b.Context(), plans))
		if !slices.ContainsFunc(plans.Items, notCurrent) {
			return
		}
		require.True(b, time.Now().Before(end), "not all logs are current. The controller's log:\n%s", c.LogTail(4096))
	}
}

// awaitQuiet waits until nothing is queued and only Leases were written for 15 seconds, and returns the other writes so far.
func (f *loggedFleet) awaitQuiet(b *testing.B, c *harness.Controller) int {
	b.Helper()
	for previous, end := -1, time.Now().Add(10*time.Minute); ; time.Sleep(15 * time.Second) {
		_, writes := f.apiWrites(b)
		if writes == previous && sum(b, c.Metrics, `workqueue_depth\{.*\}`) == 0 {
			return writes
		}
		require.True(b, time.Now().Before(end), "the controller keeps working:\n%s", c.LogTail(4096))
		previous = writes
	}
}
