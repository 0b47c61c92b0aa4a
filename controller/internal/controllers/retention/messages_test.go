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

// store replaces the conditions of the Plan, and returns the previous ones.
func (s *fixture) store(conditions ...metav1.Condition) []metav1.Condition {
	s.Helper()
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	previous := s.plan.Status.Conditions
	s.plan.Status.Conditions = conditions
	require.NoError(s, s.Status().Update(s.Context(), s.plan))
	return previous
}

// The conditions are those of release 4b81cf3f. Do not update them.
func TestAnUpgradeNeverShortensTheNoticePeriod(t *testing.T) {
	retention := metav1.Condition{
		Type: "Retention", Status: "False", Reason: "Announced", LastTransitionTime: metav1.NewTime(now.Add(-day)),
		Message: "maxCount=3 from 2026-11-20T03:30:00Z: 2 Backups to delete: b4, b3",
	}
	policy := metav1.Condition{
		Type: "RetentionPolicy", Status: "True", Reason: "maxCount:3", LastTransitionTime: metav1.NewTime(now.Add(30 * time.Minute)),
		Message: "maxCount=3 from 2026-11-20T03:30:00Z",
	}
	for name, c := range map[string]struct {
		stored    []metav1.Condition
		remaining time.Duration
	}{
		"it continues":                         {[]metav1.Condition{retention, policy}, 30 * time.Minute},
		"it starts again without the policy":   {[]metav1.Condition{retention}, retentionpolicy.NoticePeriod},
		"it starts again with only the policy": {[]metav1.Condition{policy}, retentionpolicy.NoticePeriod},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, map[string]string{"retention.maxCount": "3"})
			s.backups(5)
			s.store(c.stored...)
			require.Empty(t, s.converge())

			s.now = now.Add(c.remaining - time.Minute)
			s.r = s.reconciler()
			require.Empty(t, s.converge())
			s.now = s.now.Add(time.Minute)
			require.Equal(t, []string{"b3", "b4"}, s.converge())
		})
	}
}

// Release 4b81cf3f lists the Backup of a recovery among the exceptions.
func TestTheStoredFingerprintOfARecoveryNeitherShortensNorRestartsTheNoticePeriod(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.maxCount": "3"})
	s.backups(5)
	require.Empty(t, s.converge())
	s.annotate(backupsv1alpha1.AnnotationRetentionExceptions, "rb18c5d96")
	s.store(append(s.store(), metav1.Condition{
		Type: "RetentionExceptions", Status: "True", Reason: retentionpolicy.Digest([]string{"rb18c5d96"}),
		LastTransitionTime: metav1.NewTime(now),
	})...)

	s.now = now.Add(retentionpolicy.NoticePeriod - time.Minute)
	require.Empty(t, s.converge())
	s.now = s.now.Add(time.Minute)
	require.Equal(t, []string{"b3", "b4"}, s.converge())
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
