package fleet_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// addBaseOfLoss adds the base of a log that ended when the revision fell. The times are hours ago.
func addBaseOfLoss(a tenant, name, logID string, taken, fell int) *backupsv1alpha1.Backup {
	backup := addBackup(a, name, "running", time.Duration(taken)*time.Hour)
	base := logstate.Base{
		LogID: logID, Start: backup.Spec.TakenAt.Time, End: timeAgo(time.Duration(fell) * time.Hour).Time, EndRevision: 4711,
		Cause: logstate.CauseClusterChanged, RevisionFell: true,
	}
	backup.Annotations = map[string]string{backupsv1alpha1.AnnotationChangeLog: base.Annotation()}
	return backup
}

func addEndedRestore(a tenant, reason string, age time.Duration) *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "live"}}
	job.Spec.BackupRef.Name = "good"
	job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	job.Status.CompletedAt = new(timeAgo(age))
	job.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionReady, Reason: reason}}
	a.Others = append(a.Others, job)
	return job
}

func TestAnEtcdWhoseRevisionFellHasLostData(t *testing.T) {
	a := fleettest.NewTenant("a")
	addBaseOfLoss(a, "good", "first", 14, 12)
	addBaseOfLoss(a, "older", "first", 20, 12)
	addBaseOfLoss(a, "empty", "second", 11, 10)

	attention := load(t, a)[0].Attention
	require.Len(t, attention, 1)
	p := attention[0]
	require.Equal(t, protectionv1alpha1.ProblemDataLost, p.Reason)
	require.Equal(t, protectionv1alpha1.AreaService, p.Area, "the alert EtcdUnhealthy selects this area")
	require.False(t, p.Warning)
	require.Contains(t, p.Message, "Backup good and its change log have the earlier data, up to 2026-11-20T00:00:00Z (revision 4711)")
	require.Contains(t, p.Message, "kubectl -n a annotate --overwrite bkp/good cozy-etcd.io/remove=false")
	require.Contains(t, p.Message, "incidents.md#data-lost")
	require.Empty(t, p.Command)
}

func TestNoRestoreIsPrintedForAMissingClusterAfterALoss(t *testing.T) {
	a := fleettest.NewTenant("a")
	addBaseOfLoss(a, "good", "first", 14, 12)
	a.Cluster = nil

	p := load(t, a)[0].Attention[0]
	require.Contains(t, p.Message, "went back after Backup good")
	require.Equal(t, []string{"backups"}, p.Command)
}

func TestALossIsReportedUntilARestoreOrTheEndOfItsLog(t *testing.T) {
	type backup = *backupsv1alpha1.Backup
	for name, c := range map[string]struct {
		change   func(a tenant, good backup)
		reported bool
	}{
		"pinned":             {func(_ tenant, good backup) { good.Annotations[backupsv1alpha1.AnnotationRemove] = "false" }, true},
		"an earlier restore": {func(a tenant, _ backup) { addEndedRestore(a, backupsv1alpha1.ReasonSucceeded, 13*time.Hour) }, true},
		"a dry run":          {func(a tenant, _ backup) { addEndedRestore(a, backupsv1alpha1.ReasonDryRun, time.Hour) }, true},
		"a live restore":     {func(a tenant, _ backup) { addEndedRestore(a, backupsv1alpha1.ReasonSucceeded, time.Hour) }, false},
		"a Replace restore":  {func(a tenant, _ backup) { restoreInto(a, "running") }, false},
		"an undelete": {func(a tenant, _ backup) {
			job := addEndedRestore(a, backupsv1alpha1.ReasonSucceeded, time.Hour)
			job.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"controlPlane":"prod","undelete":"namespace/shop"}`)}
		}, true},
		"the base is removed": {
			func(_ tenant, good backup) { good.Annotations[backupsv1alpha1.AnnotationRemove] = "true" }, false,
		},
		"the log ended without a loss": {func(_ tenant, good backup) {
			base, _ := logstate.BaseOf(good)
			base.RevisionFell = false
			good.Annotations[backupsv1alpha1.AnnotationChangeLog] = base.Annotation()
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := fleettest.NewTenant("a")
			c.change(a, addBaseOfLoss(a, "good", "first", 14, 12))
			e := load(t, a)[0]
			require.Equal(t, c.reported, e.NeedsAttention(), e.Attention)
		})
	}
}
