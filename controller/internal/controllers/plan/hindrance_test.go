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
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// C61: a job that has the run's name by chance or by intent is not the run.
func TestC61NameOfARunIsTaken(t *testing.T) {
	s := newStage(t)
	tick := s.tick()
	foreign := &backupsv1alpha1.BackupJob{
		ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: jobName("quarterly", tick)},
		Spec:       backupsv1alpha1.BackupJobSpec{ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "other"}, BackupClassName: "x"},
	}
	require.NoError(t, s.Create(t.Context(), foreign))
	s.pass()
	last := s.condition(ConditionLastRun)
	require.Equal(t, metav1.ConditionFalse, last.Status)
	require.Contains(t, last.Message, foreign.Name)
	require.InDelta(t, 1, s.skipped(backupsv1alpha1.ReasonRunSkipped), 0)

	s.tick()
	s.pass()
	require.Len(t, s.jobs(), 2, "the next tick has another name")
}

// A job that the cache does not show yet is looked at before it counts as the run.
func TestC61CreatedUnderAStaleCache(t *testing.T) {
	s := newStage(t)
	s.tick()
	s.pass()
	require.Len(t, s.jobs(), 1)
	s.plan.Status = backupsv1alpha1.PlanStatus{}
	require.NoError(t, s.Status().Update(t.Context(), s.plan))
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			if _, ok := list.(*backupsv1alpha1.BackupJobList); ok {
				return nil // it is on its way, or over and put away
			}
			return c.List(ctx, list, opts...)
		},
	})
	s.r.operation.Client = s.r.Client
	s.pass()
	require.Len(t, s.jobs(), 1)
	require.Equal(t, metav1.ConditionTrue, s.condition(ConditionLastRun).Status)
}

// A Plan that the cache shows as it was before the last write may look settled: the pass is repeated, or the Plan would go on saying that there are no runs.
func TestAPassOnAnOldPlanIsRepeated(t *testing.T) {
	s := newStage(t)
	s.pass()
	before := s.plan.DeepCopy()
	cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: "etcd"}}
	require.NoError(t, s.Delete(t.Context(), cluster))
	s.pass()
	require.Equal(t, backupsv1alpha1.ReasonApplicationNotFound, readyReason(s.plan))
	cluster.ResourceVersion, cluster.Spec.Version = "", "3.6.11"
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
	require.Equal(t, statemachine.AfterConflict, s.pass().RequeueAfter)
	stale = false
	s.pass()
	require.Equal(t, backupsv1alpha1.ReasonScheduled, readyReason(s.plan))
}

// A run that the API server refuses is reported and counted, and does not end the runs after it.
func TestARefusedRunDoesNotEndThePlan(t *testing.T) {
	s := newStage(t)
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
	require.Equal(t, lookAgain, s.pass().RequeueAfter)
	require.Equal(t, backupsv1alpha1.ReasonFailed, s.condition(backupsv1alpha1.ConditionReady).Reason)
	require.True(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionStalled))
	require.Equal(t, metav1.ConditionFalse, s.condition(ConditionLastRun).Status)
	require.InDelta(t, 1, s.skipped(backupsv1alpha1.ReasonFailed), 0)

	refuse = false
	s.tick()
	s.pass()
	require.Len(t, s.jobs(), 1)
	require.True(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionReady))
	require.False(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionStalled))
}

// A tick that was recorded under a clock of the future does not stop the plan until then.
func TestLastRunOfTheFuture(t *testing.T) {
	s := newStage(t)
	right := s.now
	s.now = right.AddDate(1, 0, 0)
	s.tick()
	s.pass()
	for _, j := range s.jobs() {
		s.end(&j)
	}
	runs := len(s.jobs())
	s.now = right.Add(time.Hour)
	s.tick()
	s.pass()
	require.Len(t, s.jobs(), runs+1)
	_, err := s.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
	require.NoError(t, err)
	require.Len(t, s.jobs(), runs+1, "each tick once")
}

// An API server whose clock ran ahead when the plan was made does not stop the plan until then.
func TestCreatedInTheFuture(t *testing.T) {
	s := newStage(t)
	s.now = s.now.AddDate(-1, 0, 0)
	for runs := range 2 {
		s.tick()
		s.pass()
		s.pass()
		require.Len(t, s.jobs(), runs+1, "each tick once")
		for _, j := range s.jobs() {
			s.end(&j)
		}
	}
}

