package plan

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// An unrelated job with the run's name does not count as the run.
func TestNameOfARunIsTaken(t *testing.T) {
	s := newFixture(t)
	tick := s.tick()
	foreign := &backupsv1alpha1.BackupJob{
		Namespace: s.namespace, Name: jobName("quarterly", tick),
		Spec: backupsv1alpha1.BackupJobSpec{
			ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "other"}, BackupClassName: "x",
		},
	}
	require.NoError(t, s.Create(t.Context(), foreign))
	s.reconcile()
	last := s.condition(backupsv1alpha1.ConditionLastRun)
	require.Equal(t, metav1.ConditionFalse, last.Status)
	require.Contains(t, last.Message, foreign.Name)
	require.InDelta(t, 1, s.skipped(backupsv1alpha1.ReasonRunSkipped), 0)

	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 2, "the next tick has another name")
}

// A job that the cache misses is read from the API server before it counts as the run.
func TestJobMissingFromTheCacheIsNotDuplicated(t *testing.T) {
	s := newFixture(t)
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	s.plan.Status = backupsv1alpha1.PlanStatus{}
	require.NoError(t, s.Status().Update(t.Context(), s.plan))
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if _, ok := list.(*backupsv1alpha1.BackupJobList); ok {
				return nil // the job is new, or finished and excluded from the cache
			}
			return c.List(ctx, list, opts...)
		},
	})
	s.r.operation.Client = s.r.Client
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	require.Equal(t, metav1.ConditionTrue, s.condition(backupsv1alpha1.ConditionLastRun).Status)
}

// A stale Plan may seem to need no update. Without a requeue, its status would keep reporting that there are no runs.
func TestStalePlanIsRequeued(t *testing.T) {
	s := newFixture(t)
	s.reconcile()
	before := s.plan.DeepCopy()
	cluster := builder.Cluster(s.namespace, "etcd").Build()
	require.NoError(t, s.Delete(t.Context(), cluster))
	s.reconcile()
	require.Equal(t, backupsv1alpha1.ReasonApplicationNotFound, status.ReadyReason(s.plan.Status.Conditions))
	cluster.ResourceVersion = ""
	require.NoError(t, s.Create(t.Context(), cluster))

	stale := true
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if plan, ok := o.(*backupsv1alpha1.Plan); ok && stale {
				before.DeepCopyInto(plan)
				return nil
			}
			return c.Get(ctx, key, o, opts...)
		},
	})
	s.r.operation.Client = s.r.Client
	require.Equal(t, statemachine.AfterConflict, s.reconcile().RequeueAfter)
	stale = false
	s.reconcile()
	require.Equal(t, backupsv1alpha1.ReasonScheduled, status.ReadyReason(s.plan.Status.Conditions))
}

// A job that the API server rejects is reported and counted, and later runs continue.
func TestARefusedRunDoesNotEndThePlan(t *testing.T) {
	s := newFixture(t)
	refuse := true
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if refuse {
				return apierrors.NewInvalid(schema.GroupKind{Kind: "BackupJob"}, o.GetName(), nil)
			}
			return c.Create(ctx, o, opts...)
		},
	})
	s.r.operation.Client = s.r.Client
	s.tick()
	require.Equal(t, maxRequeue, s.reconcile().RequeueAfter)
	require.Equal(t, backupsv1alpha1.ReasonFailed, s.condition(backupsv1alpha1.ConditionReady).Reason)
	require.True(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionStalled))
	require.Equal(t, metav1.ConditionFalse, s.condition(backupsv1alpha1.ConditionLastRun).Status)
	require.InDelta(t, 1, s.skipped(backupsv1alpha1.ReasonFailed), 0)

	refuse = false
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	require.True(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionReady))
	require.False(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionStalled))
}

