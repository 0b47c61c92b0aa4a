package backupjob

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
)

// scheduledJob creates a Plan, and a job for it without an owner, as Cozystack's controller does.
func (s *fixture) scheduledJob(plan, cron string) *backupsv1alpha1.BackupJob {
	s.Helper()
	p := &backupsv1alpha1.Plan{}
	p.Namespace = s.namespace
	p.Name = plan
	p.Spec = backupsv1alpha1.PlanSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}, BackupClassName: s.class,
		Schedule: backupsv1alpha1.PlanSchedule{Cron: cron},
	}
	s.create(p)
	j := &backupsv1alpha1.BackupJob{}
	j.Namespace = s.namespace
	j.Name = plan + "-1"
	j.Spec = backupsv1alpha1.BackupJobSpec{
		ApplicationRef: p.Spec.ApplicationRef, BackupClassName: s.class, PlanRef: &corev1.LocalObjectReference{Name: plan},
	}
	s.create(j)
	return j
}

func (s *fixture) parameters(more map[string]string) {
	s.Helper()
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(s, s.Get(s.Context(), types.NamespacedName{Name: s.class}, class))
	maps.Copy(class.Spec.Strategies[0].Parameters, more)
	require.NoError(s, s.Update(s.Context(), class))
}

func TestRunsOfPlansAreSpreadOverTheWindow(t *testing.T) {
	s := newFixture(t)
	s.parameters(map[string]string{"schedule.window": "4h"})
	starts := map[time.Duration]bool{}
	for i := range 5 {
		j := s.scheduledJob(fmt.Sprint("daily-", i), "0 2 * * *")
		created := j.CreationTimestamp.Time
		s.now = created
		wait := s.reconcile(j).RequeueAfter
		require.Less(t, wait, 4*time.Hour)
		if wait < time.Second {
			continue // one Plan in 14,400 has no delay
		}
		require.Equal(t, backupsv1alpha1.ReasonWaitingForWindow, s.ready(j).Reason)
		require.Equal(t, backupsv1alpha1.BackupJobPending, j.Status.Phase)
		s.now = created.Add(wait - time.Second)
		require.Equal(t, time.Second, s.reconcile(j).RequeueAfter, "the delay is stable")
		s.now = created.Add(wait)
		s.reconcile(j)
		require.NotNil(t, j.Status.StartedAt)
		require.NoError(t, s.Delete(t.Context(), j))
		starts[wait] = true
	}
	require.Greater(t, len(starts), 2)

	hourly := s.scheduledJob("hourly", "0 * * * *")
	s.now = hourly.CreationTimestamp.Time
	require.Less(t, s.reconcile(hourly).RequeueAfter, 30*time.Minute, "it must not overlap the next run")
	manual := s.job("manual")
	s.reconcile(manual)
	require.NotNil(t, manual.Status.StartedAt, "a manual job is not delayed")
}

func TestTheBaseOfAChangeLogDoesNotWaitForTheWindow(t *testing.T) {
	s := newFixture(t)
	s.parameters(map[string]string{"schedule.window": "4h"})
	run := s.scheduledJob("daily", "0 2 * * *")
	base := &backupsv1alpha1.BackupJob{Spec: run.Spec}
	base.Namespace = s.namespace
	base.Name = run.Name + "-base"
	require.NoError(t, s.Delete(t.Context(), run))
	s.create(base)
	s.now = base.CreationTimestamp.Time
	s.reconcile(base)
	require.NotNil(t, base.Status.StartedAt)
}

func TestSnapshotLimitPerStore(t *testing.T) {
	s := newFixture(t)
	s.parameters(map[string]string{"schedule.maxRunning": "1"})
	other := newFixture(t) // its class has no limit
	other.r = s.r
	s.r.MaxRunning = 10 + s.running()
	s.cluster("second", 3)
	first := s.job("first")
	second := s.jobOf("second", "second")
	third := other.job("third")
	running := len(snapshotsTo("https://s3.example", must(s.r.cachedSnapshots(t.Context()))))
	s.parameters(map[string]string{"schedule.maxRunning": fmt.Sprint(1 + running)}) // left over from other tests
	s.converge(first)
	s.requireWaiting(first, backupsv1alpha1.ReasonSnapshotRunning, "")
	s.converge(second)
	s.requireWaiting(second, backupsv1alpha1.ReasonWaitingForSlot, "at a time to https://s3.example")
	other.converge(third)
	other.requireWaiting(third, backupsv1alpha1.ReasonSnapshotRunning, "")
	other.complete(other.snapshot(third))
	s.complete(s.snapshot(first))
	s.converge(second)
	s.requireWaiting(second, backupsv1alpha1.ReasonSnapshotRunning, "")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestScheduledRunSucceedsWhileScaledToZero(t *testing.T) {
	s := newFixture(t)
	c := s.getCluster()
	c.Spec.Replicas = new(int32)
	require.NoError(t, s.Update(t.Context(), c))
	j := s.scheduledJob("nightly", "0 2 * * *")
	s.converge(j)
	require.Equal(t, backupsv1alpha1.BackupJobSucceeded, j.Status.Phase)
	require.Equal(t, backupsv1alpha1.ReasonClusterParked, s.ready(j).Reason)
	require.Nil(t, j.Status.BackupRef)
	require.Empty(t, s.backups())
	for _, result := range []string{metrics.Succeeded, metrics.Failed} {
		require.Zero(t, testutil.ToFloat64(metrics.BackupJobs.WithLabelValues(s.namespace, result)))
	}
	require.NoError(t, client.IgnoreNotFound(s.Delete(t.Context(), j)))
}

func TestARunAfterARestoreWaitsForItsInterval(t *testing.T) {
	s := newFixture(t)
	scheduled := s.scheduledJob("daily", "0 2 * * *")
	start := scheduled.CreationTimestamp.Add(time.Hour).Truncate(time.Minute)
	j := &backupsv1alpha1.BackupJob{Namespace: s.namespace, Name: fmt.Sprintf("daily-%d-shared-restored-base", start.Unix()/60)}
	j.Spec = scheduled.Spec
	s.create(j)

	s.now = start.Add(-time.Second)
	require.Equal(t, time.Second, s.reconcile(j).RequeueAfter)
	require.Equal(t, backupsv1alpha1.ReasonWaitingForWindow, s.ready(j).Reason)
	s.now = start
	s.reconcile(j)
	require.NotNil(t, j.Status.StartedAt)
}
