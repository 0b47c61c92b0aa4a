package changelogs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
)

func TestALogDoesNotWaitForTheIntervalOfARunAfterARestore(t *testing.T) {
	start := time.Unix(7200, 0)
	job := &backupsv1alpha1.BackupJob{Name: retentionpolicy.SharedRestoredRunName("daily", start)}
	job.Spec.PlanRef = &corev1.LocalObjectReference{Name: "daily"}
	e := &observedEtcd{now: start.Add(-time.Hour)}
	e.state.Ledger.Plans = []string{"daily"}
	require.False(t, e.jobGivesBaseSoon(job))

	e.now = start
	require.True(t, e.jobGivesBaseSoon(job))
}
