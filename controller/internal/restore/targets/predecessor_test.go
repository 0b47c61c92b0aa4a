package targets

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
)

func TestADeletionIsFinalUnlessALaterBackupHasTheControlPlane(t *testing.T) {
	first := changelogstate.Deletion{Revision: 10, At: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	second := changelogstate.Deletion{Revision: 20, At: first.At.Add(time.Hour)}
	both := []changelogstate.Deletion{first, second}
	backupAt := func(takenAt time.Time) *backupsv1alpha1.Backup {
		return &backupsv1alpha1.Backup{Spec: backupsv1alpha1.BackupSpec{TakenAt: metav1.NewTime(takenAt)}}
	}

	require.Equal(t, first, finalDeletion(both, backupAt(first.At.Add(-time.Minute))))
	require.Equal(t, second, finalDeletion(both, backupAt(first.At.Add(time.Minute))))
	require.Equal(t, second, finalDeletion(both, backupAt(second.At.Add(time.Minute))))
	require.Zero(t, finalDeletion(nil, nil))
}