// A tick recorded with a clock that was ahead does not suspend the Plan.
func TestLastRunOfTheFuture(t *testing.T) {
	s := newFixture(t)
	right := s.now
	s.now = right.AddDate(1, 0, 0)
	s.tick()
	s.reconcile()
	for _, j := range s.jobs() {
		s.end(&j)
	}
	runs := len(s.jobs())
	s.now = right.Add(time.Hour)
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), runs+1)
	_, err := s.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
	require.NoError(t, err)
	require.Len(t, s.jobs(), runs+1, "each tick once")
}

// A creationTimestamp from a clock that was ahead does not suspend the Plan.
func TestCreatedInTheFuture(t *testing.T) {
	s := newFixture(t)
	s.now = s.now.AddDate(-1, 0, 0)
	for runs := range 2 {
		s.tick()
		s.reconcile()
		s.reconcile()
		require.Len(t, s.jobs(), runs+1, "each tick once")
		for _, j := range s.jobs() {
			s.end(&j)
		}
	}
}

// A quota or policy that blocks a run is reported, both during the retries and when the run is missed.
func TestBlockedRunReportsTheCause(t *testing.T) {
	s := newFixture(t)
	blocked := true
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if blocked {
				return apierrors.NewForbidden(schema.GroupResource{Resource: "backupjobs"}, o.GetName(), errors.New("exceeded quota: jobs"))
			}
			return c.Create(ctx, o, opts...)
		},
	})
	s.r.operation.Client = s.r.Client
	tick := s.tick()
	request := ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)}
	for range 2 {
		_, err := s.r.Reconcile(t.Context(), request)
		require.True(t, apierrors.IsForbidden(err))
	}
	require.NoError(t, s.Get(t.Context(), request.NamespacedName, s.plan))
	require.Equal(t, backupsv1alpha1.ReasonRetrying, s.condition(backupsv1alpha1.ConditionReady).Reason)
	require.Contains(t, s.condition(backupsv1alpha1.ConditionReady).Message, "exceeded quota")

	s.now = tick.Add(missedAfter + time.Second)
	s.reconcile()
	require.Contains(t, s.condition(backupsv1alpha1.ConditionLastRun).Message, "exceeded quota")
	require.True(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionReady))
	blocked = false
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	require.Equal(t, metav1.ConditionTrue, s.condition(backupsv1alpha1.ConditionLastRun).Status)
}

func TestARestoreOfAnotherApplicationSkipsNoRun(t *testing.T) {
	s := newFixture(t)
	backup := builder.Backup(s.namespace, "other").Of("Etcd", "other").TakenAt(s.now).Build()
	require.NoError(t, s.Create(t.Context(), backup))
	restore := &backupsv1alpha1.RestoreJob{Namespace: s.namespace, Name: "back"}
	restore.Spec.BackupRef.Name = backup.Name
	require.NoError(t, s.Create(t.Context(), restore))
	restore.Status.StartedAt = &metav1.Time{Time: s.now}
	require.NoError(t, s.Status().Update(t.Context(), restore))
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
}

// Only announced runs count as missed. Otherwise every edit of the schedule would fire the alert.
func TestOnlyAnnouncedRunsAreMissed(t *testing.T) {
	s := newFixture(t)
	edit := func(cron string) {
		s.Helper()
		s.plan.Spec.Schedule.Cron = cron
		require.NoError(t, s.Update(t.Context(), s.plan))
		s.reconcile()
		s.reconcile()
	}
	quiet := func() {
		s.Helper()
		require.Zero(t, s.skipped(backupsv1alpha1.ReasonRunMissed))
		require.Empty(t, s.jobs())
		require.Contains(t, s.condition(backupsv1alpha1.ConditionReady).Message, "next run at")
	}
	edit(fmt.Sprintf("0 0 1 %d *", s.now.UTC().AddDate(0, 6, 0).Month())) // far from today, whatever day that is
	s.now = s.now.UTC().Truncate(24*time.Hour).AddDate(0, 0, 10).Add(2 * time.Minute)
	edit("0 0 * * *") // two minutes after its new time, and days after others
	quiet()

	edit("no schedule")
	s.now = s.now.Add(72*time.Hour + 10*time.Minute)
	edit("0 0 * * *")
	quiet()

	cluster := builder.Cluster(s.namespace, "etcd").Build()
	require.NoError(t, s.Delete(t.Context(), cluster))
	s.reconcile()
	s.now = s.now.Add(72 * time.Hour)
	cluster.ResourceVersion = ""
	require.NoError(t, s.Create(t.Context(), cluster))
	s.reconcile()
	s.reconcile()
	quiet()

	s.now = s.now.Add(72 * time.Hour)
	edit("0 1 * * *")
	require.InDelta(t, 1, s.skipped(backupsv1alpha1.ReasonRunMissed), 0, "a run announced before the edit is still missed")
}

