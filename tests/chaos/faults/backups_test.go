package faults

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestBackups(t *testing.T) {
	c := stage.Controller(t, platform)
	together(t, map[string]func(*testing.T){
		"a refused snapshot is tried with pauses":       func(t *testing.T) { aRefusedSnapshotIsTriedWithPauses(t, c) },
		"those that wait cost nothing":                  thoseThatWaitCostNothing,
		"a corrected Plan runs at no time of before":    aCorrectedPlanRunsAtNoTimeOfBefore,
		"a slow store keeps nobody else from a restore": aSlowStoreKeepsNobodyWaiting,
	})
}

// limit puts a ResourceQuota into the tenant's namespace that counts nothing yet. The controller that counts does not run here.
func limit(t *testing.T, namespace string, name corev1.ResourceName, value string) *corev1.ResourceQuota {
	t.Helper()
	quota := &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "limit"}}
	quota.Spec.Hard = corev1.ResourceList{name: resource.MustParse(value)}
	put(t, quota)
	quota.Status = corev1.ResourceQuotaStatus{Hard: quota.Spec.Hard, Used: corev1.ResourceList{name: resource.MustParse("0")}}
	require.NoError(t, platform.Client.Status().Update(t.Context(), quota))
	return quota
}

// Each attempt takes a lock and gives it back, which wakes the job and its neighbour. With that, two jobs made 1,500 attempts a minute.
func aRefusedSnapshotIsTriedWithPauses(t *testing.T, c *harness.Controller) {
	tenant := stage.Tenant(t, platform, "full", time.Hour, harness.Quick(1))
	limit(t, tenant.Namespace, "count/etcdsnapshots.etcd-operator.cozystack.io", "0")
	for _, name := range []string{"b1", "b2"} {
		_, err := tenant.Backup(t.Context(), name)
		require.NoError(t, err)
	}
	attempts := func() float64 {
		return metric(t, c, `controller_runtime_reconcile_errors_total{controller="backupjob"}`)
	}
	// Pauses double from 5 ms: whichever job has made these, few more fit into the time below, however slow the machine is.
	require.Eventually(t, func() bool { return attempts() >= 22 }, patience, 100*time.Millisecond)
	before := attempts()
	time.Sleep(10 * time.Second) // more attempts than that can only come sooner
	require.Less(t, attempts()-before, 15.0)
}

// Each end of a job lets the next one go on. Where all others were written, too, 20 of them took 47 calls each.
func thoseThatWaitCostNothing(t *testing.T) {
	const jobs = 8
	tenant := stage.Tenant(t, platform, "queue", time.Hour, harness.Quick(1))
	changes, err := platform.Client.Watch(t.Context(), &backupsv1alpha1.BackupJobList{}, client.InNamespace(tenant.Namespace))
	require.NoError(t, err)
	defer changes.Stop()
	for i := range jobs {
		_, err := tenant.Backup(t.Context(), fmt.Sprint("b", i))
		require.NoError(t, err)
	}
	waiting, ended := map[string]int{}, map[string]bool{}
	for end := time.After(patience); len(ended) < jobs; {
		select {
		case change := <-changes.ResultChan():
			job, ok := change.Object.(*backupsv1alpha1.BackupJob)
			require.True(t, ok, "%+v", change.Object)
			if job.Status.StartedAt == nil {
				waiting[job.Name]++
			}
			if job.Status.Phase.Terminal() {
				ended[job.Name] = true
			}
		case <-end:
			require.Fail(t, "the jobs do not end", "%v", ended)
		}
	}
	for name, changes := range waiting {
		assert.LessOrEqual(t, changes, 3, "%s was made, and changed so often before its turn", name)
	}
}

// A Plan never had a run at the times that it could not name.
func aCorrectedPlanRunsAtNoTimeOfBefore(t *testing.T) {
	const namespace = "planned"
	require.NoError(t, platform.Env.Namespace(t.Context(), namespace))
	release, err := harness.Example(platform.Root, "flux", "helmrelease.yaml")
	require.NoError(t, err)
	release[0].SetNamespace(namespace)
	require.NoError(t, unstructured.SetNestedField(release[0].Object, true, "spec", "suspend"))
	put(t, release[0])
	plan := &backupsv1alpha1.Plan{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "nightly"}}
	plan.Spec = backupsv1alpha1.PlanSpec{ApplicationRef: application(), BackupClassName: "etcd-s3", Schedule: backupsv1alpha1.PlanSchedule{Cron: "every night"}}
	put(t, plan)
	says := func(wanted string) string {
		var ready *metav1.Condition
		require.Eventually(t, func() bool {
			require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(plan), plan))
			ready = meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
			return ready != nil && ready.ObservedGeneration == plan.Generation && ready.Reason == wanted
		}, patience, 50*time.Millisecond, "%s: %+v", wanted, ready)
		return ready.Message
	}
	says(backupsv1alpha1.ReasonScheduleInvalid)
	age(t, plan, backupsv1alpha1.GroupVersion.WithKind("Plan"), "plans", time.Hour)

	passed := time.Now().UTC().Add(-2 * time.Minute).Truncate(time.Minute)
	edit := client.RawPatch("application/merge-patch+json", fmt.Appendf(nil, `{"spec":{"schedule":{"cron":"%d %d * * *"}}}`, passed.Minute(), passed.Hour()))
	require.NoError(t, platform.Client.Patch(t.Context(), plan, edit))
	require.Contains(t, says(backupsv1alpha1.ReasonScheduled), passed.AddDate(0, 0, 1).Format(time.RFC3339))
	made := &backupsv1alpha1.BackupJobList{}
	require.NoError(t, platform.Client.List(t.Context(), made, client.InNamespace(namespace)))
	require.Empty(t, made.Items, "it runs at once")
}

// A byte each half second is no stall, and all restores unpack their snapshots in one place.
func aSlowStoreKeepsNobodyWaiting(t *testing.T) {
	slow, _, _ := backedUp(t, "slow")
	patient, _, _ := backedUp(t, "patient")
	hasty, _, _ := backedUp(t, "hasty")
	begun := make(chan struct{})
	begin := sync.OnceFunc(func() { close(begun) })
	t.Cleanup(store.Inject(s3.Fault{Drip: time.Second / 2, Match: func(r *http.Request) bool {
		download := r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/slow/") && strings.HasSuffix(r.URL.Path, ".db")
		if download {
			begin()
		}
		return download
	}}))
	first := restore(t, slow, "r1", map[string]any{"dryRun": true})
	t.Cleanup(func() { _ = platform.Client.Delete(context.Background(), first) })
	<-begun

	restore(t, patient, "r1", map[string]any{"dryRun": true})
	restore(t, hasty, "r1", map[string]any{"dryRun": true, "restoreTimeoutSeconds": 20})
	_, err := hasty.AwaitRestore(t.Context(), "r1", patience)
	assert.NoError(t, err, "the wait for another's download counts against the deadline")
	_, err = patient.AwaitRestore(t.Context(), "r1", patience)
	assert.NoError(t, err, "nobody else has a turn")
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(first), first))
	require.False(t, first.Status.Phase.Terminal(), "the slow one is still under way")
}
