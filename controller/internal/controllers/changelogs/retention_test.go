package changelogs

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults"
	"github.com/cozy-etcd/cozy-etcd/tests/env/faults/mortallog"
)

const (
	logRetention = "cozy-etcd.io/changeLog.retention"
	day          = 24 * time.Hour
)

// threeBases has the bases first, second and third, each followed by one segment. All are from the present, so once the clock is more
// than the retention ahead, the third is the newest one before it.
func threeBases(t *testing.T, server *etcdserver.Server) *fixture {
	t.Helper()
	f := newFixture(t, server)
	f.converge()
	f.startLog()
	for _, name := range []string{"first", "second", "third"} {
		f.backUp(name)
		f.put("/a", name, name)
		f.flush()
	}
	_, err := f.r.Reconcile(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)
	return f
}

// after moves the clock and the head, and returns the message of the Plan's condition.
func (f *fixture) after(d time.Duration) string {
	f.Helper()
	f.ahead += d
	f.flush()
	return f.expect(backupsv1alpha1.ReasonChangeLogCurrent)
}

func (f *fixture) backup(name string) *backupsv1alpha1.Backup {
	f.Helper()
	b := &backupsv1alpha1.Backup{ObjectMeta: f.meta(name)}
	require.NoError(f, f.Get(f.Context(), client.ObjectKeyFromObject(b), b))
	return b
}

// read reads the log from a Backup to its end, as a restore does.
func (f *fixture) read(name string) error {
	keys := f.log.Signer.Keys()
	base, err := changelog.FindBase(f.Context(), f.log.Dir, keys, f.key.Namespace, f.backup(name).Status.Artifact.Checksum)
	if err == nil {
		_, err = changelog.Read(f.Context(), f.log.Dir, keys, f.key.Namespace, base, &f.log.Head, changelog.Target{Latest: true}, nil)
	}
	return err
}

func (f *fixture) requireOnlyTheThirdBase(context ...any) {
	f.Helper()
	require.Len(f, f.stored("bases/"), 1, context...)
	require.Len(f, f.stored(f.log.Head.LogID), 1, context...)
	require.NoError(f, f.read("third"), context...)
	for _, name := range []string{"first", "second"} {
		require.NotContains(f, f.backup(name).Annotations, backupsv1alpha1.AnnotationChangeLog, context...)
		require.ErrorIs(f, f.read(name), changelog.ErrNoLog, context...)
		exists, err := f.env.S3.Exists(f.Context(), f.key.Namespace+"/etcd/"+name+".db")
		require.NoError(f, err)
		require.True(f, exists, context...)
	}
}

func TestRetentionDeletesTheOldLogAndKeepsTheSnapshots(t *testing.T) {
	f := threeBases(t, startEtcd(t))
	all := f.stored("")
	assert.NotContains(t, f.after(3*day), "retention")
	assert.False(t, f.base("third").Retained, "unset, nothing changes")

	f.annotatePlan(logRetention, "7d")
	assert.Contains(t, f.after(0), "changeLog.retention is 1w. Restorable")
	assert.True(t, retentionpolicy.RetainedByLog(f.backup("first")))
	result, err := f.r.applyRetention(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)
	assert.InDelta(t, 4*24, result.RequeueAfter.Hours(), 1, "when the first base passes the cutoff")

	f.annotatePlan(logRetention, "1d")
	assert.Contains(t, f.after(0), "Restorable: "+text.Time(f.base("third").Start)+" to now")
	assert.NotZero(t, f.base("first").Expires)
	f.annotatePlan(logRetention, "1y")
	f.after(2 * time.Hour)
	assert.Zero(t, f.base("first").Expires, "the mistake was corrected before anything was deleted")

	f.annotatePlan(logRetention, "1d")
	f.annotatePlan("cozy-etcd.io/retention.dryRun", "true")
	f.after(0)
	assert.Contains(t, f.after(2*time.Hour), "the older log is kept, because the retention rules")
	assert.False(t, f.base("first").Retained)
	f.annotatePlan("cozy-etcd.io/retention.dryRun", "false")
	f.annotatePlan(logRetention, "1 moon")
	assert.Contains(t, f.expect(backupsv1alpha1.ReasonChangeLogInvalid), logRetention)
	assert.True(t, f.base("third").Retained, "an invalid value keeps the running one")
	assert.Zero(t, f.base("first").Expires)

	f.annotatePlan(logRetention, "1d")
	f.after(0)
	f.after(retentionpolicy.NoticePeriod - time.Minute)
	require.Equal(t, all, f.stored(""))
	require.NoError(t, f.read("first"))
	f.after(time.Minute)
	f.requireOnlyTheThirdBase()
	_, err = f.r.findHoles(t.Context(), reconcile.Request{NamespacedName: f.key})
	require.NoError(t, err)
	assert.Empty(t, f.state().Ledger.Holes)

	f.annotatePlan(logRetention, "0")
	f.after(0)
	assert.False(t, f.base("third").Retained)
}

