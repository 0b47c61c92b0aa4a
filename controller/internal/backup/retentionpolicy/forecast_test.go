package retentionpolicy

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
)

var application = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: "etcd"}

// reportingPlan returns a Plan whose policy has been in effect for a day.
func reportingPlan(name string, policy backupstrategy.Retention, reason string) backupsv1alpha1.Plan {
	plan := backupsv1alpha1.Plan{Name: name, Spec: backupsv1alpha1.PlanSpec{ApplicationRef: application}}
	plan.Status.Conditions = []metav1.Condition{
		{Type: backupsv1alpha1.ConditionRetention, Reason: reason},
		{Type: backupsv1alpha1.ConditionRetentionPolicy, Reason: PolicyReason(policy.String()),
			LastTransitionTime: metav1.NewTime(now.Add(-day))},
	}
	return plan
}

// threeNights returns the scheduled Backups of three nights, newest first.
func threeNights() []backupsv1alpha1.Backup {
	backups := make([]backupsv1alpha1.Backup, 3)
	for i := range backups {
		b := &backups[i]
		at := now.Add(-time.Duration(i) * day)
		b.Name = fmt.Sprint("nightly-", at.Unix()/60)
		b.Status.Phase = backupsv1alpha1.BackupReady
		b.Spec = backupsv1alpha1.BackupSpec{
			ApplicationRef: application, PlanRef: &corev1.LocalObjectReference{Name: "nightly"}, TakenAt: metav1.NewTime(at),
			DriverMetadata: map[string]string{backupsv1alpha1.MetadataLineage: "running"},
		}
	}
	return backups
}

func TestForecastOfTheOldestBackup(t *testing.T) {
	type (
		backup = *backupsv1alpha1.Backup
		rules  = backupstrategy.Retention
	)
	two := rules{MaxCount: 2}
	mark := func(by string) func(*Forecast, backup) {
		return func(_ *Forecast, b backup) {
			b.Annotations = map[string]string{backupsv1alpha1.AnnotationRemove: "true", backupsv1alpha1.AnnotationRemoveBy: by}
		}
	}
	for name, c := range map[string]struct {
		policy rules
		change func(*Forecast, backup)
		want   Verdict
	}{
		"no policy":        {want: Verdict{Reason: noRule}},
		"within the count": {policy: rules{MaxCount: 3}, want: Verdict{Reason: "within maxCount"}},
		"beyond the count": {policy: two, want: Verdict{now, "maxCount"}},
		"by age":           {policy: rules{MaxAge: 5 * day}, want: Verdict{now.Add(4 * day), "maxAge"}},
		"by period":        {policy: rules{MaxCount: 1, Daily: 3}, want: Verdict{Reason: "daily"}},
		"dry run":          {policy: rules{MaxCount: 2, DryRun: true}, want: Verdict{Reason: "would be deleted, but for the dry run"}},
		"new policy":       {two, func(f *Forecast, _ backup) { f.Plans[0].Status.Conditions = nil }, Verdict{now.Add(time.Hour), "maxCount"}},
		"no cluster":       {two, func(f *Forecast, _ backup) { f.Cluster = nil }, Verdict{Reason: "the etcd does not exist"}},
		"stale mark":       {rules{MaxCount: 3}, mark("nightly"), Verdict{Reason: "within maxCount"}},
		"user's mark":      {rules{MaxCount: 3}, mark(""), Verdict{now, "marked for deletion"}},
		"orphaned mark":    {rules{MaxCount: 3}, mark("deleted"), Verdict{now, "marked for deletion"}},
		"earlier lineage": {two, func(_ *Forecast, b backup) { b.Spec.DriverMetadata[backupsv1alpha1.MetadataLineage] = "other" },
			Verdict{Reason: "earlier lineage"}},
		"in a restore": {two, func(f *Forecast, b backup) {
			f.Restores = make([]backupsv1alpha1.RestoreJob, 1)
			f.Restores[0].Name = "r"
			f.Restores[0].Spec.BackupRef.Name = b.Name
		}, Verdict{Reason: "RestoreJob r may need it"}},
		"the earlier of two Plans": {rules{OthersMaxAge: 9 * day}, func(f *Forecast, b backup) {
			b.Spec.PlanRef = nil
			f.Policies["weekly"] = rules{OthersMaxAge: 4 * day}
			f.Plans = append(f.Plans, reportingPlan("weekly", f.Policies["weekly"], ""))
		}, Verdict{now.Add(3 * day), "othersMaxAge"}},
	} {
		f := Forecast{Policies: map[string]rules{"nightly": c.policy}, Now: now,
			Cluster: etcdv1alpha2.WholeCluster(),
			Plans:   []backupsv1alpha1.Plan{reportingPlan("nightly", c.policy, "")}}
		f.Cluster.SetUID("running")
		backups := threeNights()
		if c.change != nil {
			c.change(&f, &backups[2])
		}
		before := backups[2].DeepCopy()
		require.Equal(t, c.want, f.Verdicts(backups)[before.Name], name)
		require.Equal(t, before, &backups[2], name)
	}
}

