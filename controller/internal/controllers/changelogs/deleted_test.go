package changelogs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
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

func TestNoLogIsTrimmedWhileTheDeletionOfAnApplicationHangs(t *testing.T) {
	cluster := &etcdv1alpha2.EtcdCluster{Namespace: "tenant", Name: "kubernetes-prod-etcd"}
	release := &fluxv2.HelmRelease{Namespace: "tenant", Name: "kubernetes-prod", Finalizers: []string{"example.com/hook"}}
	c := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(cluster, release).Build()
	r := &Reconciler{Common: depstest.New(c, nil, time.Now), Namespace: "system", RetentionNow: time.Now}
	whyPaused := func() string {
		rs, err := r.observeRetention(t.Context(), client.ObjectKeyFromObject(cluster))
		require.NoError(t, err)
		return rs.whyTrimmingPaused()
	}

	require.Empty(t, whyPaused())
	require.NoError(t, c.Delete(t.Context(), release))
	require.Equal(t, "its Kubernetes application is being deleted", whyPaused())
}
