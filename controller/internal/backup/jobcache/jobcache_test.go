package jobcache

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshots"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var controlPlane = shared.ControlPlane{Name: "jobcache"}

func TestMain(m *testing.M) {
	code := m.Run()
	controlPlane.Stop()
	os.Exit(code)
}

// fixture is a namespace with jobs and their snapshots.
type fixture struct {
	*testing.T
	client.WithWatch
	namespace string
	now       time.Time
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return &fixture{T: t, WithWatch: controlPlane.Env(t).Client, namespace: controlPlane.Namespace(t), now: time.Now().Truncate(time.Second)}
}

// job creates a job that ended an hour ago, and its snapshot.
func (s *fixture) job(
	name string, phase backupsv1alpha1.BackupJobPhase, snapshot etcdv1alpha2.EtcdSnapshotPhase,
) *backupsv1alpha1.BackupJob {
	s.Helper()
	job := &backupsv1alpha1.BackupJob{Namespace: s.namespace, Name: name}
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	job.Spec.BackupClassName = "daily"
	require.NoError(s, s.Create(s.Context(), job))
	o := &etcdv1alpha2.EtcdSnapshot{
		Namespace: s.namespace, Name: snapshotOf(job).Name,
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("BackupJob"))}}
	o.Spec.ClusterRef.Name = "etcd"
	o.Spec.Destination.S3 = &etcdv1alpha2.S3Location{
		Endpoint: "https://s3.example", Bucket: "b", CredentialsSecretRef: corev1.LocalObjectReference{Name: "c"},
	}
	require.NoError(s, s.Create(s.Context(), o))
	o.Status.Phase = snapshot
	require.NoError(s, s.Status().Update(s.Context(), o))
	job.Status.Phase = phase
	job.Status.CompletedAt = &metav1.Time{Time: s.now.Add(-time.Hour)}
	require.NoError(s, s.Status().Update(s.Context(), job))
	return job
}

// labelled reports whether the job and its snapshot are labelled, as in "true false".
func (s *fixture) labelled(job *backupsv1alpha1.BackupJob) string {
	s.Helper()
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(job), job))
	require.NoError(s, s.Get(s.Context(), snapshotOf(job), snapshot))
	return fmt.Sprint(job.Labels[backupsv1alpha1.LabelFinished] == string(job.UID), snapshot.Labels[backupsv1alpha1.LabelFinished] != "")
}

func (s *fixture) reconcile(c client.Client, job *backupsv1alpha1.BackupJob) (ctrl.Result, error) {
	r := &Reconciler{
		Client:   c,
		Uncached: deps.Uncached{Reader: s},
		Now:      func() time.Time { return s.now }}
	return r.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(job)})
}

func TestFinishedJobsAreLabelled(t *testing.T) {
	s := newFixture(t)
	for name, c := range map[string]struct {
		job      backupsv1alpha1.BackupJobPhase
		snapshot etcdv1alpha2.EtcdSnapshotPhase
		want     string
	}{
		"succeeded":                        {backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete, "true true"},
		"failed":                           {backupsv1alpha1.BackupJobFailed, etcdv1alpha2.SnapshotFailed, "true true"},
		"running":                          {backupsv1alpha1.BackupJobRunning, etcdv1alpha2.SnapshotComplete, "false false"},
		"failed-with-a-snapshot-to-remove": {backupsv1alpha1.BackupJobFailed, etcdv1alpha2.SnapshotStarted, "false false"},
	} {
		job := s.job(name, c.job, c.snapshot)
		_, err := s.reconcile(s, job)
		require.NoError(t, err)
		require.Equal(t, c.want, s.labelled(job), name)
	}
}

func TestJobStaysCachedDuringTheGracePeriod(t *testing.T) {
	s := newFixture(t)
	job := s.job("nightly", backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete)
	s.now = job.Status.CompletedAt.Add(gracePeriod - time.Second)
	result, err := s.reconcile(s, job)
	require.NoError(t, err)
	require.Equal(t, time.Second, result.RequeueAfter)
	require.Equal(t, "false false", s.labelled(job))
}

// After a crash between the two writes, the next process still finds the job.
func TestKilledBetweenSnapshotAndJob(t *testing.T) {
	s := newFixture(t)
	job := s.job("nightly", backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete)
	writes := 0
	_, err := s.reconcile(interceptor.NewClient(s.WithWatch, interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
			if writes++; writes > 1 {
				return errors.New("killed")
			}
			return c.Patch(ctx, o, patch, opts...)
		},
	}), job)
	require.Error(t, err)
	require.Equal(t, "false true", s.labelled(job))
	_, err = s.reconcile(s, job)
	require.NoError(t, err)
	require.Equal(t, "true true", s.labelled(job))
}

