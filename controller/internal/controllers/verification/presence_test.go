package verification

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/mirror"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// fakeBucket has one object for each Backup, under its name. It also fakes the order in which the Backups were created, because
// the API server records only seconds.
type fakeBucket struct {
	*fixture
	client.Reader
	backups map[string]*backupsv1alpha1.Backup
	order   map[string]int
	errs    map[string]error
	heads   map[string]int
}

func (f *fakeBucket) Source(_ context.Context, b *backupsv1alpha1.Backup) (location.Source, error) {
	return location.Source{Key: b.Name}, nil
}

func (f *fakeBucket) CheckExists(_ context.Context, _ string, source location.Source, _ snapshotinfo.StagedSnapshot) error {
	f.heads[source.Key]++
	return f.errs[source.Key]
}

func (f *fakeBucket) CheckReadable(
	ctx context.Context, namespace string, source location.Source, wanted snapshotinfo.StagedSnapshot,
) error {
	return f.CheckExists(ctx, namespace, source, wanted)
}

func (f *fakeBucket) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	err := f.Reader.List(ctx, list, opts...)
	items := list.(*metav1.PartialObjectMetadataList).Items
	for i := range items {
		items[i].CreationTimestamp = metav1.Unix(int64(f.order[items[i].Name]), 0)
	}
	return err
}

// newFakeBucket creates checked Backups, oldest first, and lets the controller see their namespace.
func newFakeBucket(t *testing.T, names ...string) *fakeBucket {
	t.Helper()
	w := newFixture(t)
	f := &fakeBucket{
		fixture: w, Reader: w.r.Cached,
		backups: map[string]*backupsv1alpha1.Backup{}, order: map[string]int{}, errs: map[string]error{}, heads: map[string]int{},
	}
	w.r.Sources = f
	w.r.Objects = f
	w.r.Cached = deps.Cached{Reader: f}
	for i, name := range names {
		f.order[name] = i
		f.backups[name] = w.stored(name)
	}
	clear(f.heads)
	w.writes.Store(0)
	f.step()
	require.Empty(t, f.heads, "a start of the controller causes no request")
	return f
}

// step reconciles the namespace, and moves the clock to its next reconcile.
func (f *fakeBucket) step() {
	f.t.Helper()
	result, err := f.r.probeNamespace(f.t.Context(), f.request())
	require.NoError(f.t, err)
	f.now = f.now.Add(result.RequeueAfter)
}

func (f *fakeBucket) runFor(period time.Duration) {
	f.t.Helper()
	for end := f.now.Add(period); f.now.Before(end); {
		f.step()
	}
	for _, b := range f.backups {
		f.read(b)
	}
}

func (f *fakeBucket) createPlan(of *backupsv1alpha1.Backup) {
	f.t.Helper()
	plan := &backupsv1alpha1.Plan{Namespace: f.namespace, Name: "nightly"}
	plan.Spec.ApplicationRef = of.Spec.ApplicationRef
	plan.Spec.BackupClassName = "class"
	require.NoError(f.t, f.r.Create(f.t.Context(), plan))
}

func (f *fakeBucket) level(name string) string {
	return f.backups[name].Labels[backupsv1alpha1.LabelVerification]
}

func TestProbesOfPresentObjectsWriteNothing(t *testing.T) {
	f := newFakeBucket(t, "old", "assessed", "new")
	f.r.NewestBackups = func(context.Context, string) ([]string, error) { return []string{"assessed"}, nil }
	f.runFor(2 * roundInterval)
	f.now = f.now.Add(24*time.Hour - 3*roundInterval) // the last round of the day makes up for those before it
	f.step()
	require.Equal(t, map[string]int{"old": 1, "assessed": 3, "new": 3}, f.heads)
	require.Zero(t, f.writes.Load())
}

func TestAnOlderBackupWhoseObjectExpiredFailsWithinADay(t *testing.T) {
	f := newFakeBucket(t, "old", "new")
	f.errs["old"] = store.Failed("HEAD", store.ErrNotFound, "")
	f.now = f.now.Add(24 * time.Hour)
	f.runFor(roundInterval)
	require.Equal(t, backupsv1alpha1.BackupFailed, f.backups["old"].Status.Phase)
	require.Equal(t, "Stored", f.level("new"))
}

