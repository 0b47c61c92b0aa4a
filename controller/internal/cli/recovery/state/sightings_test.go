package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

func TestABackupFromAFileRaisesNoQuestionInARecovery(t *testing.T) {
	for lineage, want := range map[string]int{backupstrategy.NoLineage: 0, "of-a-safety-snapshot": 2} {
		backup, err := backupstrategy.NewBackup(backupstrategy.BackupRequest{
			Name: "f", Namespace: "a", Snapshot: "f", Destination: backupstrategy.Destination{Bucket: "b"},
			Artifact: backupsv1alpha1.BackupArtifact{URI: "s3://b/f.control-plane"},
			Facts:    backupstrategy.Facts{Lineage: lineage, OnlyPrefix: "/a_kube/"},
		})
		require.NoError(t, err)
		seen := NewSightings()

		seen.AddBackup(backup)
		seen.AddSnapshots(InSource, []*importer.Item{{Lineage: lineage, OnlyPrefix: "/a_kube/"}})

		require.Len(t, seen.byFile, want, lineage)
	}
}
