package statemetrics

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func endedBackupJob(name string, phase backupsv1alpha1.BackupJobPhase, ended int64) *backupsv1alpha1.BackupJob {
	job := &backupsv1alpha1.BackupJob{ObjectMeta: named(name, 1)}
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: "Etcd", Name: "etcd"}
	job.Status.Phase = phase
	job.Status.CompletedAt = at(ended)
	return job
}

func TestAFailedBackupIsReportedUntilALaterJobSucceeds(t *testing.T) {
	const metric = "last_failed_backup_timestamp_seconds"
	earlier := endedBackupJob("earlier", backupsv1alpha1.BackupJobSucceeded, 10)
	failed := endedBackupJob("failed", backupsv1alpha1.BackupJobFailed, 20)
	later := endedBackupJob("later", backupsv1alpha1.BackupJobSucceeded, 30)
	postgres := endedBackupJob("postgres", backupsv1alpha1.BackupJobFailed, 40)
	postgres.Spec.ApplicationRef.Kind = "Postgres"
	scaledToZero := cluster()
	scaledToZero.Spec.Replicas = new(int32(0))

	assert.Equal(t, []string{"etcd,a 20"}, scrape(t, metric, cluster(), earlier, failed, postgres))
	assert.Empty(t, scrape(t, metric, cluster(), failed, later))
	assert.Empty(t, scrape(t, metric, failed), "the etcd does not exist")
	assert.Empty(t, scrape(t, metric, scaledToZero, failed))
}

// endedRestore returns a job with a checkpoint, and with the further conditions.
func endedRestore(reason string, ended int64, conditions ...string) *backupsv1alpha1.RestoreJob {
	job := &backupsv1alpha1.RestoreJob{ObjectMeta: named(reason, 1)}
	job.Status.CompletedAt = at(ended)
	job.Status.Phase = backupsv1alpha1.RestoreJobFailed
	if reason == backupsv1alpha1.ReasonSucceeded || reason == backupsv1alpha1.ReasonDryRun {
		job.Status.Phase = backupsv1alpha1.RestoreJobSucceeded
	}
	job.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionReady, Reason: reason}}
	for _, condition := range append(conditions, backupsv1alpha1.ConditionCaptured) {
		job.Status.Conditions = append(job.Status.Conditions, metav1.Condition{Type: condition})
	}
	return job
}

func TestOnlyRestoresThatChangedSomethingAreReported(t *testing.T) {
	const deleted = backupsv1alpha1.ConditionDeleted
	outage := []string{"Outage,a 20"}
	changed := []string{"Changed,a 20"}
	noCluster := endedRestore(backupsv1alpha1.ReasonBootstrapFailed, 20, deleted)
	type jobs = []client.Object
	for name, c := range map[string]struct {
		jobs jobs
		want []string
	}{
		"aborted behind the fence": {jobs: jobs{endedRestore(backupsv1alpha1.ReasonAborted, 20, backupsv1alpha1.ConditionFenced)}},
		"no cluster":               {jobs: jobs{noCluster}, want: outage},
		"half restored":            {jobs: jobs{endedRestore(backupsv1alpha1.ReasonWriteUnfinished, 20)}, want: outage},
		"no API server":            {jobs: jobs{endedRestore(backupsv1alpha1.ReasonControlPlaneNotReady, 20)}, want: outage},
		"rolled back":              {jobs: jobs{endedRestore(backupsv1alpha1.ReasonRolledBack, 20, deleted)}, want: changed},
		"a member is missing":      {jobs: jobs{endedRestore(backupsv1alpha1.ReasonIncomplete, 20, deleted)}, want: changed},
		"uninstalled meanwhile":    {jobs: jobs{endedRestore(backupsv1alpha1.ReasonAborted, 20, deleted)}, want: changed},
		"an unfinished undelete":   {jobs: jobs{endedRestore(backupsv1alpha1.ReasonUndeleteUnfinished, 20)}, want: changed},
		"restored afterwards":      {jobs: jobs{noCluster, endedRestore(backupsv1alpha1.ReasonSucceeded, 30)}},
		"restored before":          {jobs: jobs{noCluster, endedRestore(backupsv1alpha1.ReasonSucceeded, 10)}, want: outage},
		"a later dry run":          {jobs: jobs{noCluster, endedRestore(backupsv1alpha1.ReasonDryRun, 30)}, want: outage},
		"a later refusal":          {jobs: jobs{noCluster, endedRestore(backupsv1alpha1.ReasonAborted, 30)}, want: outage},
		"of a Kubernetes application": {
			jobs: jobs{endedRestore(backupsv1alpha1.ReasonWriteUnfinished, 20, backupsv1alpha1.ConditionDelegated)},
		},
	} {
		assert.Equal(t, c.want, scrape(t, "last_failed_restore_timestamp_seconds", c.jobs...), name)
	}
}

func TestALostRunIsReportedFromThePlansStatus(t *testing.T) {
	plan := func(name string, status metav1.ConditionStatus, reason string) client.Object {
		p := &backupsv1alpha1.Plan{ObjectMeta: named(name, 1)}
		p.Status.Conditions = []metav1.Condition{{Type: backupsv1alpha1.ConditionLastRun, Status: status, Reason: reason}}
		return p
	}
	withoutApplication := plan("deleted", metav1.ConditionFalse, backupsv1alpha1.ReasonRunMissed).(*backupsv1alpha1.Plan)
	withoutApplication.Status.Conditions = append(withoutApplication.Status.Conditions,
		metav1.Condition{Type: backupsv1alpha1.ConditionReady, Status: metav1.ConditionFalse, Reason: backupsv1alpha1.ReasonApplicationNotFound})
	assert.Equal(t, []string{"a,missed,RunMissed 1"}, scrape(t, "plan_last_run_lost", withoutApplication,
		plan("missed", metav1.ConditionFalse, backupsv1alpha1.ReasonRunMissed),
		plan("started", metav1.ConditionTrue, backupsv1alpha1.ReasonScheduled),
		plan("scaled-to-zero", metav1.ConditionFalse, backupsv1alpha1.ReasonClusterParked),
		&backupsv1alpha1.Plan{ObjectMeta: named("new", 1)},
	))
}

func TestALostRunIsNotReportedWhileAnotherControllerRunsPlans(t *testing.T) {
	plan := &backupsv1alpha1.Plan{ObjectMeta: named("missed", 1)}
	plan.Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionLastRun, Status: metav1.ConditionFalse, Reason: backupsv1alpha1.ReasonRunMissed},
	}
	fakeCache := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(plan).Build()
	registry := prometheus.NewPedanticRegistry()
	require.NoError(t, registry.Register(&Collector{Cache: fakeCache}))
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		assert.NotEqual(t, "cozy_etcd_plan_last_run_lost", family.GetName())
	}
}
