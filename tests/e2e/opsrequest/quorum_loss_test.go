package opsrequest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/env/policy"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// Two of three members are lost permanently. The request names the survivor, does nothing until a user confirms that name, and then
// recovers every acknowledged key. The controller is killed once after the Backup is created, and once after the RestoreJob.
func TestRecoverFromQuorumLoss(t *testing.T) {
	controller := stage.Controller(t, platform)
	tenant := newTenant(t, "ops-lost", 3, harness.Quick(3))
	c := stage.Login(t, tenant)
	stage.EnableAuthentication(t, c)
	ask := func(edits ...func(*opsv1alpha1.EtcdOpsRequest)) *opsv1alpha1.EtcdOpsRequest {
		return request(t, tenant, opsv1alpha1.RecoverFromQuorumLoss, append(edits, func(r *opsv1alpha1.EtcdOpsRequest) {
			r.Spec.BackupClassName = "etcd-s3"
		})...)
	}
	healthy := ask()
	await(t, tenant, healthy, opsv1alpha1.Denied)
	require.Contains(t, healthy.Status.Message, "etcd has a quorum")
	require.NoError(t, harness.Write(t.Context(), c, "/registry", "good", 50))
	want, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)

	members := membersOf(t, tenant)
	survivor := members[1].Name
	dead := map[string]bool{members[0].Name: true, members[2].Name: true}
	stage.Inject(t, tenant, etcdoperator.Plan{HoldContainer: func(_, pod, _ string) bool { return dead[pod] }})
	for name := range dead {
		require.NoError(t, platform.Operator.KillMember(tenant.Namespace, name))
	}
	before, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	proposed := func() *opsv1alpha1.EtcdOpsRequest {
		r := ask()
		require.NoError(t, wait.PollUntilContextTimeout(t.Context(), harness.Poll, time.Minute, true,
			func(ctx context.Context) (bool, error) {
				err := tenant.Client.Get(ctx, client.ObjectKeyFromObject(r), r)
				return r.Status.Phase == opsv1alpha1.Proposed && strings.Contains(r.Status.Message, `{"spec":{"member":"`+survivor+`"}}`), err
			}), "%+v", r)
		require.Equal(t, survivor, r.Status.Proposal.Member)
		return r
	}
	require.NoError(t, tenant.Client.Delete(t.Context(), proposed()))
	wrong := ask(withMember(members[0].Name))
	await(t, tenant, wrong, opsv1alpha1.Denied)
	require.Contains(t, wrong.Status.Message, survivor)
	t.Run("a policy refuses the new claims", func(t *testing.T) {
		rule := policy.Rule{Operation: admissionv1.Create, Resource: "persistentvolumeclaims", Requires: policy.HasTeamLabel}
		rule.Enforce(t, platform.Client, tenant.Namespace)
		refused := ask(withMember(survivor))
		await(t, tenant, refused, opsv1alpha1.Failed)
		require.Contains(t, refused.Status.Message, policy.Denial)
	})
	r := proposed()
	t.Log(r.Status.Message)
	now, err := tenant.Cluster(t.Context())
	require.NoError(t, err)
	require.Equal(t, before.UID, now.UID, "an unconfirmed or refused request destroys nothing")

	named := r.DeepCopy()
	named.Spec.Member = survivor
	require.NoError(t, tenant.Client.Patch(t.Context(), named, client.MergeFrom(r)))
	for _, created := range []client.Object{&backupsv1alpha1.Backup{}, &backupsv1alpha1.RestoreJob{}} {
		require.NoError(t, tenant.Await(t.Context(), backupstrategy.SnapshotName(r), created, time.Minute, func() bool { return true }))
		controller.Kill()
		controller = stage.Controller(t, platform)
	}
	await(t, tenant, r, opsv1alpha1.Successful)
	t.Log(r.Status.Message)
	_, err = tenant.AwaitWhole(t.Context(), 3, 2*time.Minute)
	require.NoError(t, err)
	got, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	stage.RequireAuthentication(t, c)
}
