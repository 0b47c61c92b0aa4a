package retention

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/expiry"
)

// The literals are what release f25a9c6 writes. Do not update them.
func TestMessagesOfAnEarlierReleaseAreParsed(t *testing.T) {
	const prefix = "maxCount=3,maxAge=2d from 2026-11-20T03:00:00Z: "
	for _, rest := range []string{
		"2 go: a, b",
		"2 would go: a, b",
		"no Backup is to go now",
		"nothing is removed while there is no such etcd: its Backups may be all that is left",
	} {
		policy, from := expiry.ParsePolicy(prefix + rest)
		require.Equal(t, "maxCount=3,maxAge=2d", policy, rest)
		require.Equal(t, now, from, rest)
	}
	require.Equal(t, prefix, expiry.FormatPolicy("maxCount=3,maxAge=2d", now.In(time.FixedZone("CET", 3600))))
}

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

	s.now = s.now.Add(expiry.NoticePeriod - time.Minute)
	require.Empty(t, s.converge())
	_, message := s.condition()
	require.Equal(t, "maxCount=3 from 2026-11-20T04:00:00Z: 2 Backups to delete: b4, b3", message)
	s.now = s.now.Add(time.Minute)
	require.Equal(t, []string{"b3", "b4"}, s.converge())
}