func TestNoBaseLosesItsProtectionWhileASettingIsInvalid(t *testing.T) {
	f := threeBases(t, startEtcd(t))
	const maxCount = "cozy-etcd.io/retention.maxCount"
	requireProtected := func() {
		t.Helper()
		f.ahead += 2 * retentionpolicy.NoticePeriod
		f.flush()
		f.converge()
		for _, name := range []string{"first", "second"} {
			require.True(t, f.base(name).Retained, name)
			require.Zero(t, f.base(name).Expires, name)
		}
	}
	f.annotatePlan(logRetention, "7d")
	f.after(3 * day)
	f.annotatePlan(logRetention, "1d")
	f.after(0)
	require.NotZero(t, f.base("first").Expires)

	f.annotatePlan(logRetention, "1 month")
	requireProtected()

	f.annotatePlan(logRetention, "0")
	f.annotatePlan(maxCount, "many")
	requireProtected()

	f.annotatePlan(maxCount, "1")
	f.after(0)
	require.False(t, f.base("first").Retained)
}

func TestTheOldLogWaitsForRestoresAndMirrorsAndNeedsASignedBase(t *testing.T) {
	f := threeBases(t, startEtcd(t))
	f.annotatePlan(logRetention, "1d")
	f.after(2 * day)
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: f.meta("undelete")}
	job.Spec.BackupRef.Name = "third"
	require.NoError(t, f.Create(t.Context(), job))
	second := f.backup("second")
	mirroring.SetRecords(second, []mirroring.Record{{
		Mirror: "m", State: mirrorv1alpha1.StatePending, HoldUntil: time.Now().Add(3 * day),
	}}, func(string) bool { return true })
	require.NoError(t, f.Update(t.Context(), second))
	f.after(2 * time.Hour)
	require.NoError(t, f.read("first"), "the restore may have chosen it")

	require.NoError(t, f.Delete(t.Context(), job))
	prefix := "bases/" + strings.TrimPrefix(f.backup("third").Status.Artifact.Checksum, "sha256:")[:16]
	for _, name := range []string{"changelog/" + f.stored(prefix)[0], "third.db"} {
		key := f.key.Namespace + "/etcd/" + name
		content, err := f.env.S3.Get(t.Context(), key)
		require.NoError(t, err)
		require.NoError(t, f.env.S3.Delete(t.Context(), key))
		f.after(0)
		require.NoError(t, f.read("first"), "the third base cannot take over without %s", name)
		require.NoError(t, f.env.S3.Put(t.Context(), key, content, nil))
	}

	f.after(0)
	require.ErrorIs(t, f.read("first"), changelog.ErrNoLog)
	require.NoError(t, f.read("second"), "the mirror lacks it")
	f.after(day)
	require.NoError(t, f.read("second"), "the notice period starts when the wait for the mirror has ended")
	f.after(retentionpolicy.NoticePeriod)
	f.requireOnlyTheThirdBase()
}

