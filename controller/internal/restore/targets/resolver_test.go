package targets

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestSearchOfAnApplicationSkipsSnapshotsFromDuringAMigration(t *testing.T) {
	scheme := runtime.NewScheme()
	require.NoError(t, backupsv1alpha1.AddToScheme(scheme))
	objects := fake.NewClientBuilder().WithScheme(scheme)
	for name, dataStore := range map[string]string{"during": "previous", "after": "current", "newest": "current"} {
		listed := backupstrategy.ControlPlanes{{Namespace: "a", Name: "kubernetes-prod", UID: "prod", DataStore: dataStore}}
		backup := builder.Backup("a", name).
			WithDriverMetadata(backupsv1alpha1.MetadataControlPlanes, listed.Encode()).
			Build()
		objects.WithObjects(backup)
	}
	r := Resolver{BackupName: "newest",
		Reader: deps.Uncached{Reader: objects.Build()}}
	r.Checkpoint.Job.Namespace = "a"
	r.Checkpoint.Application = "etcd"
	r.Checkpoint.Lineage = lineage.Unknown
	r.Checkpoint.ControlPlaneUID = "prod"

	backups, err := r.listBackups(t.Context())
	require.NoError(t, err)
	var names []string
	for i := range backups {
		names = append(names, backups[i].Name)
	}
	require.ElementsMatch(t, []string{"after", "newest"}, names)
}

func TestASearchSkipsTheBackupOfAnotherControlPlane(t *testing.T) {
	scheme := runtime.NewScheme()
	require.NoError(t, backupsv1alpha1.AddToScheme(scheme))
	r := Resolver{Reader: deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(scheme).WithObjects(
		builder.Backup("a", "whole").Build(),
		builder.Backup("a", "of-kube").OfControlPlane("a", "kube").Build(),
	).Build()}}
	r.Checkpoint.Job.Namespace = "a"
	r.Checkpoint.Application = "etcd"
	r.Checkpoint.Lineage = lineage.Unknown

	for prefix, want := range map[string]int{"/a_kube/": 2, "/a_neighbor/": 1, "/": 1, "": 1} {
		r.Checkpoint.Prefix = prefix
		backups, err := r.listBackups(t.Context())
		require.NoError(t, err)
		require.Len(t, backups, want, prefix)
	}
}

func TestABackupFromAFileIsSearchedOnlyIfItIsNamedAndThenAlone(t *testing.T) {
	scheme := runtime.NewScheme()
	require.NoError(t, backupsv1alpha1.AddToScheme(scheme))
	whole := builder.Backup("a", "whole").Build()
	file := builder.Backup("a", "file").FromFile("a", "kube").Build()
	objects := fake.NewClientBuilder().WithScheme(scheme).
		WithObjects(whole, file, builder.Backup("a", "other-file").FromFile("a", "kube").Build()).Build()
	cluster := &unstructured.Unstructured{}
	cluster.SetNamespace("a")
	cluster.SetName("etcd")
	cluster.SetUID("running")

	for _, named := range []*backupsv1alpha1.Backup{whole, file} {
		r := Resolver{Reader: deps.Uncached{Reader: objects}, BackupName: named.Name, Cluster: cluster}
		r.Checkpoint.Job.Namespace = "a"
		r.Checkpoint.Application = "etcd"
		r.Checkpoint.Prefix = "/a_kube/"
		SetBackup(&r.Checkpoint, named, location.Source{}, cluster)

		backups, err := r.listBackups(t.Context())
		require.NoError(t, err)
		require.Len(t, backups, 1)
		require.Equal(t, named.Name, backups[0].Name)
		require.Equal(t, named == file, r.Checkpoint.Origin.OtherCluster, "the revisions of a file are not compared")
		require.False(t, r.Checkpoint.AcceptsVolumeDeletion(), "the checks of disks apply")
	}
}
