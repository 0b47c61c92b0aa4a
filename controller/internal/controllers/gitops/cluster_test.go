package gitops

import (
	"testing"

	"github.com/stretchr/testify/require"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

func TestDefragmentScheduleIsMirroredToTheCluster(t *testing.T) {
	p := &reconcileContext{etcd: &gitopsv1alpha1.Etcd{}, live: etcdv1alpha2.WholeCluster()}
	p.setMetadata(p.live)
	require.True(t, p.metadataSynced())
	p.etcd.Annotations = map[string]string{gitopsv1alpha1.AnnotationDefragment: "@hourly"}
	require.False(t, p.metadataSynced())
	p.setMetadata(p.live)
	require.Equal(t, "@hourly", p.live.GetAnnotations()[gitopsv1alpha1.AnnotationDefragment])
	p.etcd.Annotations = nil
	require.False(t, p.metadataSynced())
	p.setMetadata(p.live)
	require.NotContains(t, p.live.GetAnnotations(), gitopsv1alpha1.AnnotationDefragment)
}

func TestTheRequestForIsolationIsMirroredToTheCluster(t *testing.T) {
	p := running(t, newEtcd(1, map[string]string{gitopsv1alpha1.AnnotationIsolateControlPlanes: "true"}))
	require.Equal(t, "true", p.cluster().Annotations[gitopsv1alpha1.AnnotationIsolateControlPlanes])
}

func TestArgoCDDoesNotDeleteTheClusterWithItsApplication(t *testing.T) {
	p := running(t, newEtcd(1, nil))
	require.Equal(t, "Prune=false,Delete=false", p.cluster().Annotations[argoSyncOptions])
}

func TestSettingsOverrideAnnotations(t *testing.T) {
	annotations := map[string]string{
		"cozy-etcd.io/changes": "Off", "cozy-etcd.io/allow-downtime": "true", "cozy-etcd.io/defragment": "@hourly",
		"cozy-etcd.io/defragment-free": "1Gi", "cozy-etcd.io/defragment-full": "50", "cozy-etcd.io/backup-class": "old",
	}
	p := running(t, newEtcd(1, annotations))
	require.Equal(t, "50", p.cluster().Annotations["cozy-etcd.io/defragment-full"])
	p.commit(func(e *gitopsv1alpha1.Etcd) {
		e.Settings = gitopsv1alpha1.Settings{
			Changes: "Manual", AllowDowntime: new(false), BackupClassName: "new",
			Defragment: gitopsv1alpha1.DefragmentSettings{Schedule: "@daily", MinFree: "2Gi", FullPercent: 90},
		}
		class, err := (&reconcileContext{etcd: e}).chooseBackupClass(t.Context())
		require.NoError(t, err)
		require.Equal(t, "new", class)
	})
	require.Subset(t, p.cluster().Annotations, map[string]string{
		"cozy-etcd.io/changes": "Manual", "cozy-etcd.io/allow-downtime": "false", "cozy-etcd.io/defragment": "@daily",
		"cozy-etcd.io/defragment-free": "2Gi", "cozy-etcd.io/defragment-full": "90",
	})
}

func TestTheClusterIsDeletedOnlyIfSettingAndAnnotationAgree(t *testing.T) {
	for _, c := range []struct {
		field, annotation string
		kept              bool
	}{
		{"", "", true}, {"Delete", "", false}, {"", "Delete", false}, {"Delete", "delete", false},
		{"Delete", "Keep", true}, {"Keep", "Delete", true}, {"Delete", "Kep", true},
	} {
		p := running(t, newEtcd(1, nil))
		p.commit(func(e *gitopsv1alpha1.Etcd) {
			e.Settings.DeletionPolicy = c.field
			e.Annotations = map[string]string{gitopsv1alpha1.AnnotationDeletionPolicy: c.annotation}
		})
		require.NoError(t, p.Delete(t.Context(), newEtcd(1, nil)))
		p.settle()
		require.Equal(t, c.kept, p.Get(t.Context(), etcdKey, &etcdv1alpha2.EtcdCluster{}) == nil, "%+v", c)
	}
}
