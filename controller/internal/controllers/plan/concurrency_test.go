package plan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// withUnfinishedRun returns a fixture whose second run is due while the first is unfinished, and that second tick.
func withUnfinishedRun(t *testing.T, policy backupsv1alpha1.ConcurrencyPolicy) (*fixture, time.Time) {
	s := newFixture(t)
	s.plan.Spec.ConcurrencyPolicy = policy
	require.NoError(t, s.Update(t.Context(), s.plan))
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 1)

	tick := s.tick()
	s.reconcile()
	return s, tick
}

func TestAllowStartsARunBesideAnUnfinishedOne(t *testing.T) {
	s, tick := withUnfinishedRun(t, backupsv1alpha1.ConcurrencyAllow)
	require.Len(t, s.jobs(), 2)
	require.NotNil(t, s.plan.Status.LastScheduleTime)
	require.True(t, tick.Equal(s.plan.Status.LastScheduleTime.Time))
}

func TestForbidStartsARunLateOnceTheEarlierOneHasFinished(t *testing.T) {
	s, tick := withUnfinishedRun(t, backupsv1alpha1.ConcurrencyForbid)
	require.Len(t, s.jobs(), 1)

	s.end(&s.jobs()[0])
	s.now = tick.Add(4 * time.Minute)
	s.reconcile()
	require.Len(t, s.jobs(), 2)
	require.Zero(t, s.skipped(backupsv1alpha1.ReasonRunSkipped))
}

func TestForbidSkipsARunAfterFiveMinutesButNotBehindADayOldOne(t *testing.T) {
	s, tick := withUnfinishedRun(t, backupsv1alpha1.ConcurrencyForbid)
	for s.skipped(backupsv1alpha1.ReasonRunSkipped) == 0 && s.now.Before(tick.Add(10*time.Minute)) {
		s.now = s.now.Add(max(s.reconcile().RequeueAfter, time.Second))
	}
	require.Equal(t, backupsv1alpha1.ReasonRunSkipped, s.condition(backupsv1alpha1.ConditionLastRun).Reason)
	require.Greater(t, s.now.Sub(tick), 4*time.Minute)
	require.Len(t, s.jobs(), 1)

	s.now = s.now.Add(24 * time.Hour)
	s.tick()
	s.reconcile()
	require.Len(t, s.jobs(), 2)
}

func TestAPlanWithoutAPolicySkipsARunAtOnce(t *testing.T) {
	s, _ := withUnfinishedRun(t, "")
	require.Empty(t, s.plan.Spec.ConcurrencyPolicy, "the CRD has no default")
	require.Equal(t, backupsv1alpha1.ReasonRunSkipped, s.condition(backupsv1alpha1.ConditionLastRun).Reason)
}
