package backuprestore

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// The namespace loses its S3 key when the store becomes private. Its volumes are local, so a claim ties a Pod to a node.
func TestRestoresFromAPrivateStore(t *testing.T) {
	stage.Parallel(t, platform)
	ctx := t.Context()
	const class = "private-restores"
	require.NoError(t, platform.Operator.InstallStorageClasses(ctx))
	require.NoError(t, platform.InstallNamedBackupClass(ctx, class, platform.S3.Endpoint))
	values := harness.Quick(3)
	values["storageClass"] = node.PinnedClass
	tenant := stage.Tenant(t, platform, class, time.Hour, values)
	c := stage.Login(t, tenant)

	write := func(round string) harness.Keys {
		require.NoError(t, harness.Write(ctx, c, "/registry", round, 20))
		keys, err := harness.ReadKeys(ctx, c)
		require.NoError(t, err)
		return keys
	}
	requireKeys := func(want harness.Keys) {
		t.Helper()
		got, err := harness.ReadKeys(ctx, c)
		require.NoError(t, err)
		require.Empty(t, want.Diff(got))
	}
	restore := func(name, backup string, options map[string]any, reason string) string {
		t.Helper()
		_, err := tenant.Restore(ctx, name, backup, options)
		require.NoError(t, err)
		job, _ := tenant.AwaitRestore(ctx, name, 3*time.Minute)
		ready := meta.FindStatusCondition(job.Status.Conditions, backupsv1alpha1.ConditionReady)
		require.NotNil(t, ready)
		require.Equal(t, reason, ready.Reason, job.Status.Message)
		return job.Status.Message
	}
	requireEncrypted := func(name string) {
		t.Helper()
		backup := &backupsv1alpha1.Backup{}
		require.NoError(t, tenant.Client.Get(ctx, client.ObjectKey{Namespace: class, Name: name}, backup))
		require.True(t, strings.HasSuffix(backup.Status.Artifact.URI, backupstrategy.EncryptedSuffix), backup.Status.Artifact.URI)
		require.Equal(t, name, backupstrategy.SafetyFor(backup))
	}

	beforeSwitch := write("before the switch")
	job := &backupsv1alpha1.BackupJob{Namespace: class, Name: "plain"}
	job.Spec.BackupClassName = class
	job.Spec.ApplicationRef = corev1.TypedLocalObjectReference{
		APIGroup: new(backupsv1alpha1.DefaultApplicationGroup), Kind: backupsv1alpha1.EtcdApplicationKind, Name: harness.ReleaseName,
	}
	require.NoError(t, tenant.Client.Create(ctx, job))
	_, err := tenant.AwaitBackup(ctx, job.Name, 2*time.Minute)
	require.NoError(t, err)
	require.NoError(t, tenant.AwaitProof(ctx, job.Name, backupsv1alpha1.VerificationStored, time.Minute))
	_, err = platform.SwitchToPrivateStore(ctx, class)
	require.NoError(t, err)
	require.NoError(t, tenant.Client.Delete(ctx, &corev1.Secret{Namespace: class, Name: "etcd-backup-credentials"}))
	afterSwitch := write("after the switch")

	t.Log("a quota admits the first claim, but not that of the rollback")
	quota := &corev1.ResourceQuota{Namespace: class, Name: "few-claims"}
	require.NoError(t, tenant.Client.Create(ctx, quota))
	usage := []byte(`{"status":{"hard":{"persistentvolumeclaims":"4"},"used":{"persistentvolumeclaims":"3"}}}`)
	require.NoError(t, tenant.Client.Status().Patch(ctx, quota, client.RawPatch(types.MergePatchType, usage)))
	for name, options := range map[string]map[string]any{"dry": {"dryRun": true}, "refused": {}} {
		require.Contains(t, restore(name, "plain", options, backupsv1alpha1.ReasonStagingClaimFailed), `ResourceQuota "few-claims"`)
	}
	requireKeys(afterSwitch)
	require.NoError(t, tenant.Client.Delete(ctx, quota))

	t.Log("a Replace")
	restore("replace", "plain", map[string]any{}, backupsv1alpha1.ReasonSucceeded)
	requireKeys(beforeSwitch)
	requireEncrypted("replace")
	requireClaimsReleased(t, tenant)

	t.Log("a live restore, of the encrypted safety snapshot")
	restore("live", "replace", map[string]any{"method": "Live", "prefix": "/registry/"}, backupsv1alpha1.ReasonSucceeded)
	requireKeys(afterSwitch)
	requireEncrypted("live")

	t.Log("a rollback")
	startsFromBackup := func(string, string) bool {
		cluster, err := tenant.Cluster(context.Background())
		return err == nil && !strings.HasSuffix(cluster.Spec.Bootstrap.Restore.Source.PVC.ClaimName, "-rollback")
	}
	latest := write("latest")
	repair := stage.Inject(t, tenant, etcdoperator.Plan{FailSeed: startsFromBackup, GiveUp: startsFromBackup})
	restore("rollback", "live", map[string]any{}, backupsv1alpha1.ReasonRolledBack)
	repair()
	requireKeys(latest)
	requireClaimsReleased(t, tenant)

	t.Log("a quorum recovery")
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, tenant.Client.List(ctx, members, client.InNamespace(class)))
	dead := []string{members.Items[0].Name, members.Items[1].Name}
	stage.Inject(t, tenant, etcdoperator.Plan{HoldContainer: func(_, pod, _ string) bool { return slices.Contains(dead, pod) }})
	for _, name := range dead {
		require.NoError(t, platform.Operator.KillMember(class, name))
	}
	var recovery *opsv1alpha1.EtcdOpsRequest
	require.EventuallyWithT(t, func(t *assert.CollectT) { // It is denied until the survivor has noticed the loss.
		recovery = &opsv1alpha1.EtcdOpsRequest{Namespace: class, GenerateName: "recovery-", Spec: opsv1alpha1.EtcdOpsRequestSpec{
			ClusterRef: corev1.LocalObjectReference{Name: harness.ReleaseName},
			Type:       opsv1alpha1.RecoverFromQuorumLoss, Member: members.Items[2].Name, BackupClassName: class,
		}}
		require.NoError(t, tenant.Client.Create(ctx, recovery))
		require.NoError(t, tenant.Await(ctx, recovery.Name, recovery, 4*time.Minute, func() bool { return recovery.Status.Phase.Terminal() }))
		require.NotEqual(t, opsv1alpha1.Denied, recovery.Status.Phase, recovery.Status.Message)
	}, 5*time.Minute, 2*time.Second)
	require.Equal(t, opsv1alpha1.Successful, recovery.Status.Phase, recovery.Status.Message)
	requireKeys(latest)
	requireClaimsReleased(t, tenant)
}

