package misspelling

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/shared"
)

var controlPlane = shared.ControlPlane{Name: "misnamed"}

func TestMain(m *testing.M) {
	code := m.Run()
	controlPlane.Stop()
	os.Exit(code)
}

// Jobs and Plans with kind EtcdCluster or etcd get the correction, even if Cozystack's driver has already failed the job.
func TestWrongApplicationKindIsReported(t *testing.T) {
	c := controlPlane.Env(t).Client
	ns := controlPlane.Namespace(t)
	ctx := t.Context()
	recorder := events.NewFakeRecorder(10)
	now := time.Now().Truncate(time.Second)
	r := &Reconciler{
		Client: c,
		Events: recorder,
		Now:    func() time.Time { return now }}
	entry := func(kind string) backupsv1alpha1.BackupClassStrategy {
		return backupsv1alpha1.BackupClassStrategy{
			StrategyRef: backupstrategy.StrategyRef("s"), Application: backupsv1alpha1.ApplicationSelector{Kind: kind},
		}
	}
	for name, kind := range map[string]string{"daily": "Etcd", "others": "EtcdCluster"} {
		class := &backupsv1alpha1.BackupClass{Name: name}
		class.Spec.Strategies = []backupsv1alpha1.BackupClassStrategy{entry(kind)}
		require.NoError(t, c.Create(ctx, class))
	}
	job := func(name, kind, class string, status backupsv1alpha1.BackupJobStatus) *backupsv1alpha1.BackupJob {
		j := &backupsv1alpha1.BackupJob{Namespace: ns, Name: name}
		j.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: kind, Name: "etcd"}
		j.Spec.BackupClassName = class
		require.True(t, backupstrategy.Misnamed(j.Spec.ApplicationRef))
		require.NoError(t, c.Create(ctx, j))
		j.Status = status
		require.NoError(t, c.Status().Update(ctx, j))
		_, err := r.reconcileBackupJob(ctx, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(j)})
		require.NoError(t, err)
		require.NoError(t, c.Get(ctx, client.ObjectKeyFromObject(j), j))
		return j
	}
	const advice = `for an etcd, use kind Etcd and apiGroup apps.cozystack.io`
	j := job("unsupported", "EtcdCluster", "daily", backupsv1alpha1.BackupJobStatus{})
	require.Equal(t, backupsv1alpha1.BackupJobFailed, j.Status.Phase)
	require.Equal(t, `spec.applicationRef: unsupported kind "EtcdCluster" in group ""; `+advice, j.Status.Message)
	require.Empty(t, recorder.Events)

	ended := func(at time.Time) backupsv1alpha1.BackupJobStatus {
		return backupsv1alpha1.BackupJobStatus{
			Phase: backupsv1alpha1.BackupJobFailed, CompletedAt: &metav1.Time{Time: at}, Message: "does not bind a strategy",
		}
	}
	require.Equal(t, "does not bind a strategy", job("failed", "etcd", "daily", ended(now)).Status.Message)
	require.Contains(t, <-recorder.Events, advice)
	job("old", "etcd", "daily", ended(now.Add(-2*recent)))
	require.Empty(t, job("served", "EtcdCluster", "others", backupsv1alpha1.BackupJobStatus{}).Status.Phase, "another driver's")
	require.Empty(t, recorder.Events)

	plan := &backupsv1alpha1.Plan{Namespace: ns, Name: "nightly"}
	plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{APIGroup: new("etcd-operator.cozystack.io"), Kind: "Etcd", Name: "etcd"}
	plan.Spec.BackupClassName = "daily"
	plan.Spec.Schedule.Cron = "0 2 * * *"
	require.NoError(t, c.Create(ctx, plan))
	_, err := r.reconcilePlan(ctx, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(plan)})
	require.NoError(t, err)
	require.True(t, strings.Contains(<-recorder.Events, `kind "Etcd" in group "etcd-operator.cozystack.io"; `+advice))
}
