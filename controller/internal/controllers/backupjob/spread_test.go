package backupjob

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/metrics"
)

// ofPlan makes a Plan with its schedule, and a job of it as Cozystack's controller does: without an owner.
func (s *stage) ofPlan(plan, cron string) *backupsv1alpha1.BackupJob {
	s.Helper()
	p := &backupsv1alpha1.Plan{}
	p.Namespace, p.Name = s.namespace, plan
	p.Spec = backupsv1alpha1.PlanSpec{
		ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}, BackupClassName: s.class, Schedule: backupsv1alpha1.PlanSchedule{Cron: cron},
	}
	s.create(p)
	j := &backupsv1alpha1.BackupJob{}
	j.Namespace, j.Name = s.namespace, plan+"-1"
	j.Spec = backupsv1alpha1.BackupJobSpec{ApplicationRef: p.Spec.ApplicationRef, BackupClassName: s.class, PlanRef: &corev1.LocalObjectReference{Name: plan}}
	s.create(j)
	return j
}

func (s *stage) parameters(more map[string]string) {
	s.Helper()
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(s, s.Get(s.Context(), types.NamespacedName{Name: s.class}, class))
	for name, value := range more {
		class.Spec.Strategies[0].Parameters[name] = value
	}
	require.NoError(s, s.Update(s.Context(), class))
}

func TestC46RunsOfPlansAreSpreadOverTheWindow(t *testing.T) {
	s := newStage(t)
	s.parameters(map[string]string{"schedule.window": "4h"})
	starts := map[time.Duration]bool{}
	for i := range 5 {
		j := s.ofPlan(fmt.Sprint("daily-", i), "0 2 * * *")
		created := j.CreationTimestamp.Time
		s.now = created
		wait := s.pass(j).RequeueAfter
		require.Less(t, wait, 4*time.Hour)
		if wait < time.Second {
			continue // one of 14,400 has the first second
		}
		require.Equal(t, backupsv1alpha1.ReasonWaitingForWindow, s.ready(j).Reason)
		require.Equal(t, backupsv1alpha1.BackupJobPending, j.Status.Phase)
		s.now = created.Add(wait - time.Second)
		require.Equal(t, time.Second, s.pass(j).RequeueAfter, "its place stays the same")
		s.now = created.Add(wait)
		s.pass(j)
		require.NotNil(t, j.Status.StartedAt)
		require.NoError(t, s.Delete(t.Context(), j))
		starts[wait] = true
	}
	require.Greater(t, len(starts), 2)

	hourly := s.ofPlan("hourly", "0 * * * *")
	s.now = hourly.CreationTimestamp.Time
	require.Less(t, s.pass(hourly).RequeueAfter, 30*time.Minute, "the next run must not meet it")
	byHand := s.job("by-hand")
	s.pass(byHand)
	require.NotNil(t, byHand.Status.StartedAt, "somebody waits for it")
}

func TestC46LimitOfAStore(t *testing.T) {
	s := newStage(t)
	s.parameters(map[string]string{"schedule.maxRunning": "1"})
	other := newStage(t) // its class has no limit
	other.r = s.r
	s.r.MaxRunning = 10 + s.running()
	s.cluster("second", 3)
	first, second, third := s.job("first"), s.jobOf("second", "second"), other.job("third")
	running := len(to("https://s3.example", must(s.r.snapshots(t.Context()))))
	s.parameters(map[string]string{"schedule.maxRunning": fmt.Sprint(1 + running)}) // what other tests have left
	s.rest(first)
	s.requireWaiting(first, backupsv1alpha1.ReasonSnapshotRunning, "")
	s.rest(second)
	s.requireWaiting(second, backupsv1alpha1.ReasonWaitingForSlot, "to https://s3.example, by the class")
	other.rest(third)
	other.requireWaiting(third, backupsv1alpha1.ReasonSnapshotRunning, "")
	other.complete(other.snapshot(third))
	s.complete(s.snapshot(first))
	s.rest(second)
	s.requireWaiting(second, backupsv1alpha1.ReasonSnapshotRunning, "")
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestC71ThePlanOfAParkedClusterFailsNothing(t *testing.T) {
	s := newStage(t)
	c := s.getCluster()
	c.Spec.Replicas = new(int32)
	require.NoError(t, s.Update(t.Context(), c))
	j := s.ofPlan("nightly", "0 2 * * *")
	s.rest(j)
	require.Equal(t, backupsv1alpha1.BackupJobSucceeded, j.Status.Phase)
	require.Equal(t, backupsv1alpha1.ReasonClusterParked, s.ready(j).Reason)
	require.Nil(t, j.Status.BackupRef)
	require.Empty(t, s.backups())
	for _, result := range []string{metrics.Succeeded, metrics.Failed} {
		require.Zero(t, testutil.ToFloat64(metrics.BackupJobs.WithLabelValues(s.namespace, result)))
	}
	require.NoError(t, client.IgnoreNotFound(s.Delete(t.Context(), j)))
}
