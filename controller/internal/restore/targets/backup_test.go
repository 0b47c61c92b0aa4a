package targets

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

func TestARestoreAfterALossOfDataStillProtectsDisks(t *testing.T) {
	protectsDisks := func(backupOf string, cluster *unstructured.Unstructured) bool {
		backup := &backupsv1alpha1.Backup{Spec: backupsv1alpha1.BackupSpec{DriverMetadata: map[string]string{
			backupsv1alpha1.MetadataClusterUID: backupOf, backupsv1alpha1.MetadataLineage: "first",
		}}}
		cp := &checkpoint.Checkpoint{}
		cp.Origin = originOf(backup, cluster)
		return !cp.AcceptsVolumeDeletion()
	}

	cluster := &unstructured.Unstructured{}
	cluster.SetUID("second")
	require.False(t, protectsDisks("first", cluster), "a reinstalled etcd gets a disaster recovery")

	afterLoss := lineage.Next(cluster)
	cluster.SetAnnotations(map[string]string{backupsv1alpha1.AnnotationLineage: afterLoss})
	require.True(t, protectsDisks("second", cluster))
	require.True(t, protectsDisks("first", cluster), "a Backup from before an earlier Replace")

	migrated := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"bootstrap": map[string]any{
		"restore": map[string]any{"source": map[string]any{"s3": map[string]any{"bucket": "b", "key": "staged.db"}}},
	}}}}
	migrated.SetUID("third")
	lineage.Stamp(migrated, afterLoss, 0)
	require.True(t, protectsDisks("second", migrated))
}
