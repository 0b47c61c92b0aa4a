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
	runParallel(t, map[string]func(*testing.T){
		"a rejected snapshot is retried with backoff": func(t *testing.T) { rejectedSnapshotBacksOff(t, c) },
		"queued jobs are not rewritten":               queuedJobsAreNotRewritten,
		"a corrected Plan does not catch up":          correctedPlanDoesNotCatchUp,
		"a slow store does not block other restores":  slowStoreDoesNotBlockOthers,
	})
}

// createQuota creates a ResourceQuota with zero usage. The quota controller does not run in this environment.
func createQuota(t *testing.T, namespace string, name corev1.ResourceName, value string) *corev1.ResourceQuota {
	t.Helper()
	quota := &corev1.ResourceQuota{Namespace: namespace, Name: "limit"}
	quota.Spec.Hard = corev1.ResourceList{name: resource.MustParse(value)}
	create(t, quota)
	quota.Status = corev1.ResourceQuotaStatus{Hard: quota.Spec.Hard, Used: corev1.ResourceList{name: resource.MustParse("0")}}
	require.NoError(t, platform.Client.Status().Update(t.Context(), quota))
	return quota
}

// Each attempt acquires and releases a lock, which triggers a reconcile of both jobs. That must not bypass the backoff.
func rejectedSnapshotBacksOff(t *testing.T, c *harness.Controller) {
	tenant := stage.Application(t, platform, "full")
	createQuota(t, tenant.Namespace, "count/etcdsnapshots.etcd-operator.cozystack.io", "0")
	for _, name := range []string{"b1", "b2"} {
		_, err := tenant.Backup(t.Context(), name)
		require.NoError(t, err)
	}
	attempts := func() float64 {
		return metric(t, c, `controller_runtime_reconcile_errors_total{controller="backupjob"}`)
	}
	// The delay doubles from 5 ms, so after these attempts only a few more fit into the time below, however slow the machine is.
	require.Eventually(t, func() bool { return attempts() >= 22 }, waitTimeout, harness.Poll)
	before := attempts()
	time.Sleep(10 * time.Second) // a slow machine can only lower the count
	require.Less(t, attempts()-before, 15.0)
}

// When a job ends, only the next one in the queue may be updated.
func queuedJobsAreNotRewritten(t *testing.T) {
	const jobs = 8
	tenant := stage.Application(t, platform, "queue")
	changes, err := platform.Client.Watch(t.Context(), &backupsv1alpha1.BackupJobList{}, client.InNamespace(tenant.Namespace))
	require.NoError(t, err)
	defer changes.Stop()
	for i := range jobs {
		_, err := tenant.Backup(t.Context(), fmt.Sprint("b", i))
		require.NoError(t, err)
	}
	waiting := map[string]int{}
	ended := map[string]bool{}
	for end := time.After(waitTimeout); len(ended) < jobs; {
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
			require.Fail(t, "the jobs did not end", "%v", ended)
		}
	}
	for name, changes := range waiting {
		assert.LessOrEqual(t, changes, 3, "changes of %s while it was queued, including its creation", name)
	}
}

// A Plan does not make up for the times that passed while its schedule was invalid.
func correctedPlanDoesNotCatchUp(t *testing.T) {
	const namespace = "planned"
	require.NoError(t, platform.Env.Namespace(t.Context(), namespace))
	release, err := harness.Example(platform.Root, "flux", "helmrelease.yaml")
	require.NoError(t, err)
	release[0].SetNamespace(namespace)
	require.NoError(t, unstructured.SetNestedField(release[0].Object, true, "spec", "suspend"))
	create(t, release[0])
	plan := &backupsv1alpha1.Plan{Namespace: namespace, Name: "nightly"}
	plan.Spec = backupsv1alpha1.PlanSpec{
		ApplicationRef: application(), BackupClassName: "etcd-s3", Schedule: backupsv1alpha1.PlanSchedule{Cron: "every night"},
	}
	create(t, plan)
	awaitReason := func(wanted string) string {
		var ready *metav1.Condition
		require.Eventually(t, func() bool {
			require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(plan), plan))
			ready = meta.FindStatusCondition(plan.Status.Conditions, backupsv1alpha1.ConditionReady)
			return ready != nil && ready.ObservedGeneration == plan.Generation && ready.Reason == wanted
		}, waitTimeout, harness.Poll, "%s: %+v", wanted, ready)
		return ready.Message
	}
	awaitReason(backupsv1alpha1.ReasonScheduleInvalid)
	backdate(t, plan, backupsv1alpha1.GroupVersion.WithKind("Plan"), "plans", time.Hour)

	passed := time.Now().UTC().Add(-2 * time.Minute).Truncate(time.Minute)
	edit := client.RawPatch("application/merge-patch+json",
		fmt.Appendf(nil, `{"spec":{"schedule":{"cron":"%d %d * * *"}}}`, passed.Minute(), passed.Hour()))
	require.NoError(t, platform.Client.Patch(t.Context(), plan, edit))
	require.Contains(t, awaitReason(backupsv1alpha1.ReasonScheduled), passed.AddDate(0, 0, 1).Format(time.RFC3339))
	created := &backupsv1alpha1.BackupJobList{}
	require.NoError(t, platform.Client.List(t.Context(), created, client.InNamespace(namespace)))
	require.Empty(t, created.Items, "the Plan started a run immediately")
}

// One byte every half second does not count as a stall, and all restores share one scratch directory.
func slowStoreDoesNotBlockOthers(t *testing.T) {
	slow, _, _ := backedUp(t, "slow")
	patient, _, _ := backedUp(t, "patient")
	hasty, _, _ := backedUp(t, "hasty")
	begun := make(chan struct{})
	begin := sync.OnceFunc(func() { close(begun) })
	t.Cleanup(store.Inject(s3.Fault{Drip: time.Second / 2, Match: func(r *http.Request) bool {
		download := r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/slow/") && strings.HasSuffix(r.URL.Path, ".db")
		fromStart := r.Header.Get("Range") == "" // The periodic probe reads only the last byte.
		if download && fromStart {
			begin()
		}
		return download
	}}))
	first := restore(t, slow, "r1", map[string]any{"dryRun": true})
	t.Cleanup(func() { _ = platform.Client.Delete(context.Background(), first) })
	<-begun

	restore(t, patient, "r1", map[string]any{"dryRun": true})
	restore(t, hasty, "r1", map[string]any{"dryRun": true, "restoreTimeoutSeconds": 20})
	_, err := hasty.AwaitRestore(t.Context(), "r1", waitTimeout)
	assert.NoError(t, err, "waiting for another download counted against the deadline")
	_, err = patient.AwaitRestore(t.Context(), "r1", waitTimeout)
	assert.NoError(t, err, "the slow download blocked another restore")
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(first), first))
	require.False(t, first.Status.Phase.Terminal(), "the slow restore must still be in progress")
}
