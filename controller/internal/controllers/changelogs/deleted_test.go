package changelogs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

func TestTheLogOfADeletedApplicationExpiresAlthoughItsBasesStay(t *testing.T) {
	f := threeBases(t, startEtcd(t))
	names := []string{"first", "second", "third"}
	for _, name := range names {
		backup := f.backup(name)
		backup.Annotations[backupsv1alpha1.AnnotationDeletedAt] = "2026-03-01T12:00:00Z"
		backup.Annotations[backupsv1alpha1.AnnotationLogExpired] = "true"
		require.NoError(t, f.Update(t.Context(), backup))
	}
	after := func(d time.Duration) {
		f.ahead += d
		_, err := f.r.applyRetention(t.Context(), reconcile.Request{NamespacedName: f.key})
		require.NoError(t, err)
	}
	after(0)
	after(day)
	require.NoError(t, f.read("first"), "an open log stays")

	f.setLogs(f.state().End(changelogstate.CauseCompacted))
	after(0)
	require.NoError(t, f.read("first"), "the notice period has begun")
	after(time.Hour)
	require.Empty(t, f.stored(""))
	for _, name := range names {
		require.NotContains(t, f.backup(name).Annotations, backupsv1alpha1.AnnotationChangeLog)
		exists, err := f.env.S3.Exists(t.Context(), f.key.Namespace+"/etcd/"+name+".db")
		require.NoError(t, err)
		require.True(t, exists)
	}
}
