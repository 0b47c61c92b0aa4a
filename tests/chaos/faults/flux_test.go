package faults

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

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
	return &fluxv2.HelmRelease{Namespace: tenant.Namespace, Name: tenant.Release()}
}

// Keys written while the restore waits for Flux survive a rollback.
func fluxIsBusy(t *testing.T) {
	tenant, c, _ := backedUp(t, "busy")
	entered, release := platform.Flux.Hold(tenant.Namespace, tenant.Release())
	defer release()
	go func() { _ = platform.Flux.ForceReconcile(context.Background(), tenant.Namespace, tenant.Release()) }()
	<-entered
	clearFault := hold(t, restored, tenant.Namespace)
	job := restore(t, tenant, "r1", nil)
	await(t, job, backupsv1alpha1.ReasonSuspending)
	live := write(t, c, "newer")
	backdateSafetySnapshot(t, job)
	release()
	job, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.Error(t, err)
	require.Equal(t, backupsv1alpha1.ReasonRolledBack, reason(job), job.Status.Message)
	clearFault()
	_, err = tenant.AwaitWhole(t.Context(), 1, waitTimeout)
	require.NoError(t, err)
	requireKeys(t, c, live)
}

// Flux may update the release faster than a reconcile runs. Here it is updated whenever the controller reads something else.
func TestRestoreWhileReleaseIsConstantlyUpdated(t *testing.T) {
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
	_, err = tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.NoError(t, err, "the restore must not fail on conflicts")
	require.NotZero(t, writes.Load())
	requireKeys(t, c, saved)
}

var readyAtYear = regexp.MustCompile(`"readyAt": "\d{4}`)

// backdateSafetySnapshot makes the safety snapshot look old, if the checkpoint records its time.
func backdateSafetySnapshot(t *testing.T, job *backupsv1alpha1.RestoreJob) {
	t.Helper()
	checkpoints := &corev1.ConfigMapList{}
	require.NoError(t, platform.Client.List(t.Context(), checkpoints, client.InNamespace(harness.SystemNamespace),
		client.MatchingLabels{"cozy-etcd.io/namespace": job.Namespace}))
	require.Len(t, checkpoints.Items, 1)
	checkpoint := &checkpoints.Items[0]
	checkpoint.Data["record.json"] = readyAtYear.ReplaceAllString(checkpoint.Data["record.json"], `"readyAt": "2020`)
	require.NoError(t, platform.Client.Update(t.Context(), checkpoint))
}

func userResumesRelease(t *testing.T) {
	tenant, c, saved := backedUp(t, "resumed")
	clearFault := hold(t, restored, tenant.Namespace)
	restore(t, tenant, "r1", map[string]any{"safetySnapshot": false})
	job, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.Error(t, err)
	clearFault()
	release := releaseOf(tenant)
	require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(release), release))
	require.True(t, release.Spec.Suspend, "an empty cluster would come up: %s", job.Status.Message)
	patch(t, release, `{"spec":{"suspend":null}}`)
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(release), release) == nil && helmcontroller.Idle(release)
	}, waitTimeout, harness.Poll)

	t.Run("the failed job does not report the release as suspended", func(t *testing.T) {
		require.NoError(t, platform.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job))
		assert.False(t, meta.IsStatusConditionTrue(job.Status.Conditions, backupsv1alpha1.ConditionSuspended))
		for _, c := range job.Status.Conditions {
			assert.NotContains(t, c.Message, "stays suspended", c.Type)
		}
	})
	// A release that is suspended during a drift correction keeps this condition.
	t.Run("the next restore ignores a stale Reconciling condition", func(t *testing.T) {
		meta.SetStatusCondition(&release.Status.Conditions, metav1.Condition{
			Type: fluxv2.ConditionReconciling, Status: metav1.ConditionTrue, Reason: "Progressing", Message: "correcting",
		})
		require.NoError(t, platform.Client.Status().Update(t.Context(), release))
		restore(t, tenant, "r2", map[string]any{"safetySnapshot": false})
		_, err := tenant.AwaitRestore(t.Context(), "r2", waitTimeout)
		require.NoError(t, err)
		requireKeys(t, c, saved)
	})
}
