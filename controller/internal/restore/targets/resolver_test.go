package targets

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

func TestSearchOfAnApplicationSkipsSnapshotsFromDuringAMigration(t *testing.T) {
	scheme := runtime.NewScheme()
	require.NoError(t, backupsv1alpha1.AddToScheme(scheme))
	builder := fake.NewClientBuilder().WithScheme(scheme)
	for name, dataStore := range map[string]string{"during": "previous", "after": "current", "newest": "current"} {
		b := &backupsv1alpha1.Backup{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: name}}
		b.Spec.ApplicationRef.Kind = backupsv1alpha1.EtcdApplicationKind
		b.Spec.ApplicationRef.Name = "etcd"
		listed := []backupstrategy.ManifestControlPlane{{Namespace: "a", Name: "kubernetes-prod", UID: "prod", DataStore: dataStore}}
		b.Spec.DriverMetadata = map[string]string{backupsv1alpha1.MetadataControlPlanes: backupstrategy.EncodeControlPlanes(listed)}
		builder.WithObjects(b)
	}
	r := Resolver{BackupName: "newest"}
	r.Reader = builder.Build()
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
