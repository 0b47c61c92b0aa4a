package retention

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

const afterRecovery = "recovered-x7k2p"

var twoWeeks = map[string]string{"retention.maxAge": "14d"}

func (s *fixture) annotateBackup(backup *backupsv1alpha1.Backup, name, value string) {
	s.Helper()
	s.patch(backup, `{"metadata":{"annotations":{%q:%q}}}`, name, value)
}

func (s *fixture) makeBase(backup *backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	s.Helper()
	s.annotateBackup(backup, backupsv1alpha1.AnnotationChangeLog, changelogstate.Base{LogID: "l"}.Annotation())
	return backup
}

// logHeld returns the message of the condition ChangeLogHeld, or "".
func (s *fixture) logHeld() string {
	s.Helper()
	require.NoError(s, s.Get(s.Context(), client.ObjectKeyFromObject(s.plan), s.plan))
	return s.aliased(status.Find(s.plan.Status.Conditions, backupsv1alpha1.ConditionChangeLogHeld).Message)
}

func TestTheBackupOfARecoveryExpiresLikeOtherBases(t *testing.T) {
	s := newFixture(t, twoWeeks)
	s.makeBase(s.backup(afterRecovery, s.plan.Name, s.now.Add(-day)))
	s.backup("recovered-state", s.plan.Name, s.now.Add(-day))
	s.backups(1)
	require.Empty(t, s.enforce())

	s.now = s.now.Add(14 * day)
	require.Equal(t, []string{afterRecovery}, s.converge(), "a user has named the other one")
}

func TestABaseThatHoldsTheLogPastTheRetentionIsReported(t *testing.T) {
	for want, create := range map[string]func(*fixture, time.Time){
		"Backup old is pinned": func(s *fixture, takenAt time.Time) {
			s.annotateBackup(s.makeBase(s.run("old", takenAt)), backupsv1alpha1.AnnotationRemove, "false")
		},
		"Backup old is manual": func(s *fixture, takenAt time.Time) {
			s.makeBase(s.backup("old", s.plan.Name, takenAt))
		},
		"Backup old is imported": func(s *fixture, takenAt time.Time) {
			cluster := etcdv1alpha2.WholeCluster()
			require.NoError(s, s.Get(s.Context(), client.ObjectKey{Namespace: s.namespace, Name: "etcd"}, cluster))
			s.backup("old", "", takenAt, func(request *backupstrategy.BackupRequest) {
				request.Labels = map[string]string{backupsv1alpha1.LabelImported: "true"}
				request.Facts.ClusterUID = string(cluster.GetUID())
			})
		},
	} {
		t.Run(want, func(t *testing.T) {
			s := newFixture(t, twoWeeks)
			create(s, s.now.Add(-13*day))
			s.run("next", s.now.Add(-13*day+time.Minute))
			s.backup("not-a-base", "", s.now.Add(-30*day))
			newest := s.makeBase(s.run("new", s.now))
			require.Empty(t, s.enforce())
			require.Empty(t, s.logHeld(), "a run of that age would stay too")

			s.now = s.now.Add(day)
			require.Empty(t, s.converge())
			require.Contains(t, s.logHeld(), want)

			retained := changelogstate.Base{LogID: "l", Retained: true}
			s.annotateBackup(newest, backupsv1alpha1.AnnotationChangeLog, retained.Annotation())
			require.Empty(t, s.converge())
			require.Empty(t, s.logHeld(), "changeLog.retention deletes the older log")
		})
	}
}

func TestAManualBaseHoldsNoLogThatAnOlderRunKeeps(t *testing.T) {
	s := newFixture(t, map[string]string{"retention.daily": "1", "retention.monthly": "12"})
	s.makeBase(s.run("monthly", s.now.Add(-100*day)))
	s.makeBase(s.backup("manual", s.plan.Name, s.now.Add(-30*day)))
	s.makeBase(s.run("new", s.now))
	require.Empty(t, s.enforce())
	require.Empty(t, s.logHeld())
}
