package delegation

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// run creates a run of the child's Plan.
func (f *fixture) run(application, class string) *backupsv1alpha1.BackupJob {
	plan := &backupsv1alpha1.Plan{Namespace: "child", Name: "p", UID: "p"}
	plan.Spec.ApplicationRef = applicationRef("Kubernetes", application)
	plan.Spec.BackupClassName = class
	f.now = f.now.Add(time.Minute)
	job := cron.NewJob(plan, fmt.Sprint("p-", f.now.Unix()/60))
	require.NoError(f.t, f.Create(f.t.Context(), job))
	f.reconcile(job)
	return job
}

func (f *fixture) backupJobsIn(namespace string) []backupsv1alpha1.BackupJob {
	list := &backupsv1alpha1.BackupJobList{}
	require.NoError(f.t, f.List(f.t.Context(), list, client.InNamespace(namespace)))
	return list.Items
}

func TestDescendantsShareOneSnapshotInEachInterval(t *testing.T) {
	f := newFixture(t)
	for minute := range 20 {
		limited := status.ReadyReason(f.run("prod", "c").Status.Conditions) == backupsv1alpha1.ReasonRateLimited
		require.Equal(t, minute > 5, limited, "minute %d", minute)
	}
	require.Len(t, f.backupJobsIn("parent"), 1)
	require.Equal(t, "owner", f.backupJobsIn("parent")[0].Spec.BackupClassName)

	f.now = f.now.Add(time.Hour)
	for _, job := range f.backupJobsIn("child") {
		f.reconcile(&job)
	}
	require.Len(t, f.backupJobsIn("parent"), 2)
}

func TestADescendantLearnsWhyTheEtcdIsNotBackedUp(t *testing.T) {
	for reason, remedy := range map[string]string{
		backupsv1alpha1.ReasonWaitingForQuorum: "ask its owner to repair it",
		backupsv1alpha1.ReasonQuorumLost:       "ask its owner to bring the members back",
	} {
		f := newFixture(t)
		job := f.run("prod", "c")
		delegate := &f.backupJobsIn("parent")[0]
		delegate.Status.Message = "neighbor"
		status.Conditions{List: &delegate.Status.Conditions}.Progressing(reason, "neighbor")
		require.NoError(t, f.Status().Update(t.Context(), delegate))
		f.reconcile(job)
		require.Contains(t, job.Status.Message, remedy)
		require.NotContains(t, fmt.Sprint(job.Status), "neighbor")
	}
}

func TestFailedRunsDoNotPileUp(t *testing.T) {
	f := newFixture(t)
	for range 10 {
		require.Equal(t, backupsv1alpha1.BackupJobFailed, f.run("missing", "c").Status.Phase)
	}
	require.Len(t, f.backupJobsIn("child"), cron.KeptFailures+1)
}

func TestJobsOfCozystacksOwnStrategyAreLeftAlone(t *testing.T) {
	f := newFixture(t)
	f.apply(`{` + group + `, kind: BackupClass, metadata: {name: theirs}, spec: {strategies: [{application: {kind: Etcd}, ` + strategy + `},
		{application: {kind: Kubernetes}, strategyRef: {apiGroup: strategy.backups.cozystack.io, kind: Kubernetes, name: k}}]}}`)
	require.Empty(t, f.run("prod", "theirs").Status)
}
