package faults

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestRestores(t *testing.T) {
	stage.Controller(t, platform)
	runParallel(t, map[string]func(*testing.T){
		"another client fails the job":                    otherClientFailsJob,
		"Git recreates the job":                           gitRecreatesJob,
		"the S3 credentials are deleted":                  credentialsAreDeleted,
		"another client deletes the cluster":              otherClientDeletesCluster,
		"the namespace would reject new members":          namespaceWouldRejectMembers,
		"another workload takes the quota":                otherWorkloadTakesQuota,
		"writes succeed after a restore near the quota":   writesSucceedAfterRestore,
		"a restored member restarts without its snapshot": restoredMemberStartsWithoutSnapshot,
		"Flux is busy":               fluxIsBusy,
		"a user resumes the release": userResumesRelease,
	})
}

func patch(t *testing.T, o client.Object, merge string) {
	t.Helper()
	require.NoError(t, platform.Client.Patch(t.Context(), o, client.RawPatch(types.MergePatchType, []byte(merge))))
}

func patchStatus(t *testing.T, job *backupsv1alpha1.RestoreJob, status string) {
	t.Helper()
	require.NoError(t, platform.Client.Status().Patch(t.Context(), job,
		client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))))
}

// duringDeletion starts a restore and calls do while the previous cluster is being deleted.
func duringDeletion(t *testing.T, tenant *harness.Tenant, job string, options map[string]any, do func(*backupsv1alpha1.RestoreJob)) {
	t.Helper()
	const finalizer = "example.com/hold"
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	previous := cluster.UID
	before := cluster.DeepCopy()
	cluster.Finalizers = append(cluster.Finalizers, finalizer)
	require.NoError(t, platform.Client.Patch(t.Context(), cluster, client.MergeFrom(before)))
	running := restore(t, tenant, job, options)
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster) == nil && !cluster.DeletionTimestamp.IsZero()
	}, waitTimeout, harness.Poll, "the restore did not delete the cluster")
	do(running)
	require.Eventually(t, func() bool {
		now, err := tenant.Cluster(t.Context())
		if err != nil || now.UID != previous {
			return true
		}
		now.Finalizers = slices.DeleteFunc(now.Finalizers, func(f string) bool { return f == finalizer })
		return platform.Client.Update(t.Context(), now) == nil
	}, waitTimeout, harness.Poll)
	require.Eventually(t, func() bool {
		now, err := tenant.Cluster(t.Context())
		return err == nil && now.UID != previous
	}, waitTimeout, harness.Poll, "the cluster was not recreated")
}

// Another driver sets an unknown RestoreJob to Failed.
func otherClientFailsJob(t *testing.T) {
	tenant, c, saved := backedUp(t, "overruled")
	duringDeletion(t, tenant, "r1", nil, func(job *backupsv1alpha1.RestoreJob) { patchStatus(t, job, `{"phase":"Failed"}`) })
	_, err := tenant.AwaitWhole(t.Context(), 1, waitTimeout)
	require.NoError(t, err)
	requireKeys(t, c, saved)
}

// Users may clear a job's phase to retry it. That would lose the keys written since the restore, which are in no Backup.
func TestFinishedRestoreDoesNotRunAgain(t *testing.T) {
	controller := stage.Controller(t, platform)
	tenant, c, _ := backedUp(t, "cleared")
	job := restore(t, tenant, "r1", nil)
	_, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.NoError(t, err)
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	newer := write(t, c, "newer")
	require.Eventually(t, func() bool { // until then, the checkpoint still has the result
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job) == nil && len(job.Finalizers) == 0
	}, waitTimeout, harness.Poll)

	controller.Stop(10 * time.Second)
	hoursAgo := time.Now().Add(-3 * time.Hour).UTC().Format(time.RFC3339)
	patchStatus(t, job, `{"phase":null,"startedAt":"`+hoursAgo+`"}`)
	stage.Controller(t, platform)
	_, err = tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.NoError(t, err, "the phase was not reset")
	now, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, cluster.UID, now.UID)
	requireKeys(t, c, newer)
}

// Git reapplies a RestoreJob that was deleted.
func gitRecreatesJob(t *testing.T) {
	tenant, c, _ := backedUp(t, "again")
	job := restore(t, tenant, "r1", nil)
	_, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.NoError(t, err)
	newer := write(t, c, "newer")

	require.NoError(t, platform.Client.Delete(t.Context(), job))
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(platform.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job))
	}, waitTimeout, harness.Poll)
	restore(t, tenant, "r1", nil)
	again, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.Error(t, err, "the restore ran again")
	require.Equal(t, backupsv1alpha1.ReasonAlreadyRestored, reason(again))
	requireKeys(t, c, newer)
}

// The S3 credentials are deleted during a restore. The staged snapshots hold all of the tenant's data and must still be deleted.
func credentialsAreDeleted(t *testing.T) {
	tenant, c, saved := backedUp(t, "leaving")
	clearFault := hold(t, members, tenant.Namespace)
	restore(t, tenant, "r1", nil)
	pods := &corev1.PodList{}
	require.Eventually(t, func() bool {
		require.NoError(t, platform.Client.List(t.Context(), pods, client.InNamespace(tenant.Namespace),
			client.HasLabels{etcdv1alpha2.LabelCluster}))
		return slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool {
			return slices.ContainsFunc(p.Status.InitContainerStatuses, func(s corev1.ContainerStatus) bool {
				return s.Name == "restore" && s.State.Terminated != nil && s.State.Terminated.ExitCode == 0
			})
		})
	}, waitTimeout, harness.Poll, "the first member did not read its snapshot")
	secret := &corev1.Secret{Namespace: tenant.Namespace, Name: "etcd-backup-credentials"}
	patch(t, secret, `{"metadata":{"annotations":{"cozy-etcd.io/allow-deletion":"true"}}}`)
	require.NoError(t, platform.Client.Delete(t.Context(), secret))
	clearFault()
	_, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.NoError(t, err)
	requireKeys(t, c, saved)
	var left []string
	assert.Eventually(t, func() bool {
		keys, err := platform.S3.List(context.Background(), "example/"+tenant.Namespace+"/")
		left = slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(key, ".prepared-") })
		return err == nil && len(left) == 0
	}, time.Minute, harness.Poll, "staged snapshots were left in the bucket")
	require.Empty(t, left)
}

// The message must claim neither that the cluster was replaced nor that it is unchanged.
func otherClientDeletesCluster(t *testing.T) {
	tenant, _, _ := backedUp(t, "deleted")
	hold(t, snapshots, tenant.Namespace)
	await(t, restore(t, tenant, "r1", nil), backupsv1alpha1.ReasonSnapshotRunning)
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, platform.Client.Delete(t.Context(), cluster))
	job, err := tenant.AwaitRestore(t.Context(), "r1", waitTimeout)
	require.Error(t, err)
	require.NotContains(t, job.Status.Message, "was replaced")
	require.NotContains(t, job.Status.Message, "the cluster was not changed")
}