// A quota or a policy that does not let a run through in time is named, while it is tried again and when it is missed.
func TestARunThatIsHinderedNamesTheCause(t *testing.T) {
	s := newStage(t)
	hindered := true
	s.r.Client = interceptor.NewClient(platform(t).Client, interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if hindered {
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
	s.pass()
	require.Contains(t, s.condition(ConditionLastRun).Message, "exceeded quota")
	require.True(t, meta.IsStatusConditionTrue(s.plan.Status.Conditions, backupsv1alpha1.ConditionReady))
	hindered = false
	s.tick()
	s.pass()
	require.Len(t, s.jobs(), 1)
	require.Equal(t, metav1.ConditionTrue, s.condition(ConditionLastRun).Status)
}

// Of two applications in a namespace, only the one that is restored goes without its run.
func TestARestoreOfAnotherApplicationSkipsNoRun(t *testing.T) {
	s := newStage(t)
	backup := &backupsv1alpha1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: "other"}}
	backup.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "other"}
	backup.Spec.StrategyRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "x"}
	backup.Spec.TakenAt = metav1.NewTime(s.now)
	require.NoError(t, s.Create(t.Context(), backup))
	restore := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: "back"}}
	restore.Spec.BackupRef.Name = backup.Name
	require.NoError(t, s.Create(t.Context(), restore))
	restore.Status.StartedAt = &metav1.Time{Time: s.now}
	require.NoError(t, s.Status().Update(t.Context(), restore))
	s.tick()
	s.pass()
	require.Len(t, s.jobs(), 1)
}

// A run that nobody was promised is not missed: the alert on lost runs would come with every edit.
func TestOnlyPromisedRunsAreMissed(t *testing.T) {
	s := newStage(t)
	edit := func(cron string) {
		s.Helper()
		s.plan.Spec.Schedule.Cron = cron
		require.NoError(t, s.Update(t.Context(), s.plan))
		s.pass()
		s.pass()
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

	cluster := &etcdv1alpha2.EtcdCluster{ObjectMeta: metav1.ObjectMeta{Namespace: s.namespace, Name: "etcd"}}
	require.NoError(t, s.Delete(t.Context(), cluster))
	s.pass()
	s.now = s.now.Add(72 * time.Hour)
	cluster.ResourceVersion, cluster.Spec.Version = "", "3.6.11"
	require.NoError(t, s.Create(t.Context(), cluster))
	s.pass()
	s.pass()
	quiet()

	s.now = s.now.Add(72 * time.Hour)
	edit("0 1 * * *")
	require.InDelta(t, 1, s.skipped(backupsv1alpha1.ReasonRunMissed), 0, "what was promised before the edit is still missed")
}

// A Plan runs at times that it named while they came, and never at once because of an edit.
func TestAnEditRunsNothingAtOnce(t *testing.T) {
	for name, before := range map[string]string{"a schedule that was refused": "no schedule", "another schedule": "0 12 * * *"} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t)
			edit := func(cron string) {
				s.plan.Spec.Schedule.Cron = cron
				require.NoError(t, s.Update(t.Context(), s.plan))
				s.pass()
				s.pass()
			}
			edit(before)
			noon := s.now.UTC().Truncate(24*time.Hour).AddDate(0, 0, 1).Add(12 * time.Hour)
			s.now = noon.Add(4 * time.Minute) // for the other schedule, the controller was away at its time
			edit("2 12 * * *")
			require.Empty(t, s.jobs(), "12:02 had passed when the Plan came to name it")
			s.now = noon.Add(24*time.Hour + 2*time.Minute + maxJitter)
			s.pass()
			require.Len(t, s.jobs(), 1)
		})
	}
}

// The API server would refuse each run, one by one, and the first of them only when its time has come.
func TestANameWithoutRoomForRuns(t *testing.T) {
	s := newStage(t)
	s.plan = s.newPlan(strings.Repeat("n", 244), "*/15 * * * *")
	s.tick()
	s.pass()
	require.Len(t, s.jobs(), 1)
	s.plan = s.newPlan(strings.Repeat("n", 245), "*/15 * * * *")
	s.pass()
	require.Equal(t, backupsv1alpha1.ReasonScheduleInvalid, s.condition(backupsv1alpha1.ConditionStalled).Reason)
	require.Contains(t, s.condition(backupsv1alpha1.ConditionReady).Message, "metadata.name has 245 characters, and 244 at most")
}

// unreadableRelease makes a HelmRelease that its schema admits and Go's types do not.
func (s *stage) unreadableRelease() {
	s.Helper()
	release := fluxv2.WholeRelease()
	release.SetNamespace(s.namespace)
	release.SetName("other")
	release.Object["spec"] = map[string]any{"interval": "9999999999h", "chartRef": map[string]any{"kind": "HelmChart", "name": "x"}}
	require.NoError(s, s.Create(s.Context(), release))
	require.ErrorContains(s, s.Get(s.Context(), client.ObjectKeyFromObject(release), &fluxv2.HelmRelease{}), "9999999999h")
}

// Where the API server is slow, plans that are due in the same minute do not wait for each other; and no release of somebody else keeps them from starting.
func TestPlansRunSideBySide(t *testing.T) {
	s := newStage(t)
	s.newPlan("second", "*/15 * * * *")
	s.unreadableRelease()
	s.tick()
	mgr, err := ctrl.NewManager(platform(t).Config, ctrl.Options{
		Scheme: api.NewScheme(), Metrics: metricsserver.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: ptr.To(true)},
		Cache: cache.Options{DefaultNamespaces: map[string]cache.Config{s.namespace: {}}},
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
	require.NoError(t, s.r.SetupWithManager(mgr))
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done })
	select {
	case <-both:
	case <-time.After(time.Minute):
		t.Fatal("the second plan waits for the first")
	}
}
