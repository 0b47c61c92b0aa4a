package keysync

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/database"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func diffOf(resource string, n int) *Diff {
	f := &Diff{Bytes: int64(n)}
	for range n {
		f.Add("", []byte(resource+"/ns/a"), keyspace.Changes)
	}
	return f
}

func TestThePauseIsOptionalOnlyIfTheRestoreWouldBeAcceptedWithoutIt(t *testing.T) {
	paused := limits{prefix: "/a/", snapshotKeys: 9, quotaBytes: 1 << 30}
	require.True(t, scopeOf(diffOf("configmaps", 1000), paused).PauseOptional)
	require.False(t, scopeOf(diffOf("configmaps", 1001), paused).PauseOptional)
	require.False(t, scopeOf(diffOf("namespaces", 1), paused).PauseOptional)

	for name, change := range map[string]func(*limits){
		"refused":            func(l *limits) { l.quotaBytes = 1 },
		"not paused":         func(l *limits) { l.keepRunning = true },
		"all control planes": func(l *limits) { l.needsPause = true },
		"an undelete":        func(l *limits) { l.undelete = true },
	} {
		l := paused
		change(&l)
		require.False(t, scopeOf(diffOf("configmaps", 1), l).PauseOptional, name)
	}
}

func TestAnotherPrefixIsAdvisedOnlyIfTheSnapshotHasAClusterBelowRegistry(t *testing.T) {
	require.NotContains(t, scopeOf(&Diff{}, limits{prefix: "/a/"}).Message, "fromPrefix")
	require.Contains(t, scopeOf(&Diff{}, limits{prefix: "/a/", hasRegistry: true}).Message, "fromPrefix")
}

func TestLimitsRefuseALiveRestore(t *testing.T) {
	generous := limits{prefix: "/a/", snapshotKeys: 9, databaseBytes: 100, quotaBytes: 1 << 20}
	with := func(change func(*limits)) limits { l := generous; change(&l); return l }
	filled := func(file, inUse int64) limits {
		health := healthOf([]string{"m"}, []observed.MemberStatus{
			{Queried: true, ClusterID: "1", HasLeader: true, DBSize: file, DBInUse: inUse},
		}, "1")
		return with(func(l *limits) { l.databaseBytes, l.inUseBytes = health.databaseBytes, health.inUseBytes })
	}
	for _, c := range []struct {
		name   string
		f      *Diff
		l      limits
		reason string
	}{
		{"within all limits", diffOf("pods", 3), generous, ""},
		{"nothing in the snapshot", diffOf("pods", 3), with(func(l *limits) { l.snapshotKeys = 0 }), backupsv1alpha1.ReasonPrefixNotFound},
		{"a corrupt member", diffOf("pods", 3), with(func(l *limits) {
			l.snapshotAlarms = []database.Alarm{{MemberID: "a", Type: database.AlarmCorrupt}}
		}), backupsv1alpha1.ReasonCorruptAlarm},
		{"near the quota", diffOf("pods", 3), filled(838_500, 838_500), backupsv1alpha1.ReasonQuotaTooSmall},
		{"a large file that is mostly free", diffOf("pods", 3), filled(900_000, 10_000), ""},
		{"a file that would reach the quota", diffOf("pods", 3), filled(1<<20-500, 10_000), backupsv1alpha1.ReasonQuotaTooSmall},
		{"near the quota, with nothing to write", &Diff{}, with(func(l *limits) { l.databaseBytes = 1 << 20 }), ""},
		{"small and harmless, while controllers run", diffOf("configmaps", 1000), with(func(l *limits) { l.keepRunning = true }), ""},
		{"too many changes while controllers run", diffOf("configmaps", 1001),
			with(func(l *limits) {
				l.keepRunning = true
				l.quotaBytes = 1 << 30
			}), backupsv1alpha1.ReasonPauseNeeded},
		{"a claim while controllers run", diffOf("persistentvolumeclaims", 1), with(func(l *limits) { l.keepRunning = true }),
			backupsv1alpha1.ReasonPauseNeeded},
		{"a CRD while controllers run", diffOf("apiextensions.k8s.io/customresourcedefinitions", 1),
			with(func(l *limits) { l.keepRunning = true }), backupsv1alpha1.ReasonPauseNeeded},
		{"an API server that cannot be scaled to zero", &Diff{Running: []string{"/a/"}}, generous, backupsv1alpha1.ReasonPauseNeeded},
		{"an API server that is scaled to zero", &Diff{Running: []string{"/a/"}}, with(func(l *limits) { l.scaledDown = []string{"/a/"} }), ""},
		{"an API server that is kept running", &Diff{Running: []string{"/a/"}}, with(func(l *limits) { l.keepRunning = true }), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := scopeOf(c.f, c.l)
			require.Equal(t, c.reason, s.Reason, s.Message)
			require.Equal(t, c.reason != "", s.Message != "")
			require.Equal(t, c.f.Change, s.Updated)
		})
	}
}

func TestAScopeSaysWhetherThePrefixHadAnyKey(t *testing.T) {
	s := snapshots.Start(t, snapshots.V36, filepath.Join(t.TempDir(), "data"))
	_, err := s.Put(t.Context(), prefix+"pods/ns/1", "v")
	require.NoError(t, err)
	snapshot := open(t, s)
	wasEmpty := func() bool {
		diff, err := New(dial(t, s), snapshot, prefix).Compare(t.Context())
		require.NoError(t, err)
		return scopeOf(diff, limits{}).WasEmpty
	}

	require.False(t, wasEmpty())
	_, err = s.Delete(t.Context(), prefix+"pods/ns/1")
	require.NoError(t, err)
	require.True(t, wasEmpty())
}
