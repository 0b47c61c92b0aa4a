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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestRestores(t *testing.T) {
	stage.Controller(t, platform)
	together(t, map[string]func(*testing.T){
		"somebody else ends the job":                 somebodyElseEndsTheJob,
		"Git makes the job anew":                     gitMakesTheJobAnew,
		"the Secret of the store goes":               theSecretOfTheStoreGoes,
		"somebody deletes the etcd":                  somebodyDeletesTheEtcd,
		"the namespace would not take members again": theNamespaceWouldNotTakeMembersAgain,
		"somebody takes the room":                    somebodyTakesTheRoom,
		"the first writes":                           theFirstWritesAfterARestore,
		"the next start":                             aRestoredMemberStartsWithoutItsSnapshot,
		"Flux is busy":                               fluxIsBusy,
		"a person resumes the release":               aPersonResumesTheRelease,
	})
}

func patch(t *testing.T, o client.Object, merge string) {
	t.Helper()
	require.NoError(t, platform.Client.Patch(t.Context(), o, client.RawPatch(types.MergePatchType, []byte(merge))))
}

func patchStatus(t *testing.T, job *backupsv1alpha1.RestoreJob, status string) {
	t.Helper()
	require.NoError(t, platform.Client.Status().Patch(t.Context(), job, client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))))
}

// without does something at the moment of a restore when there is no cluster.
func without(t *testing.T, tenant *harness.Tenant, job string, options map[string]any, do func(*backupsv1alpha1.RestoreJob)) {
	t.Helper()
	const finalizer = "example.com/hold"
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	former := cluster.UID
	before := cluster.DeepCopy()
	cluster.Finalizers = append(cluster.Finalizers, finalizer)
	require.NoError(t, platform.Client.Patch(t.Context(), cluster, client.MergeFrom(before)))
	running := restore(t, tenant, job, options)
	require.Eventually(t, func() bool {
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(cluster), cluster) == nil && !cluster.DeletionTimestamp.IsZero()
	}, patience, 50*time.Millisecond, "the restore deletes the cluster")
	do(running)
	require.Eventually(t, func() bool {
		now, err := tenant.Cluster(t.Context())
		if err != nil || now.UID != former {
			return true
		}
		now.Finalizers = slices.DeleteFunc(now.Finalizers, func(f string) bool { return f == finalizer })
		return platform.Client.Update(t.Context(), now) == nil
	}, patience, 50*time.Millisecond)
	require.Eventually(t, func() bool {
		now, err := tenant.Cluster(t.Context())
		return err == nil && now.UID != former
	}, patience, 100*time.Millisecond, "the tenant stays without etcd")
}

// Another driver sets a RestoreJob that it does not know to Failed.
func somebodyElseEndsTheJob(t *testing.T) {
	tenant, c, saved := backedUp(t, "overruled")
	without(t, tenant, "r1", nil, func(job *backupsv1alpha1.RestoreJob) { patchStatus(t, job, `{"phase":"Failed"}`) })
	_, err := tenant.AwaitWhole(t.Context(), 1, patience)
	require.NoError(t, err)
	holds(t, c, saved)
}

// Some clear the phase of a job to have it tried again. What was written since the restore is in no Backup.
func TestAFinishedRestoreDoesNotRunAgain(t *testing.T) {
	controller := stage.Controller(t, platform)
	tenant, c, _ := backedUp(t, "cleared")
	job := restore(t, tenant, "r1", nil)
	_, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.NoError(t, err)
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	newer := write(t, c, "newer")
	require.Eventually(t, func() bool { // until then, its record remembers how it ended
		return platform.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job) == nil && len(job.Finalizers) == 0
	}, patience, 50*time.Millisecond)

	controller.Stop(10 * time.Second)
	hoursAgo := time.Now().Add(-3 * time.Hour).UTC().Format(time.RFC3339)
	patchStatus(t, job, `{"phase":null,"startedAt":"`+hoursAgo+`"}`)
	stage.Controller(t, platform)
	_, err = tenant.AwaitRestore(t.Context(), "r1", patience)
	require.NoError(t, err, "its phase is put back")
	now, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, cluster.UID, now.UID)
	holds(t, c, newer)
}

// Git applies a RestoreJob again that somebody has deleted.
func gitMakesTheJobAnew(t *testing.T) {
	tenant, c, _ := backedUp(t, "again")
	job := restore(t, tenant, "r1", nil)
	_, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.NoError(t, err)
	newer := write(t, c, "newer")

	require.NoError(t, platform.Client.Delete(t.Context(), job))
	require.Eventually(t, func() bool {
		return apierrors.IsNotFound(platform.Client.Get(t.Context(), client.ObjectKeyFromObject(job), job))
	}, patience, 50*time.Millisecond)
	restore(t, tenant, "r1", nil)
	again, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.Error(t, err, "it restores again")
	require.Equal(t, backupsv1alpha1.ReasonAlreadyRestored, reason(again))
	holds(t, c, newer)
}

// A tenant that leaves takes the keys of the store along while a restore is under way. The copies that this has made hold all of the tenant's data.
func theSecretOfTheStoreGoes(t *testing.T) {
	tenant, c, saved := backedUp(t, "leaving")
	goOn := hold(t, members, tenant.Namespace)
	restore(t, tenant, "r1", nil)
	pods := &corev1.PodList{}
	require.Eventually(t, func() bool {
		require.NoError(t, platform.Client.List(t.Context(), pods, client.InNamespace(tenant.Namespace), client.HasLabels{etcdv1alpha2.LabelCluster}))
		return slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool {
			s := p.Status.InitContainerStatuses
			return len(s) > 0 && s[0].State.Terminated != nil && s[0].State.Terminated.ExitCode == 0
		})
	}, patience, 50*time.Millisecond, "the first member has read its snapshot")
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: tenant.Namespace, Name: "etcd-backup-credentials"}}
	patch(t, secret, `{"metadata":{"annotations":{"cozy-etcd.io/allow-deletion":"true"}}}`)
	require.NoError(t, platform.Client.Delete(t.Context(), secret))
	goOn()
	_, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.NoError(t, err)
	holds(t, c, saved)
	var left []string
	assert.Eventually(t, func() bool {
		keys, err := platform.S3.List(context.Background(), "example/"+tenant.Namespace+"/")
		left = slices.DeleteFunc(keys, func(key string) bool { return !strings.Contains(key, ".prepared-") })
		return err == nil && len(left) == 0
	}, time.Minute, 100*time.Millisecond, "prepared copies stay in the bucket")
	require.Empty(t, left)
}

// Nothing is left as it is where nothing is.
func somebodyDeletesTheEtcd(t *testing.T) {
	tenant, _, _ := backedUp(t, "deleted")
	hold(t, snapshots, tenant.Namespace)
	await(t, restore(t, tenant, "r1", nil), backupsv1alpha1.ReasonSnapshotRunning)
	cluster, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.NoError(t, platform.Client.Delete(t.Context(), cluster))
	job, err := tenant.AwaitRestore(t.Context(), "r1", patience)
	require.Error(t, err)
	require.NotContains(t, job.Status.Message, "another")
	require.NotContains(t, job.Status.Message, "left as it is")
}