func TestAWrongIdentityShowsOnAllBackupsInOneRound(t *testing.T) {
	f := newFakeBucket(t, "old", "middle", "new")
	for _, b := range f.backups {
		b.Status.Artifact.URI = "s3://b/a/~11111111-1111-4111-8111-111111111111/s.db.zst.age"
		require.NoError(t, f.r.Update(t.Context(), b))
	}
	wrong := fault.Terminalf(backupsv1alpha1.ReasonCredentialsSecretInvalid, "no identity decrypts it")
	for _, errs := range []map[string]error{{"old": wrong, "middle": wrong, "new": wrong}, {"middle": wrong}} {
		f.errs = errs
		f.runFor(roundInterval)
		for name, b := range f.backups {
			require.Equal(t, errs[name] != nil, deletionmark.IsUndecryptable(b), name)
			require.True(t, deletionmark.IsUsable(b), "%s does not count as corrupt", name)
		}
	}
}

func TestAnArchivedBackupDoesNotHideAMissingOne(t *testing.T) {
	f := newFakeBucket(t, "archived", "missing", "new")
	f.errs["archived"] = store.Failed("GET", store.ErrRefused, "the object is archived")
	f.errs["missing"] = store.Failed("HEAD", store.ErrNotFound, "")
	f.now = f.now.Add(24 * time.Hour)
	f.runFor(roundInterval)
	require.Equal(t, "Failed", f.level("missing"))
	f.requireState(f.backups["archived"], "Stored", "Ready", map[string]string{"Ready": good, "Stored": good})
}

func TestAnEmptiedBucketFailsAllBackupsAndCausesOneRetake(t *testing.T) {
	f := newFakeBucket(t, "b1", "b2", "b3")
	f.createPlan(f.backups["b1"])
	for name := range f.backups {
		f.errs[name] = store.Failed("HEAD", store.ErrNotFound, "")
	}
	f.runFor(2 * confirmAfter)
	require.Equal(t, []string{"Failed", "Failed", "Failed"}, []string{f.level("b1"), f.level("b2"), f.level("b3")})
	var jobs backupsv1alpha1.BackupJobList
	require.NoError(t, f.r.List(t.Context(), &jobs, client.InNamespace(f.namespace)))
	require.Len(t, jobs.Items, 1)

	f.dequeue(f.backups["b1"])
	require.Zero(t, f.reads, "no worker is started for an object that is still missing")
}

// recordCopy gives a Backup a copy in a mirror, which may have been deleted since.
func (f *fakeBucket) recordCopy(name string, mirrorExists bool) {
	f.t.Helper()
	b := f.backups[name]
	f.read(b)
	record := mirroring.Record{Mirror: "offsite", State: mirrorv1alpha1.StateCopied}
	record.Stored.Name = mirror.Name{
		Namespace: f.namespace, Application: "etcd", Lineage: "0b7a1f0e-0000-4000-8000-000000000000",
		Time: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), ID: "0123456789abcdef",
	}
	mirroring.SetRecords(b, []mirroring.Record{record}, func(string) bool { return mirrorExists })
	require.NoError(f.t, f.r.Update(f.t.Context(), b))
	require.Len(f.t, mirroring.CopiesOf(b), 1)
}

func TestBackupsWithACopyStayUsableWhenTheBucketIsEmptied(t *testing.T) {
	f := newFakeBucket(t, "old", "new")
	f.createPlan(f.backups["new"])
	for name := range f.backups {
		f.recordCopy(name, true)
		f.errs[name] = store.Failed("HEAD", store.ErrNotFound, "")
	}
	f.runFor(2 * roundInterval)
	for name, b := range f.backups {
		require.True(t, deletionmark.IsUsable(b), "a restore to a time and an undelete can choose Backup %s", name)
		f.requireState(b, "Stored", "Ready", map[string]string{
			"Ready": good, "Stored": "Unknown ObjectNotFound", "Mirrored": "True Copied",
		})
	}
	var jobs backupsv1alpha1.BackupJobList
	require.NoError(t, f.r.List(t.Context(), &jobs, client.InNamespace(f.namespace)))
	require.Len(t, jobs.Items, 1, "the newest is retaken")

	f.writes.Store(0)
	clear(f.heads)
	f.runFor(4 * roundInterval)
	require.Zero(t, f.writes.Load())
	require.LessOrEqual(t, f.heads["old"], 1, "only its daily probe")

	f.recordCopy("old", false)
	delete(f.errs, "new")
	f.now = f.now.Add(24 * time.Hour)
	f.runFor(3 * roundInterval)
	require.Equal(t, "Failed", f.level("old"), "its mirror is gone")
	f.requireState(f.backups["new"], "Stored", "Ready", map[string]string{"Ready": good, "Stored": good, "Mirrored": "True Copied"})
}