func TestAnAnnotationCannotTrimTheLogOfAnEarlierNamespace(t *testing.T) {
	f := threeBases(t, startEtcd(t))
	rs, err := f.r.observeRetention(t.Context(), f.key)
	require.NoError(t, err)
	earlier := *rs.state.Logs.Open
	earlier.Destination.Private = true
	earlier.Destination = earlier.Destination.OfNamespace("22222222-2222-4222-8222-222222222222")
	err = f.r.trimLog(t.Context(), rs, earlier, earlier.Head.Revision+1, rs.bases)
	require.ErrorContains(t, err, "names it but is in another folder")
}

// After a kill, the setting is also raised. A base then either has its whole log, or is no base any more.
func TestRetentionKilledAfterEachWrite(t *testing.T) {
	server := startEtcd(t)
	writes := 0
	for dead := true; dead; {
		writes++
		f := threeBases(t, server)
		f.annotatePlan(logRetention, "1d")
		f.ahead = 2 * day
		request := reconcile.Request{NamespacedName: f.key}
		victim := mortallog.New(f, writes)
		_, err := f.r.Reconcile(t.Context(), request)
		require.NoError(t, err)
		for range 2 {
			_, _ = f.reconciler(victim, mortalStore{f.verifier, victim}).applyRetention(t.Context(), request)
			f.ahead += retentionpolicy.NoticePeriod
		}
		dead = errors.Is(victim.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: f.meta("alive")}), faults.ErrDead)

		f.annotatePlan(logRetention, "1y")
		f.after(0)
		if f.base("first").LogID == "" {
			f.requireOnlyTheThirdBase("killed after write %d", writes)
		} else {
			require.NoError(t, f.read("first"), "killed after write %d", writes)
		}
		f.annotatePlan(logRetention, "1d")
		f.after(0)
		f.after(retentionpolicy.NoticePeriod)
		f.requireOnlyTheThirdBase("killed after write %d", writes)
	}
	require.Greater(t, writes, 10)
}

// weekOf has a retention of seven days, and bases that were taken 12, 10, 8, 6 and 1 days ago. The first is of a log that has ended.
func weekOf(edit func(e *observedEtcd, backups []backupsv1alpha1.Backup)) *retentionState {
	cluster := &unstructured.Unstructured{}
	cluster.SetUID("u")
	logAt := func(id, cause string, age time.Duration) changelogstate.Log {
		return changelogstate.Log{Cause: cause, Head: changelog.Head{Identity: changelog.Identity{LogID: id}, Revision: 99, Through: noon.Add(-age)}}
	}
	e := &observedEtcd{
		now: noon, cluster: cluster,
		plans: []planSettings{{plan: goldPlan(), Enabled: true, Retention: 7 * day}},
		state: changelogstate.State{Logs: changelogstate.Logs{
			Open: new(logAt("open", "", 0)), Ended: []changelogstate.Log{logAt("ended", changelogstate.CauseCompacted, 11*day)},
		}},
	}
	backups := make([]backupsv1alpha1.Backup, 5)
	for i, days := range []int{12, 10, 8, 6, 1} {
		b := &backups[i]
		b.Name = fmt.Sprint("b", i)
		b.Spec.PlanRef = &corev1.LocalObjectReference{Name: "nightly"}
		b.Status.Phase = backupsv1alpha1.BackupReady
		b.Spec.ApplicationRef.Name = "etcd"
		b.Spec.DriverMetadata = backupstrategy.Facts{ClusterUID: "u"}.Metadata()
		setBase(b, func(base *changelogstate.Base) {
			base.LogID = "open"
			base.Revision = int64(10 + i)
			base.Start = noon.Add(-time.Duration(days) * day)
		})
	}
	setBase(&backups[0], func(base *changelogstate.Base) { base.LogID = "ended" })
	edit(e, backups)
	return newRetentionState(e, backups)
}

