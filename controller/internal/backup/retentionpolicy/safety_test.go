package retentionpolicy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

// afterARestore returns a forecast with a Plan for each policy, and the stamped safety snapshot of two days ago.
func afterARestore(policies ...backupstrategy.Retention) (Forecast, *backupsv1alpha1.Backup) {
	cluster := etcdv1alpha2.WholeCluster()
	cluster.SetUID("running")
	forecast := Forecast{Cluster: cluster, Policies: map[string]backupstrategy.Retention{}, Now: now}
	for i, policy := range policies {
		name := []string{"nightly", "weekly"}[i]
		forecast.Plans = append(forecast.Plans, reportingPlan(name, policy, ""))
		forecast.Policies[name] = policy
	}

	safety := &threeNights()[2]
	safety.Name = "safety"
	safety.Spec.PlanRef = nil
	safety.Spec.StrategyRef = backupstrategy.StrategyRef("s3")
	safety.Spec.DriverMetadata[backupsv1alpha1.MetadataSafetyFor] = "restore"
	safety.Annotations = map[string]string{backupsv1alpha1.AnnotationRestoreSucceeded: "true"}
	return forecast, safety
}

func TestTheSafetySnapshotOfASuccessfulRestoreExpires(t *testing.T) {
	type (
		backup = *backupsv1alpha1.Backup
		rules  = []backupstrategy.Retention
	)
	const never = 0
	twoWeeks := rules{{MaxAge: 14 * day}}
	setMetadata := func(key, value string) func(backup) {
		return func(b backup) { b.Spec.DriverMetadata[key] = value }
	}
	for name, c := range map[string]struct {
		policies rules
		change   func(backup)
		age      time.Duration
	}{
		"after maxAge":                   {twoWeeks, nil, 14 * day},
		"after the longest maxAge":       {rules{{MaxAge: 14 * day}, {MaxAge: 30 * day}}, nil, 30 * day},
		"not by maxCount":                {rules{{MaxAge: 14 * day, MaxCount: 1}}, nil, 14 * day},
		"after a shorter othersMaxAge":   {rules{{MaxAge: 14 * day, OthersMaxAge: 3 * day}}, nil, 3 * day},
		"after a longer othersMaxAge":    {rules{{MaxAge: 14 * day}, {MaxAge: day, OthersMaxAge: 90 * day}}, nil, 90 * day},
		"never if a Plan has no maxAge":  {rules{{MaxAge: 14 * day}, {MaxCount: 3}}, nil, never},
		"never if a Plan has no rules":   {rules{{MaxAge: 14 * day}, {}}, nil, never},
		"never without a Plan":           {nil, nil, never},
		"never in the longest's dry run": {rules{{MaxAge: 14 * day}, {MaxAge: 30 * day, DryRun: true}}, nil, never},
		"never without the stamp":        {twoWeeks, func(b backup) { b.Annotations = nil }, never},
		"never if it is pinned": {
			twoWeeks, func(b backup) { b.Annotations[backupsv1alpha1.AnnotationRemove] = "false" }, never,
		},
		"never in an earlier lineage":    {twoWeeks, setMetadata(backupsv1alpha1.MetadataLineage, "earlier"), never},
		"never if it is a manual Backup": {twoWeeks, setMetadata(backupsv1alpha1.MetadataSafetyFor, ""), never},
		"after a week for an application": {
			twoWeeks, setMetadata(backupsv1alpha1.MetadataSafetyFor, backupsv1alpha1.DelegateName("child/r")), 7 * day,
		},
	} {
		t.Run(name, func(t *testing.T) {
			forecast, safety := afterARestore(c.policies...)
			if c.change != nil {
				c.change(safety)
			}
			var want time.Time
			if c.age != never {
				want = safety.Spec.TakenAt.Add(c.age)
			}

			verdict := forecast.Verdicts(append(threeNights()[:1], *safety))[safety.Name]

			require.Equal(t, want, verdict.Expires, verdict.Reason)
			require.Equal(t, want, forecast.SafetyExpiry(safety), "the date in the restore's result")
		})
	}
}

func TestASafetySnapshotStaysUntilAGoodBackupFollowsIt(t *testing.T) {
	forecast, safety := afterARestore(backupstrategy.Retention{MaxAge: day})
	older := threeNights()[0]
	older.Spec.TakenAt = metav1.NewTime(now.Add(-3 * day))

	verdicts := forecast.Verdicts([]backupsv1alpha1.Backup{*safety, older})

	require.Equal(t, Verdict{Reason: "no newer good Backup"}, verdicts[safety.Name])
}
