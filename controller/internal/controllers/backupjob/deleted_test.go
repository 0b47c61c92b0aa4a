package backupjob

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/cron"
)

func TestTheRunsForADeletedEtcdDoNotPileUp(t *testing.T) {
	s := newFixture(t)
	require.NoError(t, s.Delete(t.Context(), s.getCluster()))
	manual := s.job("manual")
	s.converge(manual)
	plan := &backupsv1alpha1.Plan{Namespace: s.namespace, Name: "nightly"}
	plan.Spec.ApplicationRef, plan.Spec.BackupClassName = manual.Spec.ApplicationRef, manual.Spec.BackupClassName
	plan.Spec.Schedule.Cron = "0 2 * * *"
	s.create(plan)

	for i := range cron.KeptFailures + 3 {
		run := cron.NewJob(plan, fmt.Sprint("nightly-", i))
		s.create(run)
		s.converge(run)
	}
	jobs := &backupsv1alpha1.BackupJobList{}
	require.NoError(t, s.List(t.Context(), jobs, client.InNamespace(s.namespace)))
	require.Len(t, jobs.Items, cron.KeptFailures+2, "with the newest run, and the manual job")
}
