package restorejob

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/tests/crash/points"
)

func (f *fixture) unfinishedRuns() (runs []backupsv1alpha1.BackupJob) {
	list := &backupsv1alpha1.BackupJobList{}
	require.NoError(f.t, f.admin.List(f.t.Context(), list, client.InNamespace(f.ns)))
	for _, job := range list.Items {
		if !job.Status.Phase.Terminal() {
			runs = append(runs, job)
		}
	}
	return runs
}

func scopeOfRun(run backupsv1alpha1.BackupJob) backupstrategy.RestoreScope {
	return backupstrategy.ParseRestoreScope(run.Annotations[backupsv1alpha1.MetadataAfterRestoreOf])
}

func TestARestoreMakesItsStateTheNewestGoodOne(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.create(newPlan("any"))
	restoredEarlier := newBackup()
	restoredEarlier.Name = "restored-earlier"
	backupstrategy.SetRestores(restoredEarlier, backupstrategy.Restores{backupsv1alpha1.WholeEtcd: time.Now()})
	in.create(restoredEarlier)
	in.killAt = points.Point{Write: "create BackupJob", Nth: 1}
	in.start(`"safetySnapshot":false`)

	in.succeed()

	require.NotZero(t, backupstrategy.RestoresOf(in.backup("good")).Of(backupsv1alpha1.WholeEtcd))
	require.Empty(t, backupstrategy.RestoresOf(in.backup("restored-earlier")))
	runs := in.unfinishedRuns()
	require.Len(t, runs, 1)
	require.Equal(t, "any", runs[0].Spec.PlanRef.Name)
	require.True(t, retentionpolicy.IsRestoredRun(runs[0].Name), runs[0].Name)
}

func TestAPartialRestoreLeavesTheNewestGoodStateAlone(t *testing.T) {
	t.Parallel()
	in := newIncident(t)
	in.create(newPlan("any"))
	in.start(`"safetySnapshot":false,"addOnly":true`)

	require.Equal(t, phaseSucceeded, in.end().Status.Phase)

	require.Empty(t, backupstrategy.RestoresOf(in.backup("good")))
	require.Empty(t, in.unfinishedRuns())
}

func TestTheRestoresOfDescendantsShareOneRunInEachInterval(t *testing.T) {
	t.Parallel()
	const interval = 12 * time.Hour
	in := newIncident(t)
	in.createKube("b", 1)
	plan := newPlan("any")
	plan.Annotations = map[string]string{"cozy-etcd.io/descendants.enabled": "true", "cozy-etcd.io/descendants.interval": "12h"}
	in.create(plan)
	// The runs of this interval and of the next are over, so it does not matter whether the next begins during the test.
	start := time.Now().Truncate(interval)
	var waiting *backupsv1alpha1.BackupJob
	for i := range 3 {
		waiting = cron.NewJob(plan, retentionpolicy.SharedRestoredRunName(plan.Name, start.Add(time.Duration(i)*interval)))
		metav1.SetMetaDataAnnotation(&waiting.ObjectMeta, backupsv1alpha1.MetadataAfterRestoreOf, "neighbor")
		in.create(waiting)
		if i < 2 {
			waiting.Status.Phase = backupsv1alpha1.BackupJobSucceeded
			require.NoError(t, in.admin.Status().Update(t.Context(), waiting))
		}
	}
	delegate := newJob(backupsv1alpha1.DelegateName("0b7a1f0e-0000-4000-8000-000000000000"))
	delegate.Spec.Options = &runtime.RawExtension{Raw: []byte(`{"controlPlane":"` + in.controlPlaneNS + `/kube","safetySnapshot":false}`)}
	in.create(delegate)

	in.run(delegate.Name, func(j *backupsv1alpha1.RestoreJob) bool {
		return condition(j, "Ready") == "False/"+backupsv1alpha1.ReasonWaking || Finished(j)
	})
	in.startAPIServer()
	require.Equal(t, phaseSucceeded, in.finish(delegate.Name).Status.Phase)

	uid := string(in.controlPlane(in.controlPlaneNS).UID)
	runs := in.unfinishedRuns()
	require.Len(t, runs, 1)
	require.Equal(t, waiting.Name, runs[0].Name)
	require.ElementsMatch(t, []string{"neighbor", uid}, scopeOfRun(runs[0]))
	restores := backupstrategy.RestoresOf(in.backup("good"))
	require.NotZero(t, restores.Of(uid))
	require.Zero(t, restores.Of(backupsv1alpha1.WholeEtcd), "the other control plane was not restored")
}
