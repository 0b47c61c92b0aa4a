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
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var controlPlane = shared.ControlPlane{Name: "shelf"}

func TestMain(m *testing.M) {
	code := m.Run()
	controlPlane.Stop()
	os.Exit(code)
}

// stage is a namespace with jobs and their snapshots.
type stage struct {
	*testing.T
	client.WithWatch
	namespace string
	now       time.Time
}

func newStage(t *testing.T) *stage {
	t.Helper()
	return &stage{T: t, WithWatch: controlPlane.Env(t).Client, namespace: controlPlane.Namespace(t), now: time.Now().Truncate(time.Second)}
}

// job is one that ended long ago, with its snapshot.
func (s *stage) job(name string, phase backupsv1alpha1.BackupJobPhase, snapshot etcdv1alpha2.EtcdSnapshotPhase) *backupsv1alpha1.BackupJob {
	s.Helper()
	job := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: name}}
	job.Spec.ApplicationRef, job.Spec.BackupClassName = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}, "daily"
	require.NoError(s, s.Create(s.Context(), job))
	o := &etcdv1alpha2.EtcdSnapshot{ObjectMeta: metav1.ObjectMeta{
		Namespace: s.namespace, Name: snapshotOf(job).Name,
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(job, backupsv1alpha1.GroupVersion.WithKind("BackupJob"))},
	}}
	o.Spec.ClusterRef.Name = "etcd"
	o.Spec.Destination.S3 = &etcdv1alpha2.S3Location{Endpoint: "https://s3.example", Bucket: "b", CredentialsSecretRef: corev1.LocalObjectReference{Name: "c"}}
	require.NoError(s, s.Create(s.Context(), o))
	o.Status.Phase = snapshot
	require.NoError(s, s.Status().Update(s.Context(), o))
	job.Status.Phase, job.Status.CompletedAt = phase, &metav1.Time{Time: s.now.Add(-time.Hour)}
	require.NoError(s, s.Status().Update(s.Context(), job))
	return job
}

// away tells which of a job and its snapshot was put away.
func (s *stage) away(job *backupsv1alpha1.BackupJob) string {
	s.Helper()
	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(job), job))
	require.NoError(s, s.Get(s.Context(), snapshotOf(job), snapshot))
	return fmt.Sprint(job.Labels[backupsv1alpha1.LabelFinished] == string(job.UID), snapshot.Labels[backupsv1alpha1.LabelFinished] != "")
}

func (s *stage) pass(c client.Client, job *backupsv1alpha1.BackupJob) (ctrl.Result, error) {
	r := &Reconciler{Client: c, Reader: s, Now: func() time.Time { return s.now }}
	return r.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(job)})
}

func TestWhatIsOverIsPutAway(t *testing.T) {
	s := newStage(t)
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
		_, err := s.pass(s, job)
		require.NoError(t, err)
		require.Equal(t, c.want, s.away(job), name)
	}
}

func TestAJobStaysForAWhile(t *testing.T) {
	s := newStage(t)
	job := s.job("nightly", backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete)
	s.now = job.Status.CompletedAt.Add(rest - time.Second)
	result, err := s.pass(s, job)
	require.NoError(t, err)
	require.Equal(t, time.Second, result.RequeueAfter)
	require.Equal(t, "false false", s.away(job))
}

// Killed between the two writes, the next process still finds the job.
func TestKilledBetweenSnapshotAndJob(t *testing.T) {
	s := newStage(t)
	job := s.job("nightly", backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete)
	writes := 0
	_, err := s.pass(interceptor.NewClient(s.WithWatch, interceptor.Funcs{
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, opts ...client.PatchOption) error {
			if writes++; writes > 1 {
				return errors.New("killed")
			}
			return c.Patch(ctx, o, patch, opts...)
		},
	}), job)
	require.Error(t, err)
	require.Equal(t, "false true", s.away(job))
	_, err = s.pass(s, job)
	require.NoError(t, err)
	require.Equal(t, "true true", s.away(job))
}

// The cache of a new process has neither what an earlier version left nor what was put away, but a copy of such a job, which has to run, and what is not ours. So it is from the
// first list on, before anything is put away.
func TestTheCacheHoldsWhatIsUnderWay(t *testing.T) {
	s := newStage(t)
	old := s.job("old", backupsv1alpha1.BackupJobSucceeded, etcdv1alpha2.SnapshotComplete)
	s.job("running", backupsv1alpha1.BackupJobRunning, etcdv1alpha2.SnapshotStarted)
	failed := s.job("failed", backupsv1alpha1.BackupJobFailed, etcdv1alpha2.SnapshotComplete)
	postgres := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: "postgres"}}
	postgres.Spec.ApplicationRef, postgres.Spec.BackupClassName = corev1.TypedLocalObjectReference{Kind: "Postgres", Name: "db"}, "daily"
	require.NoError(t, s.Create(t.Context(), postgres))
	postgres.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	require.NoError(t, s.Status().Update(t.Context(), postgres))
	clearing := NewClearing(time.Now().Add(rest + time.Minute)) // the test's snapshots are new
	mgr, err := ctrl.NewManager(controlPlane.Env(t).Config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: ptr.To(true)},
		Cache: cache.Options{ByObject: CacheSelectors(), NewInformer: clearing.NewInformer},
	})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done })
	require.True(t, mgr.GetCache().WaitForCacheSync(ctx))
	c := mgr.GetClient()
	require.Equal(t, []string{"failed", "postgres", "running"}, s.cached(c))
	require.Equal(t, "false false", s.away(old))
	require.True(t, apierrors.IsNotFound(c.Get(t.Context(), snapshotOf(old), &etcdv1alpha2.EtcdSnapshot{})))

	require.NoError(t, clearing.SetupWithManager(mgr))
	require.NoError(t, (&Reconciler{Client: c, Reader: mgr.GetAPIReader(), Now: time.Now}).SetupWithManager(mgr))
	require.Eventually(t, func() bool { return s.away(old) == "true true" && s.away(failed) == "true true" }, time.Minute, 50*time.Millisecond)

	again := &backupsv1alpha1.BackupJob{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: "again", Labels: old.Labels}, Spec: old.Spec}
	require.NoError(t, s.Create(t.Context(), again))
	require.Eventually(t, func() bool { return slices.Equal(s.cached(c), []string{"again", "postgres", "running"}) }, time.Minute, 50*time.Millisecond)
	version := postgres.ResourceVersion
	require.NoError(t, s.Get(t.Context(), client.ObjectKeyFromObject(postgres), postgres))
	require.Equal(t, version, postgres.ResourceVersion, "jobs of other kinds are not ours to label")
}

// cached are the jobs that a client finds in its cache.
func (s *stage) cached(c client.Client) []string {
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

// An API server that fails for a while is asked again: what the first lists have left out has to be put away.
func TestClearingGoesOnAfterAFailure(t *testing.T) {
	s := newStage(t)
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
	clearing := &Clearing{started: s.now, reader: s, writer: c, pause: time.Millisecond}
	require.NoError(t, clearing.Start(t.Context()))
	require.True(t, clearing.done.Load())
	require.Equal(t, "true true", s.away(old))
}