func setBase(b *backupsv1alpha1.Backup, edit func(*changelogstate.Base)) {
	base, _ := changelogstate.BaseOf(b)
	edit(&base)
	metav1.SetMetaDataAnnotation(&b.ObjectMeta, backupsv1alpha1.AnnotationChangeLog, base.Annotation())
}

func TestWhichBasesExpire(t *testing.T) {
	type backups = []backupsv1alpha1.Backup
	shared := retentionpolicy.SharedRunName("nightly", noon)
	another := func(retention time.Duration) func(*observedEtcd, backups) {
		return func(e *observedEtcd, _ backups) {
			e.plans = append(e.plans, planSettings{plan: goldPlan(), Enabled: true, Retention: retention})
		}
	}
	annotated := func(i int, name, value string) func(*observedEtcd, backups) {
		return func(_ *observedEtcd, b backups) { b[i].Annotations[name] = value }
	}
	// x expires, R is retained, and - is left to the Plan's retention rules.
	for name, c := range map[string]struct {
		want string
		edit func(*observedEtcd, backups)
	}{
		"the newest base before the cutoff stays": {"xxRRR", func(*observedEtcd, backups) {}},
		"a pin keeps only the snapshot":           {"xxRRR", annotated(1, backupsv1alpha1.AnnotationRemove, "false")},
		"that base is being deleted":              {"xRRRR", annotated(2, backupsv1alpha1.AnnotationRemove, "true")},
		"it is damaged":                           {"xRRRR", func(_ *observedEtcd, b backups) { b[2].Status.Phase = backupsv1alpha1.BackupFailed }},
		"it failed its audit": {"xRRRR", func(_ *observedEtcd, b backups) {
			setBase(&b[2], func(base *changelogstate.Base) { base.Audit = changelogstate.AuditMismatch })
		}},
		"descendants took it": {"xR-RR", func(_ *observedEtcd, b backups) { b[2].Name = shared }},
		"descendants took the only base after a gap": {"xxRRR", func(_ *observedEtcd, b backups) {
			b[4].Name = shared
			setBase(&b[4], func(base *changelogstate.Base) { base.LogID = "next" })
		}},
		"no Backup for a long time": {"xxxxR", func(e *observedEtcd, _ backups) { e.now = noon.Add(100 * day) }},
		"all are recent":            {"RRRRR", func(e *observedEtcd, _ backups) { e.plans[0].Retention = 30 * day }},
		"the longest one applies":   {"xRRRR", another(9 * day)},
		"another Plan sets none":    {"--RRR", another(0)},
		"unset":                     {"-----", func(e *observedEtcd, _ backups) { e.plans[0].Retention = 0 }},
		"the log is off":            {"-----", func(e *observedEtcd, _ backups) { e.plans[0].Enabled = false }},
		"the etcd is gone":          {"-----", func(e *observedEtcd, _ backups) { e.cluster = nil }},
		"it was recreated empty":    {"RRRRR", func(e *observedEtcd, _ backups) { e.cluster.SetUID("v") }},
		"an earlier lineage": {"-xRRR", func(_ *observedEtcd, b backups) {
			b[0].Spec.DriverMetadata = backupstrategy.Facts{ClusterUID: "t"}.Metadata()
		}},
		"the head is lost":                   {"-xRRR", func(e *observedEtcd, _ backups) { e.state.Logs.Ended = nil }},
		"the ended log reaches after cutoff": {"-xRRR", func(e *observedEtcd, _ backups) { e.state.Logs.Ended[0].Head.Through = noon }},
	} {
		got := ""
		for _, m := range weekOf(c.edit).desiredAnnotations() {
			switch {
			case !m.Expires.IsZero():
				got += "x"
			case m.Retained:
				got += "R"
			default:
				got += "-"
			}
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestWhichRestoresKeepAnExpiredLog(t *testing.T) {
	r := weekOf(func(_ *observedEtcd, backups []backupsv1alpha1.Backup) {
		for i := range 2 {
			setBase(&backups[i], func(base *changelogstate.Base) { base.Expires = noon.Add(-time.Minute) })
		}
	})
	require.EqualValues(t, 100, r.keptFrom(r.state.Logs.Ended[0], nil), "nothing is kept of the ended log")
	for name, c := range map[string]struct {
		job, backup string
		age         time.Duration
		phase       backupsv1alpha1.RestoreJobPhase
		from        int64
	}{
		"it names the base":          {"r", "b1", 0, "", 11},
		"it began during the notice": {"r", "b4", time.Hour, "", 11},
		"it began afterwards":        {"r", "b4", 0, "", 12},
		"it has ended":               {"r", "b1", time.Hour, backupsv1alpha1.RestoreJobFailed, 12},
		"of another application":     {"r", "postgres", time.Hour, "", 12},
		"of a descendant":            {backupsv1alpha1.DelegateName("child/r"), "b1", 0, "", 12},
	} {
		job := backupsv1alpha1.RestoreJob{Name: c.job, CreationTimestamp: metav1.NewTime(noon.Add(-c.age))}
		job.Spec.BackupRef.Name = c.backup
		job.Status.Phase = c.phase
		assert.Equal(t, c.from, r.keptFrom(*r.state.Logs.Open, []backupsv1alpha1.RestoreJob{job}), name)
	}
}

func TestARoutineListingDoesNotGrowWithTheLog(t *testing.T) {
	bucket := storetest.NewMemory()
	listed := 0
	l := changelogtest.New(t, changelog.In(bucket, ""), changelog.Identity{}, 0, noon)
	var segments []string
	for n := int64(1); n <= 1000; n++ { // one a day
		at := noon.Add(time.Duration(n) * day)
		l.Add(changelog.Revision{Number: n, Received: at, Events: []changelog.Event{changelogtest.Put("/k", "v", 1, n)}})
		segments = append(segments, l.Flush(n, at))
	}
	bucket.Fail = func(string, string) error { listed++; return nil }
	intact := func(slice int64) bool {
		ok, err := samplesComplete(t.Context(), l.Dir, l.Keys, l.Head, samplesOf(l.Head, 0, func(int64) int64 { return slice }))
		require.NoError(t, err)
		return ok
	}
	require.True(t, intact(50))
	require.Less(t, listed, 60)
	assert.Nil(t, samplesOf(l.Head, 980, nil), "a short log is listed in full")
	last := samplesOf(l.Head, 0, func(n int64) int64 { return n - 1 })
	assert.GreaterOrEqual(t, last[1].to, last[2].after, "every segment is in some sample")

	require.NoError(t, l.Dir.Delete(t.Context(), segments[360]))
	assert.False(t, intact(50))
	assert.True(t, intact(10))
	require.NoError(t, l.Dir.Delete(t.Context(), segments[0]))
	assert.False(t, intact(10), "a lifecycle rule deletes the oldest first")
}

func TestABaseThatWaitsForAMirrorKeepsItsProtection(t *testing.T) {
	f := threeBases(t, startEtcd(t))
	first := f.backup("first")
	pending := mirroring.Record{Mirror: "m", State: mirrorv1alpha1.StatePending, HoldUntil: time.Now().Add(7 * day)}
	mirroring.SetRecords(first, []mirroring.Record{pending}, func(string) bool { return true })
	require.NoError(t, f.Update(t.Context(), first))
	f.annotatePlan(logRetention, "7d")
	f.after(3 * day)

	f.annotatePlan(logRetention, "1d")
	f.after(0)
	require.True(t, f.base("first").Retained)
	require.Zero(t, f.base("first").Expires)
}
