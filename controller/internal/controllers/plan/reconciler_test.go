package plan

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/jobcache"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// fixture is a namespace with an etcd, a Plan that runs every 15 minutes, and a reconciler with a fake clock.
type fixture struct {
	*testing.T
	client.Client
	namespace string
	now       time.Time
	plan      *backupsv1alpha1.Plan
	events    *events.FakeRecorder
	r         *Reconciler
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	s := &fixture{T: t, Client: platform(t).Client, namespace: namespace(t), events: events.NewFakeRecorder(20)}
	require.NoError(t, s.Create(t.Context(), builder.Cluster(s.namespace, "etcd").Build()))
	s.r = s.reconciler()
	s.plan = s.newPlan("quarterly", "*/15 * * * *")
	return s
}

func (s *fixture) reconciler() *Reconciler {
	return &Reconciler{Common: depstest.New(s.Client, s.events, func() time.Time { return s.now })}
}

// newPlan creates a Plan and sets the clock to its creation, because earlier ticks are not run.
func (s *fixture) newPlan(name, cron string) *backupsv1alpha1.Plan {
	s.Helper()
	p := &backupsv1alpha1.Plan{
		Namespace: s.namespace, Name: name,
		Spec: backupsv1alpha1.PlanSpec{
			ApplicationRef: corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}, BackupClassName: "daily",
			Schedule: backupsv1alpha1.PlanSchedule{Type: backupsv1alpha1.PlanScheduleCron, Cron: cron},
		},
	}
	require.NoError(s, s.Create(s.Context(), p))
	s.now = p.CreationTimestamp.Time
	return p
}

func (s *fixture) reconcile() ctrl.Result {
	s.Helper()
	result, err := s.r.Reconcile(s.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
	require.NoError(s, err)
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	return result
}

func (s *fixture) jobs() []backupsv1alpha1.BackupJob {
	s.Helper()
	var list backupsv1alpha1.BackupJobList
	require.NoError(s, s.List(s.Context(), &list, client.InNamespace(s.namespace)))
	return list.Items
}

func (s *fixture) end(j *backupsv1alpha1.BackupJob) {
	s.Helper()
	j.Status.Phase = backupsv1alpha1.BackupJobSucceeded
	require.NoError(s, s.Status().Update(s.Context(), j))
}

// tick advances the clock to the next quarter of an hour plus the maximum jitter.
func (s *fixture) tick() time.Time {
	t := s.now.UTC().Truncate(15 * time.Minute).Add(15 * time.Minute)
	s.now = t.Add(maxJitter)
	return t
}

func (s *fixture) condition(kind string) metav1.Condition {
	s.Helper()
	c := meta.FindStatusCondition(s.plan.Status.Conditions, kind)
	require.NotNil(s, c, "%+v", s.plan.Status)
	return *c
}

func (s *fixture) skipped(reason string) float64 {
	return testutil.ToFloat64(metrics.PlanRunsSkipped.WithLabelValues(s.namespace, s.plan.Name, reason))
}

func TestRuns(t *testing.T) {
	s := newFixture(t)
	s.reconcile()
	require.Empty(t, s.jobs(), "nothing is due yet")
	require.Contains(t, s.condition(backupsv1alpha1.ConditionReady).Message, "next run at")

	tick := s.tick()
	result := s.reconcile()
	jobs := s.jobs()
	require.Len(t, jobs, 1)
	require.Equal(t, jobName("quarterly", tick), jobs[0].Name)
	require.True(t, metav1.IsControlledBy(&jobs[0], s.plan))
	require.Equal(t, "quarterly", jobs[0].Spec.PlanRef.Name)
	require.Equal(t, "daily", jobs[0].Spec.BackupClassName)
	require.Equal(t, s.plan.Spec.ApplicationRef, jobs[0].Spec.ApplicationRef)
	require.Equal(t, maxRequeue, result.RequeueAfter, "timers are bounded, because the clock may be changed")
	s.now = tick.Add(15*time.Minute - time.Second)
	require.Equal(t, time.Second, s.reconcile().RequeueAfter)
	s.now = tick.Add(maxJitter)
	require.True(t, strings.HasPrefix(s.condition(backupsv1alpha1.ConditionLastRun).Message, tick.Format(time.RFC3339)))
	require.Contains(t, <-s.events.Events, jobs[0].Name)

	s.now = s.now.Add(time.Minute)
	s.reconcile()
	require.NoError(t, s.Delete(t.Context(), &jobs[0]))
	s.reconcile()
	require.Empty(t, s.jobs(), "a handled tick is not run again, even if its job is deleted")
}

func TestJitterDelaysTheJobNotItsName(t *testing.T) {
	s := newFixture(t)
	tick := s.tick()
	ticks := mustParse(t, "*/15 * * * *")
	delay := ticks.jitter(s.plan.UID, tick)
	if delay > 0 {
		s.now = tick.Add(delay - time.Second)
		require.Equal(t, time.Second, s.reconcile().RequeueAfter)
		require.Empty(t, s.jobs())
	}
	s.now = tick.Add(delay)
	s.reconcile()
	require.Equal(t, jobName("quarterly", tick), s.jobs()[0].Name)
}

func TestStuckPredecessor(t *testing.T) {
	s := newFixture(t)
	s.tick()
	s.reconcile()
	previous := s.jobs()[0]
	for range 3 {
		s.tick()
		s.reconcile()
		require.Len(t, s.jobs(), 1, "not queued")
	}
	require.InDelta(t, 3, s.skipped(backupsv1alpha1.ReasonRunSkipped), 0)
	require.Contains(t, s.condition(backupsv1alpha1.ConditionLastRun).Message, previous.Name)
	require.Equal(t, metav1.ConditionFalse, s.condition(backupsv1alpha1.ConditionLastRun).Status)

	s.end(&previous)
	s.now = s.now.Add(time.Minute)
	s.reconcile()
	require.Len(t, s.jobs(), 1, "a skipped run is not caught up")
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 2)
}

