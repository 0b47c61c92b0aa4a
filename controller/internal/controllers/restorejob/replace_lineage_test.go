package restorejob

import (
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
)

// A lower revision would hide a loss, and a higher one would report a loss that did not happen.
func TestARecreatedClusterRecordsTheRevisionThatItStartsAt(t *testing.T) {
	t.Parallel()
	for name, rollsBack := range map[string]bool{"restore": false, "rollback": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.setupSingleMember("again")
			if rollsBack {
				f.failSeed(false)
			}
			f.run("again", func(*backupsv1alpha1.RestoreJob) bool {
				return f.clusterRecreated() && f.startsFromSafety() == rollsBack
			})

			staged := f.checkpoints()[0].Staged
			if rollsBack {
				staged = f.checkpoints()[0].Safety.Staged
			}
			require.Positive(t, staged.Revision)
			require.Equal(t, staged.Revision, lineage.StartRevision(f.cluster()))
		})
	}
}

// A user accepts a loss by restoring a Backup from after it. Clients have seen revisions that no member knows of.
func TestAReplaceAfterALossStartsFarAboveTheRunningRevision(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.setupSingleMember("again")
	cluster := f.cluster()
	require.NoError(t, lineage.StartNext(t.Context(), f.admin, cluster))
	backup := newBackup()
	require.NoError(t, f.admin.Get(t.Context(), client.ObjectKey{Namespace: f.ns, Name: backup.Name}, backup))
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = lineage.OfCluster(cluster)
	require.NoError(t, f.admin.Update(t.Context(), backup))

	f.run("again", func(*backupsv1alpha1.RestoreJob) bool {
		return len(f.checkpoints()) > 0 && f.checkpoints()[0].Staged != nil
	})

	require.GreaterOrEqual(t, f.checkpoints()[0].Staged.Bump, int64(1_000_000_000))
}
