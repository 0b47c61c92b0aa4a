package changelogs

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

// requests returns an etcd with an open log, and a function that reconciles its base and counts the BackupJobs.
func requests(t *testing.T, objects ...client.Object) (*Reconciler, *observedEtcd, func() int) {
	t.Helper()
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(objects...).
		WithIndex(&kamajiv1alpha1.DataStore{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} }).Build()
	e := &observedEtcd{
		key: client.ObjectKey{Namespace: "a", Name: "etcd"}, now: noon,
		plans: []planSettings{{plan: goldPlan(), Enabled: true}},
	}
	r := &Reconciler{Common: depstest.New(c, &events.FakeRecorder{}, func() time.Time { return e.now }), Namespace: "system"}
	s, _, err := changelogstate.Get(t.Context(), c, "system", "a", "etcd")
	require.NoError(t, err)
	s.Assignment = &changelogstate.Assignment{}
	require.NoError(t, r.saveState(t.Context(), e, s))
	e.state.Logs.Open = &changelogstate.Log{Head: changelog.Head{Identity: changelog.Identity{LogID: "open"}, Through: noon.Add(time.Hour)}}
	return r, e, func() int {
		logs := e.state.Logs
		e.state, _, err = changelogstate.Get(t.Context(), c, "system", "a", "etcd")
		require.NoError(t, err)
		e.state.Logs = logs
		require.NoError(t, r.requestBase(t.Context(), e))
		e.state.Logs = logs
		var jobs backupsv1alpha1.BackupJobList
		require.NoError(t, c.List(t.Context(), &jobs))
		return len(jobs.Items)
	}
}

func (e *observedEtcd) addBase(name string, start time.Time) {
	e.backups = append(e.backups, metav1.PartialObjectMetadata{
		Name: name, Annotations: map[string]string{backupsv1alpha1.AnnotationChangeLog: changelogstate.Base{LogID: "open", Start: start}.Annotation()}})
}

func TestNewKeysOfAControlPlaneGetABaseInTheSameLog(t *testing.T) {
	store := &kamajiv1alpha1.DataStore{Name: "a"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd.a.svc:2379"}
	for name, c := range map[string]struct {
		dataStore string
		field     func(*kamajiv1alpha1.TenantControlPlaneStatus) **metav1.Time
		jobs      int
	}{
		"a rotated CA":    {"a", func(s *kamajiv1alpha1.TenantControlPlaneStatus) **metav1.Time { return &s.Certificates.CA.LastUpdate }, 1},
		"a rotated key":   {"a", func(s *kamajiv1alpha1.TenantControlPlaneStatus) **metav1.Time { return &s.Certificates.SA.LastUpdate }, 1},
		"a new one":       {"a", func(s *kamajiv1alpha1.TenantControlPlaneStatus) **metav1.Time { return &s.Storage.Setup.LastUpdate }, 1},
		"on another etcd": {"b", func(s *kamajiv1alpha1.TenantControlPlaneStatus) **metav1.Time { return &s.Storage.Setup.LastUpdate }, 0},
	} {
		cp := &kamajiv1alpha1.TenantControlPlane{Namespace: "child", Name: "prod"}
		cp.Status.Storage.DataStoreName = c.dataStore
		*c.field(&cp.Status) = &metav1.Time{Time: noon}
		r, e, jobs := requests(t, store.DeepCopy(), cp)
		e.addBase("before", noon.Add(-time.Hour))
		require.Zero(t, jobs(), name)
		_, err := r.noteKeys(t.Context(), reconcile.Request{NamespacedName: client.ObjectKeyFromObject(cp)})
		require.NoError(t, err)
		e.now = noon.Add(settleTime)
		require.Equal(t, c.jobs, jobs(), name)
		e.addBase("after", e.now)
		jobs()
		assert.False(t, e.baseOutdated, name)
	}
}

func TestAChangeOfUsersNeedsABaseThatBeganAfterIt(t *testing.T) {
	job := &backupsv1alpha1.BackupJob{Namespace: "a", Name: "slow"}
	job.Spec.PlanRef = &corev1.LocalObjectReference{Name: "nightly"}
	job.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	job.Status.StartedAt = &metav1.Time{Time: noon.Add(-time.Minute)}
	_, e, jobs := requests(t, job)
	e.addBase("slow", noon.Add(time.Minute))
	e.now = noon.Add(2 * time.Minute)
	require.Equal(t, 1, jobs())
	e.state.Logs.Open.AuthChanges = []changelogstate.Period{{To: noon}}
	require.Equal(t, 2, jobs())
}

func TestKeysThatNeverStopChangingAreStoredAtALimitedRate(t *testing.T) {
	var made []changelogstate.Request
	last := noon
	for now := noon; now.Before(noon.Add(24 * time.Hour)); now = now.Add(10 * time.Second) {
		if !now.Before(nextRefresh(made, now, now)) {
			made = append(made, changelogstate.Request{At: now})
			last = now
		}
		require.LessOrEqual(t, now.Sub(last), refreshPause+time.Minute)
	}
	assert.Less(t, len(made), 70, "a mirror copies 100 Backups a day by default")
}

func TestEachRestoreGetsItsBaseAtOnce(t *testing.T) {
	r, e, jobs := requests(t)
	open := e.state.Logs.Open
	var ended []changelogstate.Log
	for i := range 2 * freeRequests {
		id := fmt.Sprint("restore-", i)
		ended = append(ended, changelogstate.Log{ClusterUID: id, Head: changelog.Head{Identity: changelog.Identity{LogID: id}}})
		e.state.Ledger.Requests = append(e.state.Ledger.Requests, changelogstate.Request{LogID: id, At: noon})
	}
	require.NoError(t, r.saveState(t.Context(), e, e.state))
	e.state.Logs = changelogstate.Logs{Open: open, Ended: ended}
	require.Equal(t, 1, jobs())
}

func TestSegmentsThatVanishAfterTheirAuditShowAsAHole(t *testing.T) {
	f := newFixture(t, startEtcd(t))
	f.withBase()
	f.put("/a", "1", "1")
	f.flush()
	kept := f.log.Head
	f.put("/b", "2", "2")
	f.backUp("second")
	lost := f.flush()
	root := f.key.Namespace + "/etcd/changelog/"
	f.expect(backupsv1alpha1.ReasonChangeLogCurrent)
	require.Equal(t, changelogstate.AuditPassed, f.base("first").Audit)
	list := func() {
		result, err := f.r.findHoles(t.Context(), reconcile.Request{NamespacedName: f.key})
		require.NoError(t, err)
		require.Less(t, result.RequeueAfter, 24*time.Hour)
	}
	content, err := f.env.S3.Get(t.Context(), root+lost)
	require.NoError(t, err)
	require.NoError(t, f.env.S3.Delete(t.Context(), root+lost))
	list()
	message := f.expect(backupsv1alpha1.ReasonChangeLogMismatch)
	assert.Contains(t, message, "lifecycle rule")
	assert.Contains(t, message, "(SegmentsMissing), gap of")
	assert.Equal(t, kept.Stored, f.base("first").EndRevision)

	require.NoError(t, f.env.S3.Put(t.Context(), root+lost, content, nil))
	list()
	assert.NotContains(t, f.expect(backupsv1alpha1.ReasonChangeLogCurrent), "gap")
}