func TestRestoreInProgressSkipsTheRun(t *testing.T) {
	s := newFixture(t)
	restore := &backupsv1alpha1.RestoreJob{Namespace: s.namespace, Name: "back"}
	restore.Spec.BackupRef.Name = "x"
	require.NoError(t, s.Create(t.Context(), restore))
	restore.Status.StartedAt = &metav1.Time{Time: s.now}
	require.NoError(t, s.Status().Update(t.Context(), restore))
	require.NoError(t, s.Delete(t.Context(), builder.Cluster(s.namespace, "etcd").Build()))
	s.tick()
	s.reconcile()
	require.Empty(t, s.jobs())
	require.Contains(t, s.condition(backupsv1alpha1.ConditionLastRun).Message, `RestoreJob "back"`)
	require.Equal(t, metav1.ConditionTrue, s.condition(backupsv1alpha1.ConditionReady).Status, "the cluster is only temporarily absent")
}

func TestTheBaseOfAChangeLogSkipsNoRun(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Create(t.Context(), cron.NewJob(s.plan, jobName(s.plan.Name, s.now)+"-base")))
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 2)
}

func TestMissedRunIsReportedOnce(t *testing.T) {
	s := newFixture(t)
	tick := s.tick()
	s.now = tick.Add(missedAfter + time.Second)
	s.reconcile()
	s.reconcile()
	require.Empty(t, s.jobs())
	require.InDelta(t, 1, s.skipped(backupsv1alpha1.ReasonRunMissed), 0)
	require.Contains(t, s.condition(backupsv1alpha1.ConditionLastRun).Message, tick.Format(time.RFC3339))
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
}

// A Plan that Cozystack's controller has been running has no LastRun condition. Its runs were not missed.
func TestRunsThatAnotherControllerMadeAreNotMissed(t *testing.T) {
	s := newFixture(t)
	for range 2 {
		require.NoError(t, s.Create(t.Context(), cron.NewJob(s.plan, jobName(s.plan.Name, s.tick()))))
	}
	s.now = s.now.Add(2 * missedAfter)
	s.reconcile()
	require.Zero(t, s.skipped(backupsv1alpha1.ReasonRunMissed))
	require.Contains(t, s.condition(backupsv1alpha1.ConditionReady).Message, "next run at")

	other := s.newPlan("other", "*/15 * * * *")
	require.NoError(t, s.Create(t.Context(), cron.NewJob(other, jobName(other.Name, s.tick()))))
	s.tick()
	s.now = s.now.Add(2 * missedAfter)
	s.plan = other
	s.reconcile()
	require.EqualValues(t, 1, s.skipped(backupsv1alpha1.ReasonRunMissed), "the tick after the last job is missed")
}

func TestInvalidScheduleIsReported(t *testing.T) {
	s := newFixture(t)
	s.plan.Spec.Schedule.Cron = "TZ=Europe/Atlantis 30 2 * * *"
	require.NoError(t, s.Update(t.Context(), s.plan))
	require.Zero(t, s.reconcile().RequeueAfter)
	require.Equal(t, backupsv1alpha1.ReasonScheduleInvalid, s.condition(backupsv1alpha1.ConditionStalled).Reason)
	require.Contains(t, s.condition(backupsv1alpha1.ConditionReady).Message, "time zone")
	s.plan.Spec.Schedule.Cron = "30 2 * * *"
	require.NoError(t, s.Update(t.Context(), s.plan))
	s.reconcile()
	require.Equal(t, metav1.ConditionTrue, s.condition(backupsv1alpha1.ConditionReady).Status)
	require.Nil(t, meta.FindStatusCondition(s.plan.Status.Conditions, backupsv1alpha1.ConditionStalled))
}