func TestTheReportedPolicyIsThePolicy(t *testing.T) {
	policy := backupstrategy.Retention{MaxCount: 1, MaxAge: 36 * time.Hour, Daily: 2, Weekly: 3, Monthly: 4, OthersMaxAge: 14 * day}
	for _, reason := range []string{backupsv1alpha1.ReasonRemoving, backupsv1alpha1.ReasonWouldRemove} {
		policy.DryRun = reason == backupsv1alpha1.ReasonWouldRemove
		reported, err := ReportedPolicyOf(new(reportingPlan("nightly", policy, reason)))
		require.NoError(t, err)
		require.Equal(t, policy, reported)
	}
	_, err := ReportedPolicyOf(new(reportingPlan("nightly", policy, backupsv1alpha1.ReasonRetentionInvalid)))
	require.Error(t, err)
}

func TestAMisspelledPinKeepsTheBackup(t *testing.T) {
	b := &backupsv1alpha1.Backup{}
	require.False(t, IsPinned(b))
	b.Annotations = map[string]string{"cozy-etcd.io/Remove": "false"}
	require.True(t, IsPinned(b))
}

func TestAnUndeclaredMoveOfTheStoreExpiresNoBackup(t *testing.T) {
	policy := backupstrategy.Retention{Daily: 7}
	f := Forecast{Policies: map[string]backupstrategy.Retention{"nightly": policy}, Now: now,
		Plans:   []backupsv1alpha1.Plan{reportingPlan("nightly", policy, "")},
		Cluster: etcdv1alpha2.WholeCluster()}
	f.Cluster.SetUID("running")
	misplaced := []metav1.Condition{{
		Type:   backupsv1alpha1.ConditionStored,
		Status: metav1.ConditionUnknown,
		Reason: backupsv1alpha1.ReasonDestinationMismatch,
	}}
	backups := threeNights()
	beforeMove := f.Verdicts(backups)
	backups[1].Status.Conditions = misplaced
	backups[2].Status.Conditions = misplaced

	require.Equal(t, beforeMove, f.Verdicts(backups))
}

func TestAnUndecryptableBackupNeitherCountsNorExpires(t *testing.T) {
	policy := backupstrategy.Retention{MaxCount: 2}
	f := Forecast{Policies: map[string]backupstrategy.Retention{"nightly": policy}, Now: now,
		Plans:   []backupsv1alpha1.Plan{reportingPlan("nightly", policy, "")},
		Cluster: etcdv1alpha2.WholeCluster()}
	f.Cluster.SetUID("running")
	for i := range threeNights() {
		backups := threeNights()
		require.True(t, f.Verdicts(backups)[backups[2].Name].deletes())

		backups[i].Status.Artifact = &backupsv1alpha1.BackupArtifact{URI: "s3://b/~11111111-1111-4111-8111-111111111111/s.db.zst.age"}
		backups[i].Status.Conditions = []metav1.Condition{{
			Type: backupsv1alpha1.ConditionStored, Status: metav1.ConditionUnknown, Reason: backupsv1alpha1.ReasonCredentialsSecretInvalid,
		}}
		for name, verdict := range f.Verdicts(backups) {
			require.False(t, verdict.deletes(), "Backup %d is undecryptable, and %s expires", i, name)
		}
	}
}