// From the first list on, before anything is labelled, the cache excludes old finished jobs. It includes jobs of other application
// kinds, and copies of finished jobs, which have to run.
func TestCacheExcludesFinishedJobs(t *testing.T) {
	s := newFixture(t)
	old := s.job("old", backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete)
	s.job("running", backupsv1alpha1.BackupJobRunning, etcdv1alpha2.SnapshotStarted)
	failed := s.job("failed", backupsv1alpha1.BackupJobFailed, etcdv1alpha2.SnapshotComplete)
	postgres := &backupsv1alpha1.BackupJob{Namespace: s.namespace, Name: "postgres"}
	postgres.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}
	postgres.Spec.BackupClassName = "daily"
	require.NoError(t, s.Create(t.Context(), postgres))
	postgres.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	require.NoError(t, s.Status().Update(t.Context(), postgres))
	backfill := NewBackfill(time.Now().Add(gracePeriod + time.Minute)) // the test's snapshots are new
	mgr, err := ctrl.NewManager(controlPlane.Env(t).Config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
		Cache:      cache.Options{ByObject: CacheSelectors(), NewInformer: backfill.NewInformer},
	})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done }) //nolint:errcheck // only the end of the manager matters
	require.True(t, mgr.GetCache().WaitForCacheSync(ctx))
	c := mgr.GetClient()
	require.Equal(t, []string{"failed", "postgres", "running"}, s.cached(c))
	require.Equal(t, "false false", s.labelled(old))
	require.True(t, apierrors.IsNotFound(c.Get(t.Context(), snapshotOf(old), &etcdv1alpha2.EtcdSnapshot{})))

	require.NoError(t, backfill.SetupWithManager(mgr))
	require.NoError(t, (&Reconciler{
		Client:   c,
		Uncached: deps.Uncached{Reader: mgr.GetAPIReader()},
		Now:      time.Now}).SetupWithManager(mgr, deps.Unguarded))
	require.Eventually(t, func() bool { return s.labelled(old) == "true true" && s.labelled(failed) == "true true" },
		time.Minute, 50*time.Millisecond)

	again := &backupsv1alpha1.BackupJob{Namespace: s.namespace, Name: "again", Labels: old.Labels}
	again.Spec = old.Spec
	require.NoError(t, s.Create(t.Context(), again))
	require.Eventually(t, func() bool { return slices.Equal(s.cached(c), []string{"again", "postgres", "running"}) },
		time.Minute, 50*time.Millisecond)
	version := postgres.ResourceVersion
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(postgres), postgres))
	require.Equal(t, version, postgres.ResourceVersion, "jobs of other kinds are not ours to label")
}

func TestAHeldSnapshotIsCachedHoweverOldItIs(t *testing.T) {
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	snapshot.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(&backupsv1alpha1.BackupJob{}, jobKind)}
	snapshot.Status.Phase = etcdv1alpha2.SnapshotComplete
	backfill := NewBackfill(time.Unix(0, 0))
	require.True(t, backfill.isOldSnapshot(snapshot))
	snapshots.Hold(snapshot, &etcdv1alpha2.EtcdCluster{})
	require.False(t, backfill.isOldSnapshot(snapshot))
}

// cached returns the names of the jobs in the client's cache.
func (s *fixture) cached(c client.Client) []string {
	s.Helper()
	var list backupsv1alpha1.BackupJobList
	require.NoError(s, c.List(s.Context(), &list, client.InNamespace(s.namespace)))
	names := make([]string, len(list.Items))
	for i := range list.Items {
		names[i] = list.Items[i].Name
	}
	slices.Sort(names)
	return names
}

func TestBackfillRetriesAfterAFailure(t *testing.T) {
	s := newFixture(t)
	old := s.job("old", backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete)
	failures := 0
	c := interceptor.NewClient(s.WithWatch, interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
			if failures++; failures == 1 {
				return errors.New("too many requests")
			}
			return c.Patch(ctx, o, patch, opts...)
		},
	})
	backfill := &Backfill{started: s.now, reader: s, writer: c, retryDelay: time.Millisecond}
	require.NoError(t, backfill.Start(t.Context()))
	require.True(t, backfill.done.Load())
	require.Equal(t, "true true", s.labelled(old))
}