// An edit of the schedule never triggers an immediate run.
func TestAnEditRunsNothingAtOnce(t *testing.T) {
	for name, before := range map[string]string{"an invalid schedule": "no schedule", "another schedule": "0 12 * * *"} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			edit := func(cron string) {
				s.plan.Spec.Schedule.Cron = cron
				require.NoError(t, s.Update(t.Context(), s.plan))
				s.reconcile()
				s.reconcile()
			}
			edit(before)
			noon := s.now.UTC().Truncate(24*time.Hour).AddDate(0, 0, 1).Add(12 * time.Hour)
			s.now = noon.Add(4 * time.Minute) // with the other schedule, the controller was down at noon
			edit("2 12 * * *")
			require.Empty(t, s.jobs(), "12:02 had passed before the edit")
			s.now = noon.Add(24*time.Hour + 2*time.Minute + maxJitter)
			s.reconcile()
			require.Len(t, s.jobs(), 1)
		})
	}
}

// Otherwise the API server would reject every job, and the problem would not show until the first tick.
func TestNameTooLongForJobNames(t *testing.T) {
	s := newFixture(t)
	s.plan = s.newPlan(strings.Repeat("n", 244), "*/15 * * * *")
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	s.plan = s.newPlan(strings.Repeat("n", 245), "*/15 * * * *")
	s.reconcile()
	require.Equal(t, backupsv1alpha1.ReasonScheduleInvalid, s.condition(backupsv1alpha1.ConditionStalled).Reason)
	require.Contains(t, s.condition(backupsv1alpha1.ConditionReady).Message, "metadata.name has 245 characters, but at most 244")
}

// unreadableRelease creates a HelmRelease that its schema accepts but the Go types cannot decode.
func (s *fixture) unreadableRelease() {
	s.Helper()
	release := fluxv2.WholeRelease()
	release.SetNamespace(s.namespace)
	release.SetName("other")
	release.Object["spec"] = map[string]any{"interval": "9999999999h", "chartRef": map[string]any{"kind": "HelmChart", "name": "x"}}
	require.NoError(s, s.Create(s.Context(), release))
	require.ErrorContains(s, s.Get(s.Context(), client.ObjectKeyFromObject(release), &fluxv2.HelmRelease{}), "9999999999h")
}

// With a slow API server, Plans that are due together do not wait for each other. An undecodable HelmRelease does not block them either.
func TestPlansRunConcurrently(t *testing.T) {
	s := newFixture(t)
	s.newPlan("second", "*/15 * * * *")
	s.unreadableRelease()
	s.tick()
	mgr, err := ctrl.NewManager(platform(t).Config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
		Cache:      cache.Options{DefaultNamespaces: map[string]cache.Config{s.namespace: {}}},
	})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var creating atomic.Int32
	both := make(chan struct{})
	s.r.Concurrency = 2
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
			if creating.Add(1) == 2 {
				close(both)
			}
			<-ctx.Done()
			return ctx.Err()
		},
	})
	s.r.operation.Client = s.r.Client
	require.NoError(t, s.r.SetupWithManager(mgr, deps.Unguarded))
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done }) //nolint:errcheck // only the end of the manager matters
	select {
	case <-both:
	case <-time.After(time.Minute):
		t.Fatal("the second plan waits for the first")
	}
}
