package keysync

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestWhatCannotBeWritten(t *testing.T) {
	finding := func(resource string, n int) *Finding {
		f := &Finding{Bytes: int64(n)}
		for range n {
			f.Add("", []byte(resource+"/ns/a"), keyspace.Changes)
		}
		return f
	}
	roomy := limits{prefix: "/a/", keys: 9, size: 100, quota: 1 << 20}
	with := func(change func(*limits)) limits { l := roomy; change(&l); return l }
	for _, c := range []struct {
		name   string
		f      *Finding
		l      limits
		reason string
	}{
		{"all is well", finding("pods", 3), roomy, ""},
		{"nothing in the snapshot", finding("pods", 3), with(func(l *limits) { l.keys = 0 }), backupsv1alpha1.ReasonPrefixNotFound},
		{"a corrupt member", finding("pods", 3), with(func(l *limits) { l.alarms = []artifact.Alarm{{MemberID: "a", Type: artifact.AlarmCorrupt}} }), backupsv1alpha1.ReasonCorruptAlarm},
		{"near the quota", finding("pods", 3), with(func(l *limits) { l.size = 838_500 }), backupsv1alpha1.ReasonQuotaTooSmall},
		{"near the quota, with nothing to write", &Finding{}, with(func(l *limits) { l.size = 1 << 20 }), ""},
		{"small and harmless, while controllers run", finding("configmaps", 1000), with(func(l *limits) { l.watched = true }), ""},
		{"not small", finding("configmaps", 1001), with(func(l *limits) { l.watched, l.quota = true, 1<<30 }), backupsv1alpha1.ReasonPauseNeeded},
		{"not harmless", finding("persistentvolumeclaims", 1), with(func(l *limits) { l.watched = true }), backupsv1alpha1.ReasonPauseNeeded},
		{"a kind", finding("apiextensions.k8s.io/customresourcedefinitions", 1), with(func(l *limits) { l.watched = true }), backupsv1alpha1.ReasonPauseNeeded},
		{"an API server that nobody can stop", &Finding{Running: []string{"/a/"}}, roomy, backupsv1alpha1.ReasonPauseNeeded},
		{"one that sleeps", &Finding{Running: []string{"/a/"}}, with(func(l *limits) { l.paused = []string{"/a/"} }), ""},
		{"one that runs on purpose", &Finding{Running: []string{"/a/"}}, with(func(l *limits) { l.watched = true }), ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := scopeOf(c.f, c.l)
			require.Equal(t, c.reason, s.Reason, s.Message)
			require.Equal(t, c.reason != "", s.Message != "")
			require.Equal(t, c.f.Change, s.Change)
		})
	}
}