func TestARotationOfTheCredentialsChangesNoBackup(t *testing.T) {
	f := newFakeBucket(t, "b")
	f.r.UncachedObjects = f
	refreshes := 0
	f.r.RefreshCredentials = func(context.Context, string, backupstrategy.Destination) error {
		refreshes++
		clear(f.errs)
		return nil
	}
	f.errs["b"] = store.Failed("HEAD", store.ErrUnauthorized, "")
	f.runFor(3 * roundInterval)
	require.Zero(t, f.writes.Load())
	require.Equal(t, 1, refreshes)
}

func TestAMissingObjectIsLookedForShortlyBeforeRetentionMayDeleteItsBackup(t *testing.T) {
	f := newFakeBucket(t, "b")
	b := f.backups["b"]
	f.errs["b"] = store.Failed("HEAD", store.ErrNotFound, "")
	f.runFor(2 * confirmAfter)
	failedAt := meta.FindStatusCondition(b.Status.Conditions, backupsv1alpha1.ConditionReady).LastTransitionTime.Time
	f.now = failedAt.Add(13 * time.Hour)
	f.dequeue(b)
	next, err := time.Parse(time.RFC3339, b.Annotations[backupsv1alpha1.AnnotationNextVerification])
	require.NoError(t, err)
	require.WithinRange(t, next, failedAt.Add(22*time.Hour), failedAt.Add(24*time.Hour))
}

func TestOneFailedProbeChangesNothing(t *testing.T) {
	for _, failure := range []error{store.ErrUnavailable, store.ErrNotFound} {
		f := newFakeBucket(t, "b")
		f.errs["b"] = store.Failed("HEAD", failure, "")
		f.step()
		require.Equal(t, 1, f.heads["b"])
		clear(f.errs)
		f.runFor(2 * roundInterval)
		require.Zero(t, f.writes.Load())
	}
}

func TestAnOutageOfTheStoreIsWrittenOnceAndClearedOnce(t *testing.T) {
	f := newFakeBucket(t, "old", "new")
	for port := range 4 {
		f.errs["new"] = store.Failed("HEAD", store.ErrUnavailable, fmt.Sprint("connection from port ", port))
		f.errs["old"] = f.errs["new"]
		f.runFor(roundInterval)
	}
	f.requireState(f.backups["new"], "Stored", "Ready", map[string]string{"Ready": good, "Stored": "Unknown StoreUnavailable"})
	require.EqualValues(t, 1, f.writes.Load())

	clear(f.errs)
	f.r.probeStates.Clear() // as after a restart
	f.runFor(2 * roundInterval)
	f.requireState(f.backups["new"], "Stored", "Ready", map[string]string{"Ready": good, "Stored": good})
	require.EqualValues(t, 2, f.writes.Load())
}

func TestRoundsAreSpreadOverTheirInterval(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	perSecond := map[time.Duration]int{}
	for i := range 2000 {
		_, next := roundOf(fmt.Sprint("tenant-", i), start)
		require.WithinRange(t, next, start.Add(time.Millisecond), start.Add(roundInterval))
		perSecond[next.Sub(start).Truncate(time.Second)]++
	}
	for second, rounds := range perSecond {
		require.LessOrEqual(t, rounds, 25, second)
	}
}

func TestRoundsThatWereSkippedKeepTheirTurns(t *testing.T) {
	turns := 0
	for last := int64(0); last < roundsPerDay; last += 3 {
		if hasTurn(types.UID("uid"), last, last+3) {
			turns++
		}
	}
	require.Equal(t, 1, turns)
}
