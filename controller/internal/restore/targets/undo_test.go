package targets

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestARefusedUndoFallsBackOnTheSafetySnapshotOfItsRestore(t *testing.T) {
	written := time.Unix(1_800_000_000, 0)
	safety := func(name string, age time.Duration) backupsv1alpha1.Backup {
		backup := builder.Backup("a", name).Ready().WithDriverMetadata(backupsv1alpha1.MetadataSafetyFor, name).Build()
		backup.Spec.TakenAt = metav1.NewTime(written.Add(-age))
		return *backup
	}
	backups := []backupsv1alpha1.Backup{safety("old", time.Hour), safety("own", time.Minute), safety("later", -time.Minute)}
	r := Resolver{
		Lock:   &lock.Lock{Writes: []lock.LiveWrite{{From: metav1.NewTime(written), After: 20}}},
		Target: changelog.Target{Revision: 20},
	}

	require.Equal(t, "own", r.safetySnapshotBeforeTarget(backups).Name)
	require.Nil(t, r.safetySnapshotBeforeTarget(backups[:1]))
	r.Target.Revision = 19
	require.Nil(t, r.safetySnapshotBeforeTarget(backups), "that revision undoes no restore")
}
