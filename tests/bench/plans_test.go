package bench

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// BenchmarkPlans schedules many Plans for the same minute. Their class spreads the runs and limits concurrent snapshots, which take one
// second each.
// The goal is at most 5 minutes for 300 Plans.
func BenchmarkPlans(b *testing.B) {
	const atOnce = 5
	plans := envInt(b, "BENCH_PLANS", 300)
	g := newLargePlatform(b, plans, nil)
	g.snapshotTime = time.Second
	g.runFakeOperator(b)
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(b, g.Client.Get(b.Context(), types.NamespacedName{Name: "etcd-s3"}, class))
	class.Spec.Strategies[0].Parameters["schedule.window"] = "3m"
	class.Spec.Strategies[0].Parameters["schedule.maxRunning"] = fmt.Sprint(atOnce)
	require.NoError(b, g.Client.Update(b.Context(), class))
	due := time.Now().UTC().Truncate(time.Minute).Add(3 * time.Minute)
	for i := range plans {
		plan := &backupsv1alpha1.Plan{Namespace: tenantOf(i), Name: "nightly-" + nameOf(i)}
		plan.Spec.ApplicationRef = corev1.TypedLocalObjectReference{Kind: backupsv1alpha1.EtcdApplicationKind, Name: nameOf(i)}
		plan.Spec.BackupClassName = class.Name
		plan.Spec.Schedule.Cron = fmt.Sprintf("%d %d * * *", due.Minute(), due.Hour())
		require.NoError(b, g.Client.Create(b.Context(), plan))
	}
	c := g.start(b)
	require.Less(b, time.Until(due), 3*time.Minute)
	require.Positive(b, time.Until(due), "the Plans were not created in time")

	jobs := &backupsv1alpha1.BackupJobList{}
	succeeded := func(j backupsv1alpha1.BackupJob) bool { return j.Status.Phase == backupsv1alpha1.BackupJobSucceeded }
	for end := due.Add(15 * time.Minute); len(jobs.Items) < plans ||
		slices.ContainsFunc(jobs.Items, func(j backupsv1alpha1.BackupJob) bool { return !succeeded(j) }); time.Sleep(time.Second) {
		require.True(b, time.Now().Before(end), "%d jobs after %s", len(jobs.Items), time.Since(due))
		require.NoError(b, g.Client.List(b.Context(), jobs))
	}
	minutes := map[int]int{}
	for i := range jobs.Items {
		minutes[int(jobs.Items[i].Status.StartedAt.Sub(due).Minutes())]++
	}
	b.Logf("%d Plans due in the same minute; runs started per minute: %v", plans, minutes)
	report(b, float64(g.maxRunning.Load()), "snapshots-at-once", fmt.Sprintf("at most %d", atOnce))
	report(b, time.Since(due).Seconds(), "all-done-s", "at most 300")
	report(b, peak(b, c), "MiB", "at most 200")
	c.Stop(time.Minute)
}
