package faults

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/tests/crash"
	"github.com/cozy-etcd/cozy-etcd/tests/env/helmcontroller"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func releaseOf(tenant *harness.Tenant) *fluxv2.HelmRelease {
	return &fluxv2.HelmRelease{ObjectMeta: metav1.ObjectMeta{Namespace: tenant.Namespace, Name: harness.ReleaseName}}
}

// What is written meanwhile outlives a restore that fails.
func fluxIsBusy(t *testing.T) {
	tenant, c, _ := backedUp(t, "busy")
	entered, release := platform.Flux.Hold(tenant.Namespace, harness.ReleaseName)
	defer release()
	go func() { _ = platform.Flux.ForceReconcile(context.Background(), tenant.Namespace, harness.ReleaseName) }()
	<-entered
	mend := hold(t, restored, tenant.Namespace)
	job := restore(t, tenant, "r1", nil)
	await(t, job, backupsv1alpha1.ReasonSuspending)
	live := write(t, c, "newer")
	forgetTheTimeOfTheCopy(t, job)
	release()
	job, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.Error(t, err)
	require.Equal(t, backupsv1alpha1.ReasonRolledBack, reason(job), job.Status.Message)
	mend()
	_, err = tenant.AwaitWhole(t.Context(), 1, patience)
	require.NoError(t, err)
	holds(t, c, live)
}

// Flux writes the release more often than a pass takes: here, whenever the controller looks at something else.
func TestAReleaseThatIsWrittenAllTheTime(t *testing.T) {
	api, err := crash.NewAPI(platform.Config, platform.Token, &crash.Journal{})
	require.NoError(t, err)
	t.Cleanup(api.Close)
	config, err := platform.KubeconfigVia(api.URL)
	require.NoError(t, err)
	stage.Controller(t, platform, "--kubeconfig="+config)
	tenant, c, saved := backedUp(t, "restless")
	write(t, c, "bad")
	var writes atomic.Int64
	api.BeforeReads(func(read string) {
		if !strings.HasPrefix(read, "GET helmreleases") {
			note := fmt.Appendf(nil, `{"metadata":{"annotations":{"example.com/looked":"%d"}}}`, writes.Add(1))
			_ = platform.Client.Patch(t.Context(), releaseOf(tenant), client.RawPatch(types.MergePatchType, note))
		}
	})
	restore(t, tenant, "r1", nil)
	_, err = tenant.AwaitRestore(t.Context(), "r1", patience)
	require.NoError(t, err, "each patch meets a conflict")
	require.NotZero(t, writes.Load())
	holds(t, c, saved)
}

var copied = regexp.MustCompile(`"readyAt": "\d{4}`)

// forgetTheTimeOfTheCopy lets the safety copy have waited for long, where its time is known at all.
func forgetTheTimeOfTheCopy(t *testing.T, job *backupsv1alpha1.RestoreJob) {
	t.Helper()
	records := &corev1.ConfigMapList{}
	require.NoError(t, platform.Client.List(t.Context(), records, client.InNamespace(harness.SystemNamespace), client.MatchingLabels{"cozy-etcd.io/namespace": job.Namespace}))
	require.Len(t, records.Items, 1)
	record := &records.Items[0]
	record.Data["record.json"] = copied.ReplaceAllString(record.Data["record.json"], `"readyAt": "2020`)
	require.NoError(t, platform.Client.Update(t.Context(), record))
}

func aPersonResumesTheRelease(t *testing.T) {
	tenant, c, saved := backedUp(t, "resumed")
	mend := hold(t, restored, tenant.Namespace)
	restore(t, tenant, "r1", map[string]any{"safetySnapshot": false})
	job, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.Error(t, err)
	mend()
	release := releaseOf(tenant)
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(release), release))
	require.True(t, release.Spec.Suspend, "an empty cluster would come up: %s", job.Status.Message)
	patch(t, release, `{"spec":{"suspend":null}}`)
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(release), release) == nil && helmcontroller.Idle(release)
	}, patience, 50*time.Millisecond)

	t.Run("the job that has failed does not say that it is suspended", func(t *testing.T) {
		require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job))
		assert.False(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionSuspended))
		for _, c := range job.Status.Conditions {
			assert.NotContains(t, c.Message, "stays suspended", c.Type)
		}
	})
	// Whoever is suspended in the middle of correcting a drift leaves such a condition behind.
	t.Run("the next restore waits for no action that is long over", func(t *testing.T) {
		meta.SetStatusCondition(&release.Status.Conditions, metav1.Condition{Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: "Progressing", Message: "correcting"})
		require.NoError(t, platform.Client.Status().Update(t.Context(), release))
		restore(t, tenant, "r2", map[string]any{"safetySnapshot": false})
		_, err := tenant.AwaitRestore(t.Context(), "r2", patience)
		require.NoError(t, err)
		holds(t, c, saved)
	})
}
