package liverestore

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/verificationpolicy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// Each kind of task runs in a Job. Meanwhile, the worker of another tenant's restore cannot be scheduled, so it
// moves to the controller.
func TestTasksRunInWorkerJobs(t *testing.T) {
	ctx := t.Context()
	store, err := s3.StartProxy(platform.S3.Endpoint)
	require.NoError(t, err)
	t.Cleanup(store.Stop)
	require.NoError(t, platform.InstallBackupClassAt(ctx, store.Endpoint))
	t.Cleanup(func() { require.NoError(t, platform.InstallBackupClass(context.Background())) })
	stage.Controller(t, platform, harness.AllInJobs)

	blocked := stage.Application(t, platform, "workers-blocked")
	stage.Backup(t, blocked, "b")
	var scheduled sync.Map // the purposes of the other tenant's workers
	t.Cleanup(platform.Operator.Faults.Inject(harness.SystemNamespace, etcdoperator.Plan{Unschedulable: func(pod *corev1.Pod) bool {
		if pod.Labels["cozy-etcd.io/namespace"] == blocked.Namespace {
			return true
		}
		scheduled.Store(pod.Labels["app.kubernetes.io/component"], true)
		return false
	}}))
	requireJob := func(purpose string) {
		t.Helper()
		_, found := scheduled.LoadAndDelete(purpose)
		require.True(t, found, "no Job had the purpose %s", purpose)
	}
	// A dry run needs only one worker, and each takes a minute to be given up.
	_, err = blocked.Restore(ctx, "r", "b", map[string]any{"dryRun": true})
	require.NoError(t, err)

	t.Log("a verification with a test restore")
	class := &backupsv1alpha1.BackupClass{}
	require.NoError(t, platform.Client.Get(ctx, client.ObjectKey{Name: "etcd-s3"}, class))
	class.Spec.Strategies[0].Parameters[verificationpolicy.ParameterLevel] = backupsv1alpha1.VerificationRestorable
	require.NoError(t, platform.Client.Update(ctx, class))
	t.Cleanup(func() { require.NoError(t, platform.Client.Delete(context.Background(), class)) })
	tenant := stage.Application(t, platform, "workers")
	stage.ControlPlane(t, tenant, "kube", "registry")
	require.NoError(t, harness.WriteAdminRole(ctx, stage.Login(t, tenant), "/registry"))
	require.NoError(t, harness.Write(ctx, stage.Login(t, tenant), "/registry", "good", 10))
	_, err = tenant.Backup(ctx, "b")
	require.NoError(t, err)
	require.NoError(t, tenant.AwaitProof(ctx, "b", backupsv1alpha1.VerificationRestorable, stepTimeout))
	requireJob("verification")

	restore := func(name string, options map[string]any, meanwhile func()) {
		require.NoError(t, harness.Write(ctx, stage.Login(t, tenant), "/registry", "bad", 10))
		_, err := tenant.Restore(ctx, name, "b", options)
		require.NoError(t, err)
		meanwhile()
		_, err = tenant.AwaitRestore(ctx, name, stepTimeout)
		require.NoError(t, err)
		keys, err := harness.ReadKeys(ctx, stage.Login(t, tenant))
		require.NoError(t, err)
		require.Equal(t, "good-00009", keys["/registry/00009"])
		requireJob("restore")
	}
	t.Log("a live restore")
	restore("live", map[string]any{"controlPlane": tenant.Namespace + "/kube"}, func() {})

	t.Log("a Replace whose worker is killed during the download")
	require.Eventually(t, func() bool { return len(workerPods(t, tenant)) == 0 }, stepTimeout, harness.Poll, "no worker is left")
	var downloads atomic.Bool
	release := store.Inject(s3.Fault{Drip: time.Second, Match: func(r *http.Request) bool {
		snapshot := r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/workers/") && strings.HasSuffix(r.URL.Path, ".db")
		fromStart := r.Header.Get("Range") == "" // The periodic probe reads only the last byte.
		return snapshot && fromStart && !downloads.Swap(true)
	}})
	defer release()
	restore("replace", nil, func() {
		require.Eventually(t, downloads.Load, stepTimeout, harness.Poll, "the download has begun")
		for _, pod := range workerPods(t, tenant) {
			require.NoError(t, platform.Operator.KillWorker(pod.Namespace, pod.Name))
		}
		awaitMessage(t, tenant, "replace", "has ended: container worker: exit code 137")
	})

	t.Log("a copy")
	stage.StartMirror(t, platform, tenant.Namespace)
	stage.AwaitCopy(t, tenant, "b")
	requireJob("copy")

	t.Log("the other restore succeeds without a Job")
	_, err = blocked.AwaitRestore(ctx, "r", stepTimeout)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		jobs := &batchv1.JobList{}
		return platform.Client.List(ctx, jobs, client.InNamespace(harness.SystemNamespace)) == nil && len(jobs.Items) == 0
	}, stepTimeout, harness.Poll, "no Job is left")
}

func workerPods(t *testing.T, tenant *harness.Tenant) []corev1.Pod {
	pods := &corev1.PodList{}
	require.NoError(t, platform.Client.List(t.Context(), pods, harness.WorkersOf(tenant.Namespace)...))
	return pods.Items
}

func awaitMessage(t *testing.T, tenant *harness.Tenant, name, text string) {
	t.Helper()
	job := &backupsv1alpha1.RestoreJob{}
	err := tenant.Await(t.Context(), name, job, stepTimeout, func() bool { return strings.Contains(job.Status.Message, text) })
	require.NoError(t, err, "%+v", job.Status)
	t.Log(job.Status.Message)
}