// requireClaimsReleased waits until the temporary claims and their volumes are gone. Only the first member may have been
// restarted for that.
func requireClaimsReleased(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	ctx := t.Context()
	in := client.InNamespace(tenant.Namespace)
	temporary := client.HasLabels{backupsv1alpha1.LabelStagingClaim}
	requests := &opsv1alpha1.EtcdOpsRequestList{}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.NoError(t, tenant.Client.List(ctx, requests, in, temporary))
		require.Len(t, requests.Items, 1)
		require.Equal(t, opsv1alpha1.Successful, requests.Items[0].Status.Phase, requests.Items[0].Status.Message)

		claims := &corev1.PersistentVolumeClaimList{}
		require.NoError(t, tenant.Client.List(ctx, claims, in, temporary))
		require.Empty(t, claims.Items)
		volumes := &corev1.PersistentVolumeList{}
		require.NoError(t, tenant.Client.List(ctx, volumes))
		for _, volume := range volumes.Items {
			claim := volume.Spec.ClaimRef
			require.False(t, claim != nil && claim.Namespace == tenant.Namespace &&
				strings.HasPrefix(claim.Name, backupsv1alpha1.StagingClaimPrefix), "volume %s remains", volume.Name)
		}
	}, 2*time.Minute, time.Second)

	pods := &corev1.PodList{}
	require.NoError(t, tenant.Client.List(ctx, pods, in, client.HasLabels{etcdv1alpha2.LabelCluster}))
	isOlder := func(pod corev1.Pod) bool {
		return !pod.CreationTimestamp.After(requests.Items[0].CreationTimestamp.Time)
	}
	require.LessOrEqual(t, len(slices.DeleteFunc(pods.Items, isOlder)), 1, "restarted members")
}
