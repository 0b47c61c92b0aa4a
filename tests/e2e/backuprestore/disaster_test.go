package backuprestore

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// If both the restore and the rollback fail, Flux stays suspended and cannot create an empty cluster. What remains has no quorum, so no
// safety snapshot can be taken. A new RestoreJob from the first job's safety snapshot recovers the live data and resumes Flux.
func TestNewRestoreRecoversFromAFailedRollback(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant, _ := backedUp(t, "disaster")
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/later", "live", 10))
	live, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	repair := stage.Inject(t, tenant, etcdoperator.Plan{FailSeed: always, GiveUp: always})

	_, err = tenant.Restore(ctx, "r1", "b1", nil)
	require.NoError(t, err)
	job, err := tenant.AwaitRestore(ctx, "r1", 2*time.Minute)
	require.Error(t, err)
	stalled := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionStalled)
	require.NotNil(t, stalled, "%+v", job.Status)
	require.Equal(t, backupsv1alpha1.ReasonRollbackFailed, stalled.Reason, stalled.Message)
	require.Contains(t, stalled.Message, `Backup "r1"`, "the message names the remedy")
	hr := &fluxv2.HelmRelease{}
	require.NoError(t, platform.Client.Get(ctx, key(tenant.Namespace, tenant.Release()), hr))
	require.True(t, hr.Spec.Suspend)
	cluster, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	require.NotNil(t, cluster.Spec.Bootstrap, "no empty cluster was created")
	require.NoError(t, platform.Client.Delete(ctx, cluster))
	require.Eventually(t, func() bool {
		return fenced(platform.Flux.ForceReconcile(ctx, tenant.Namespace, tenant.Release()))
	}, time.Minute, harness.Poll,
		"an upgrade is refused while no cluster exists")

	repair()
	_, err = tenant.Restore(ctx, "r2", "r1", nil)
	require.NoError(t, err)
	_, err = tenant.AwaitRestore(ctx, "r2", 2*time.Minute)
	require.NoError(t, err)
	_, err = tenant.AwaitWhole(ctx, 1, time.Minute)
	require.NoError(t, err)
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, live.Diff(got), "the data from before the first restore is back")
	require.NoError(t, platform.Client.Get(ctx, key(tenant.Namespace, tenant.Release()), hr))
	require.False(t, hr.Spec.Suspend)
}

// A cluster whose members are down is restored without a safety snapshot, and the RestoreJob reports that.
func TestRestoreOfAClusterWithoutQuorum(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	tenant := stage.Application(t, platform, "no-quorum")
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(ctx, c, "/registry", "good", 20))
	want, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	stage.Backup(t, tenant, "b1")
	require.NoError(t, harness.Write(ctx, c, "/registry", "bad", 10))
	killMembers(t, tenant)

	_, err = tenant.Restore(ctx, "r1", "b1", nil)
	require.NoError(t, err)
	job, err := tenant.AwaitRestore(ctx, "r1", 3*time.Minute)
	require.NoError(t, err)
	copied := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionSafetyCopied)
	require.Equal(t, backupsv1alpha1.ReasonSafetySnapshotSkipped, copied.Reason, copied.Message)
	got, err := harness.ReadKeys(ctx, c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
}

// killMembers stops the cluster's members permanently. The members of a later cluster have other names and are not affected.
func killMembers(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, platform.Client.List(t.Context(), members, client.InNamespace(tenant.Namespace)))
	require.NotEmpty(t, members.Items)
	dead := map[string]bool{}
	for _, m := range members.Items {
		dead[m.Name] = true
	}
	stage.Inject(t, tenant, etcdoperator.Plan{HoldContainer: func(_, pod, _ string) bool { return dead[pod] }})
	for name := range dead {
		require.NoError(t, platform.Operator.KillMember(tenant.Namespace, name))
	}
	require.Eventually(t, func() bool {
		err := platform.Client.List(t.Context(), members, client.InNamespace(tenant.Namespace))
		return err == nil && !slices.ContainsFunc(members.Items, func(m etcdv1alpha2.EtcdMember) bool {
			return meta.IsStatusConditionTrue(m.Status.Conditions, etcdv1alpha2.ConditionReady)
		})
	}, time.Minute, harness.Poll, "the operator takes a moment to notice")
}
