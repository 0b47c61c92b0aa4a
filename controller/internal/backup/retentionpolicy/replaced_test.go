package retentionpolicy

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestTheRunsOfAReplacedDefaultPlanExpireAsIfItHadContinued(t *testing.T) {
	const nightsSince = 4
	for _, former := range []backupstrategy.Retention{
		{}, {MaxAge: 3 * day}, {MaxAge: 7 * day}, {MaxCount: 3}, {MaxCount: 6}, {Daily: 5, Weekly: 3, Monthly: 2},
	} {
		for _, own := range []backupstrategy.Retention{{MaxCount: 1}, {MaxAge: 90 * day}} {
			continued := Evaluate(former, "nightly", nightly(60), now).Verdicts
			runs := nightly(60)[nightsSince:]
			for i := range runs {
				runs[i].ReplacedPolicy = &former
			}
			successor := Candidate{Name: "own", TakenAt: now, Plan: "mine", Good: true}
			replaced := Evaluate(own, "mine", append([]Candidate{successor}, runs...), now).Verdicts
			for _, run := range runs {
				require.Equal(t, continued[run.Name], replaced[run.Name], "run %s of %s, replaced by %s", run.Name, former, own)
			}
		}
	}
}

func TestTheLastRunOfAReplacedDefaultPlanStaysWithoutANewerBackup(t *testing.T) {
	runs := nightly(32)[30:]
	for i := range runs {
		runs[i].ReplacedPolicy = &backupstrategy.Retention{MaxAge: day}
	}
	require.Equal(t, []string{"31"}, names(Evaluate(backupstrategy.Retention{MaxCount: 1}, "mine", runs, now).Expired))
}

func TestARunHasItsRecordedPolicyOnlyWhileAnotherPlanReplacesTheDefaultPlan(t *testing.T) {
	const defaultPlan = "cozy-etcd-default-etcd"
	candidate := func(dryRun string, plans ...string) Candidate {
		recorded, err := json.Marshal(backupsv1alpha1.UnderlyingSnapshot{
			Parameters: map[string]string{"retention.maxAge": "1d", "retention.dryRun": dryRun},
		})
		require.NoError(t, err)
		run := &backupsv1alpha1.Backup{Name: fmt.Sprint(defaultPlan, "-", now.Unix()/60)}
		run.Spec = backupsv1alpha1.BackupSpec{
			ApplicationRef: application, PlanRef: &corev1.LocalObjectReference{Name: defaultPlan}, TakenAt: metav1.NewTime(now),
		}
		run.Status.UnderlyingResources = &runtime.RawExtension{Raw: recorded}
		var scope Scope
		for _, name := range plans {
			scope.Plans = append(scope.Plans, reportingPlan(name, backupstrategy.Retention{}, ""))
		}
		c, _ := scope.CandidateOf(run, nil)
		return c
	}

	replaced := candidate("false", "mine")
	require.Equal(t, &backupstrategy.Retention{MaxAge: 24 * time.Hour}, replaced.ReplacedPolicy)
	require.Empty(t, replaced.Protected)
	require.False(t, candidate("true", "mine").ReplacedPolicy.On())
	require.Nil(t, candidate("false", "mine", defaultPlan).ReplacedPolicy)
	require.Contains(t, candidate("false").Protected, "no longer exists")
}
