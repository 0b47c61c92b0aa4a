package restorejob

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/report"
)

func dryJob(name string) *backupsv1alpha1.RestoreJob {
	job := newJob(name)
	job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"dryRun":true}`)}
	return job
}

// setupDryRun creates a cluster with a known difference from the snapshot, and a dry run for it.
func (f *fixture) setupDryRun(job string) {
	f.t.Helper()
	backup := newBackup()
	backup.Spec.TakenAt = metav1.NewTime(time.Now().Add(-time.Hour))
	f.create(newRelease(), backup, dryJob(job))
	f.apply(chartCluster(f.ns, true))
	f.ops.up()
	f.liveKeys = []string{"/registry/pods/a/new1", "/registry/pods/a/new2", "/late/configmaps/x", "/kept/configmaps/x"}
	f.facts = database.Facts{
		Keys: database.Count{Keys: 7, Bytes: 70}, Roots: map[string]int64{"kept": 3, "dropped": 4}, Kubernetes: []string{"dropped", "kept"},
		Prefixes: map[string]database.Count{"/kept/configmaps": {Keys: 3}, "/dropped/secrets": {Keys: 4}},
	}
}

func (f *fixture) requireOnlyDryRunWrites(before string) {
	f.t.Helper()
	require.Equal(f.t, before, f.resourceVersions())
	for _, w := range f.writes {
		if strings.HasSuffix(w, " Lease") {
			continue // the application's lock, which is released
		}
		require.Contains(f.t, []string{
			"patch status RestoreJob", "patch RestoreJob", "create ConfigMap", "update ConfigMap", "patch ConfigMap",
			"delete ConfigMap",
		}, w)
	}
	f.stored.Range(func(key, _ any) bool { f.t.Fatalf("%s is in the store", key); return false })
	require.Empty(f.t, f.checkpoints())
}

// resourceVersions identifies the versions of the objects that a dry run must not change.
func (f *fixture) resourceVersions() string {
	c := f.cluster()
	hr := f.helmRelease()
	return strings.Join([]string{string(c.GetUID()), c.GetResourceVersion(), string(hr.GetUID()), hr.GetResourceVersion()}, " ")
}

func TestDryRunReportsAndTouchesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDryRun("what-if")
	k := f.dataStore()
	schema := func(schema string) func(*kamajiv1alpha1.TenantControlPlane) {
		return func(p *kamajiv1alpha1.TenantControlPlane) {
			p.Spec.DataStore = f.ns
			p.Spec.DataStoreSchema = schema
		}
	}
	k.createControlPlane(f.ns+"-a", "kept", 1, schema("kept"))
	k.createControlPlane(f.ns+"-b", "late", 1, schema("late"))
	k.createControlPlane(f.ns+"-b", "foreign", 1, refersTo("elsewhere"))
	f.setOptions("what-if", map[string]any{"dryRun": true, "emptyControlPlanes": f.ns + "-b/late"})
	before := f.resourceVersions()
	job := f.finish("what-if")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDryRun, condition(job, "Ready"))
	require.Equal(t, "True/"+backupsv1alpha1.ReasonControlPlanesLost, condition(job, "Reported"))
	require.Contains(t, messageOf(job, "Reported"), f.ns+"-b/late")
	require.Empty(t, condition(job, "Deleted"))
	require.Empty(t, condition(job, "ConsumersRestarted"))
	require.Contains(t, f.drainEvents(), "Warning "+backupsv1alpha1.ReasonControlPlanesLost)
	f.requireOnlyDryRunWrites(before)

	r, cm := f.report("what-if")
	require.True(t, metav1.IsControlledBy(cm, job))
	require.True(t, r.DryRun)
	require.Equal(t, report.Snapshot{TakenAt: r.Snapshot.TakenAt, EtcdVersion: "3.6", Revision: 900, Keys: 7, Bytes: 70, ObjectBytes: 20512},
		r.Snapshot)
	require.True(t, r.Snapshot.TakenAt.Equal(&f.backup("good").Spec.TakenAt))
	require.Equal(t, int64(1000), r.Live.Revision)
	require.Equal(t, int64(4), r.Live.Keys)
	require.Empty(t, r.Live.Error)
	require.Equal(t, int64(100), *r.RevisionDistance)
	require.Equal(t, &checkpoint.KeyCounts{
		Keys: 3, Prefixes: []checkpoint.PrefixCount{{Prefix: "/registry/pods", Keys: 2}, {Prefix: "/late/configmaps", Keys: 1}},
	}, r.Deleted)
	require.Equal(t, report.ControlPlanes{
		DataStores: []string{f.ns}, Affected: report.Names{Count: 2, Names: []string{f.ns + "-a/kept", f.ns + "-b/late"}},
		Lost:     report.Names{Count: 1, Names: []string{f.ns + "-b/late"}},
		Replaced: report.Names{Count: 1, Names: []string{f.ns + "-a/kept"}}, Deleted: report.Names{Count: 1, Names: []string{"dropped"}},
		VersionUnknown: report.Names{Count: 1, Names: []string{f.ns + "-a/kept"}},
	}, r.ControlPlanes)
	require.Equal(t, report.Compatibility{
		Compatible: true, InUseBytes: 20480, QuotaBytes: 1 << 30, VolumeBytes: 1 << 30, SnapshotVersion: "3.6", ClusterVersion: "3.6.11",
		SnapshotAuth: new(false),
	}, r.Compatibility)
	require.Zero(t, r.Downtime.Restores)
	require.Contains(t, cm.Data[report.KeyText], "Downtime:  unknown")
	require.NotContains(t, cm.Data[report.KeyJSON]+cm.Data[report.KeyText], "new1", "prefixes only")
}

// If the snapshot does not fit, a dry run fails with the reason, and its report has it too.
func TestDryRunOfASnapshotThatDoesNotFit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDryRun("what-if")
	f.verified.DatabaseBytes = 2 << 30
	f.verified.InUseBytes = 2 << 30
	before := f.resourceVersions()
	job := f.finish("what-if")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonQuotaTooSmall, condition(job, "Ready"))
	f.requireOnlyDryRunWrites(before)
	r, _ := f.report("what-if")
	require.Equal(t, backupsv1alpha1.ReasonQuotaTooSmall, r.Compatibility.Reason)
	require.False(t, r.Compatibility.Compatible)
}

// If no member answers or the listing ends early, the report says so and the dry run still succeeds.
func TestDryRunWithoutALiveAnswer(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDryRun("what-if")
	f.memberStatus = func(string, etcd.Status) (etcd.Status, error) { return etcd.Status{}, errors.New("connection refused") }
	job := f.finish("what-if")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDryRun, condition(job, "Ready"))
	r, cm := f.report("what-if")
	require.Contains(t, r.Live.Error, "connection refused")
	require.Nil(t, r.Deleted)
	require.Nil(t, r.RevisionDistance)
	require.Contains(t, cm.Data[report.KeyText], "not compared")

	f.memberStatus = nil
	f.listError = etcd.ErrCompacted
	f.create(dryJob("again"))
	require.Equal(t, phaseSucceeded, f.finish("again").Status.Phase)
	r, _ = f.report("again")
	require.Contains(t, r.Live.Error, "the list of live keys ended early")
	require.Nil(t, r.Deleted, "a partial listing is not compared")
}

// A dry run for a missing cluster keeps the checkpoint that the spec comes from.
func TestDryRunKeepsAnOlderCheckpoint(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("first")
	f.ops.bootstrapFails = true
	f.run("first", func(j *backupsv1alpha1.RestoreJob) bool { return condition(j, "Deleted") != "" })
	require.Equal(t, phaseFailed, f.finish("first").Status.Phase)
	require.Len(t, f.checkpoints(), 1)
	require.NoError(t, f.admin.Delete(t.Context(), f.cluster()))
	f.create(dryJob("what-if"))
	job := f.finish("what-if")
	require.Equal(t, "True/"+backupsv1alpha1.ReasonDryRun, condition(job, "Ready"), job.Status.Message)
	require.Len(t, f.checkpoints(), 1, "it still has the only copy of the spec")
	r, _ := f.report("what-if")
	require.Equal(t, "there is no live cluster", r.Live.Error)
}

// A restore writes its report before the deletion. The next report includes its downtime.
func TestReportOfARestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("first")
	job := f.finish("first")
	require.Equal(t, phaseSucceeded, job.Status.Phase)
	require.Equal(t, "True/"+backupsv1alpha1.ReasonReported, condition(job, "Reported"))
	second := 0
	for i, w := range f.writes {
		if w == "create ConfigMap" {
			second = i
		}
		if w == "delete EtcdCluster" {
			require.Less(t, second, i)
			require.Positive(t, second)
		}
	}
	f.create(dryJob("next"))
	require.Equal(t, phaseSucceeded, f.finish("next").Status.Phase)
	r, cm := f.report("next")
	require.Equal(t, 1, r.Downtime.Restores)
	require.Contains(t, cm.Data[report.KeyText], "Downtime:  last ")
}

func TestReportOfALongName(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a", 253)
	other := long[:252] + "b"
	for _, name := range []string{long, other, strings.Repeat("a.", 126) + "a", "short"} {
		require.LessOrEqual(t, len(report.ConfigMapName(name)), 253)
		require.Regexp(t, `^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`, report.ConfigMapName(name))
	}
	require.NotEqual(t, report.ConfigMapName(long), report.ConfigMapName(other))
	require.Equal(t, "short-report", report.ConfigMapName("short"))

	f := newFixture(t)
	f.setupDryRun(long)
	require.Equal(t, phaseSucceeded, f.finish(long).Status.Phase)
	r, _ := f.report(long)
	require.Equal(t, long, r.RestoreJob)
}

// A foreign ConfigMap with the report's name is not changed. A dry run fails; a restore continues without a report.
func TestReportNameIsTaken(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDryRun("what-if")
	f.create(&corev1.ConfigMap{Name: "what-if-report"},
		&corev1.ConfigMap{Name: "again-report"})
	before := f.resourceVersions()
	job := f.finish("what-if")
	require.Equal(t, "False/"+backupsv1alpha1.ReasonReportRefused, condition(job, "Ready"))
	require.Contains(t, job.Status.Message, `"what-if-report"`)
	require.Equal(t, before, f.resourceVersions())

	f.create(newJob("again"))
	job = f.finish("again")
	require.Equal(t, phaseSucceeded, job.Status.Phase, job.Status.Message)
	require.Equal(t, "False/"+backupsv1alpha1.ReasonReportRefused, condition(job, "Reported"))
	require.Contains(t, f.drainEvents(), "Warning "+backupsv1alpha1.ReasonReportRefused)
	cm := &corev1.ConfigMap{}
	require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: "again-report"}, cm))
	require.Empty(t, cm.Data)
}

// Transient errors are retried.
func TestReportIsWrittenAfterAFault(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupDryRun("what-if")
	n := 0
	f.failWrite = func(write string, o client.Object) error {
		if _, report := o.(*corev1.ConfigMap); report && write == "create ConfigMap" && o.GetName() == "what-if-report" {
			if n++; n < 3 {
				return apierrors.NewServerTimeout(schema.GroupResource{Resource: "configmaps"}, "create", 1)
			}
		}
		return nil
	}
	require.Equal(t, phaseSucceeded, f.finish("what-if").Status.Phase)
	require.Equal(t, 3, n)
}
