package retention

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
)

// The literals are what releases f25a9c6 and 730a147 write. Do not update them.

func TestBackupsReportedByAnEarlierReleaseAreReportedAgainAndThenMarked(t *testing.T) {
	s := inEffect(func(s *Observed) { s.Reported = "maxCount=1 from 2026-11-20T02:00:00Z: 2 go: a, b" })
	d := Table.Decide(s)
	require.Equal(t, "Report", d.Rule)
	require.Equal(t, "maxCount=1 from 2026-11-20T02:00:00Z: 2 Backups to delete: a, b", d.Message)
	s.Reported = d.Message
	require.Equal(t, "Mark", Table.Decide(s).Rule)
}

func TestNoticePeriodOfAnEarlierReleaseIsKept(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "3"})
	s.backups(5)
	require.Empty(t, s.converge())
	plan := &backupsv1alpha1.Plan{}
	require.NoError(t, s.Get(t.Context(), client.ObjectKey{Namespace: s.namespace, Name: "nightly"}, plan))
	condition := meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionRetention)
	condition.Message = "maxCount=3 from 2026-11-20T04:00:00Z: 2 go: b4, b3"
	require.NoError(t, s.Status().Update(t.Context(), plan))

	s.now = s.now.Add(retentionpolicy.NoticePeriod - time.Minute)
	require.Empty(t, s.converge())
	_, message := s.condition()
	require.Equal(t, "maxCount=3 from 2026-11-20T04:00:00Z: 2 Backups to delete: b4, b3", message)
	s.now = s.now.Add(time.Minute)
	require.Equal(t, []string{"b3", "b4"}, s.converge())
}

// store replaces the conditions of the Plan, and returns the previous ones.
func (s *fixture) store(conditions ...metav1.Condition) []metav1.Condition {
	s.Helper()
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	previous := s.plan.Status.Conditions
	s.plan.Status.Conditions = conditions
	require.NoError(s, s.Status().Update(s.Context(), s.plan))
	return previous
}

func announced(message string) metav1.Condition {
	return metav1.Condition{
		Type: "Retention", Status: "False", Reason: "Announced", Message: message, LastTransitionTime: metav1.NewTime(now.Add(-day)),
	}
}

// A controller that is killed has either saved the converted status, or changed nothing.
func TestAnUpgradeNeitherShortensNorRestartsTheNoticePeriod(t *testing.T) {
	released := announced("maxCount=3 from 2026-11-20T03:30:00Z: 2 Backups to delete: b4, b3")
	outdated := metav1.Condition{
		Type: "RetentionPolicy", Status: "True", Reason: "maxCount:3", Message: "maxCount=3 from 2026-11-19T03:00:00Z",
		LastTransitionTime: metav1.NewTime(now.Add(-day)),
	}
	for name, conditions := range map[string][]metav1.Condition{"upgrade": {released}, "after a downgrade": {released, outdated}} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, map[string]string{"retention.maxCount": "3"})
			s.backups(5)
			s.store(conditions...)
			require.Empty(t, s.converge())
			converted := s.store(conditions...) // as if the write had been lost
			policy := meta.FindStatusCondition(converted, backupsv1alpha1.ConditionRetentionPolicy)
			require.Equal(t, "maxCount:3", policy.Reason)
			require.Equal(t, now.Add(30*time.Minute), policy.LastTransitionTime.UTC())

			s.now = now.Add(29 * time.Minute)
			s.r = s.reconciler()
			require.Empty(t, s.converge())
			s.now = s.now.Add(time.Minute)
			require.Equal(t, []string{"b3", "b4"}, s.converge())
		})
	}
}

func TestTheNoticePeriodDoesNotDependOnMessages(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "3", "retention.othersMaxAge": "36h"})
	s.backups(5)
	require.Empty(t, s.converge())
	conditions := s.store()
	for i := range conditions {
		conditions[i].Message = "reworded"
	}
	s.store(conditions...)
	s.now = s.now.Add(retentionpolicy.NoticePeriod)
	require.Equal(t, []string{"b3", "b4"}, s.converge())

	s.annotate("cozy-etcd.io/retention.maxCount", "many")
	s.converge()
	require.Nil(t, meta.FindStatusCondition(s.store(), backupsv1alpha1.ConditionRetentionPolicy), "an invalid policy is not announced")
}
