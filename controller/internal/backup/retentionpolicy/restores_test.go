package retentionpolicy

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestTheRunAfterARestoreExpiresNeitherTheRestoredBackupNorTheUndo(t *testing.T) {
	scope := Scope{Cluster: etcdv1alpha2.WholeCluster(), Plans: []backupsv1alpha1.Plan{{Name: "nightly"}}}
	scope.Plans[0].Spec.ApplicationRef = builder.Backup("a", "any").Build().Spec.ApplicationRef
	scope.Cluster.SetUID("first")
	backup := func(name string, age time.Duration) *builder.BackupBuilder {
		return builder.Backup("a", name).TakenAt(now.Add(-age)).Ready().WithDriverMetadata(backupsv1alpha1.MetadataLineage, "first")
	}
	run := backup(fmt.Sprintf("nightly-%d-restored-base", now.Add(-2*day).Unix()/60), 2*day).Build()
	run.Spec.PlanRef = &corev1.LocalObjectReference{Name: "nightly"}
	backups := []*backupsv1alpha1.Backup{
		backup("monday", 9*day).WithAnnotation("cozy-etcd.io/restored-at", `{"etcd":"2026-11-18T03:00:00Z"}`).Build(),
		backup("tuesday", 8*day).Build(),
		backup("undo", 3*day).WithDriverMetadata(backupsv1alpha1.MetadataSafetyFor, "job").Build(),
		run,
	}
	evaluate := func() Evaluation {
		var candidates []Candidate
		for _, b := range backups {
			candidate, _ := scope.CandidateOf(b, nil)
			candidates = append(candidates, candidate)
		}
		return Evaluate(backupstrategy.Retention{MaxCount: 1, OthersMaxAge: time.Hour}, "nightly", candidates, now)
	}

	require.Equal(t, map[string]Verdict{
		run.Name:  {Reason: "newest good Backup"},
		"undo":    {Reason: "no newer good Backup"},
		"tuesday": {Reason: "last Backup before a restore"},
		"monday":  {Reason: "restored since the last Backup"},
	}, evaluate().Verdicts)

	backups = append(backups, backup("next", day).Build())
	require.Equal(t, []string{"monday", "tuesday", "undo"}, names(evaluate().Expired))
}

func TestAControlPlaneThatIsDeletedAfterItsRestoreKeepsBothStates(t *testing.T) {
	candidates := nightly(4)
	for i := range candidates {
		candidates[i].ControlPlanes = map[string]string{"a/prod": "1"}
	}
	candidates[0].ControlPlanes = map[string]string{}
	candidates[1].ExtraBase, candidates[1].FollowsRestore = true, true

	require.Equal(t, []string{"0", "1", "2"}, kept(backupstrategy.Retention{MaxCount: 1}, candidates))
}