func TestPlanOfAMissingApplicationReportsAndStops(t *testing.T) {
	s := newFixture(t)
	cluster := builder.Cluster(s.namespace, "etcd").Build()
	require.NoError(t, s.Delete(t.Context(), cluster))
	s.tick()
	require.Zero(t, s.reconcile().RequeueAfter)
	require.Empty(t, s.jobs())
	require.Equal(t, backupsv1alpha1.ReasonApplicationNotFound, s.condition(backupsv1alpha1.ConditionStalled).Reason)
	require.Contains(t, <-s.events.Events, backupsv1alpha1.ReasonApplicationNotFound)
	s.reconcile()
	require.Empty(t, s.events.Events, "reported once")

	cluster.ResourceVersion = ""
	require.NoError(t, s.Create(t.Context(), cluster))
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
}

func TestPlansOfOtherKindsAreIgnored(t *testing.T) {
	s := newFixture(t)
	s.plan.Spec.ApplicationRef.Kind = "Postgres"
	require.NoError(t, s.Update(t.Context(), s.plan))
	s.tick()
	s.reconcile()
	require.Empty(t, s.jobs())
	require.Empty(t, s.plan.Status.Conditions)
}

// A cluster without members needs no backups, and no alert about missing ones.
func TestNoRunIsMissedWhileScaledToZero(t *testing.T) {
	s := newFixture(t)
	cluster := builder.Cluster(s.namespace, "etcd").Build()
	scale := func(replicas string) {
		require.NoError(t, s.Patch(t.Context(), cluster, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":`+replicas+`}}`))))
	}
	scale("0")
	for range 3 {
		s.tick()
		s.reconcile()
	}
	s.now = s.tick().Add(2 * missedAfter) // the controller was down
	s.reconcile()
	require.Empty(t, s.jobs())
	require.Equal(t, backupsv1alpha1.ReasonClusterParked, s.condition(backupsv1alpha1.ConditionLastRun).Reason)
	require.Zero(t, s.skipped(backupsv1alpha1.ReasonClusterParked)+s.skipped(backupsv1alpha1.ReasonRunMissed))
	require.Empty(t, s.events.Events)

	scale("3")
	s.reconcile()
	require.Empty(t, s.jobs(), "the next run is at the next tick")
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
}

// Two controllers at once, and then a job that Cozystack's controller created.
func TestTwoSchedulers(t *testing.T) {
	s := newFixture(t)
	tick := s.tick()
	two := []*Reconciler{s.reconciler(), s.reconciler()}
	var wg sync.WaitGroup
	for _, r := range two {
		wg.Go(func() {
			_, _ = r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.plan)})
		})
	}
	wg.Wait()
	s.reconcile()
	require.Len(t, s.jobs(), 1)
	s.end(&s.jobs()[0])

	tick = tick.Add(15 * time.Minute)
	s.now = tick.Add(maxJitter)
	theirs := &backupsv1alpha1.BackupJob{
		Namespace: s.namespace, Name: jobName("quarterly", tick),
		Spec: backupsv1alpha1.BackupJobSpec{
			PlanRef: &corev1.LocalObjectReference{Name: "quarterly"}, ApplicationRef: s.plan.Spec.ApplicationRef, BackupClassName: "daily",
		},
	}
	require.NoError(t, s.Create(t.Context(), theirs))
	s.reconcile()
	require.Len(t, s.jobs(), 2)
	require.Equal(t, metav1.ConditionTrue, s.condition(backupsv1alpha1.ConditionLastRun).Status)
}

// Creating or deleting the application enqueues its Plans.
func TestWatches(t *testing.T) {
	s := newFixture(t)
	mgr, err := ctrl.NewManager(platform(t).Config, ctrl.Options{
		Scheme: api.NewScheme(), Client: jobcache.ClientOptions(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	require.NoError(t, err)
	r := &Reconciler{Common: deps.FromManager(mgr, "etcd-controller")}
	require.NoError(t, r.SetupWithManager(mgr, deps.Unguarded))
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- mgr.Start(ctx) }()
	t.Cleanup(func() { stop(); <-done }) //nolint:errcheck // only the end of the manager matters
	s.await(backupsv1alpha1.ReasonScheduled)
	cluster := builder.Cluster(s.namespace, "etcd").Build()
	require.NoError(t, s.Delete(ctx, cluster))
	s.await(backupsv1alpha1.ReasonApplicationNotFound)
	cluster.ResourceVersion = ""
	require.NoError(t, s.Create(ctx, cluster))
	s.await(backupsv1alpha1.ReasonScheduled)
}

func (s *fixture) await(reason string) {
	s.Helper()
	require.Eventually(s, func() bool {
		require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
		return status.ReadyReason(s.plan.Status.Conditions) == reason
	}, time.Minute, 20*time.Millisecond, reason)
}
