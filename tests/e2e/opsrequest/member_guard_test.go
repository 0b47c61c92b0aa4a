package opsrequest

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
	"github.com/cozy-etcd/cozy-etcd/tests/env"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestMembersThatAllCrashKeepTheirData(t *testing.T) {
	ctx := t.Context()
	values := harness.Quick(3)
	values["changes"] = "Off"
	tenant := newTenant(t, "ops-all-crash", 3, values)
	require.NoError(t, harness.Write(ctx, stage.Login(t, tenant), "/registry", "good", 10))
	want, err := harness.ReadKeys(ctx, stage.Login(t, tenant))
	require.NoError(t, err)

	var broken atomic.Bool
	stage.Inject(t, tenant, etcdoperator.Plan{
		AsServiceAccount: true,
		HoldContainer:    func(_, _, _ string) bool { return broken.Load() },
		// As on a real node. If the last member is killed just after it has removed a peer, it restarts with
		// that peer as a voter, and has no quorum.
		StopGrace: 30 * time.Second,
	})
	members := membersOf(t, tenant)
	crash := func() {
		broken.Store(true)
		for _, m := range members {
			require.NoError(t, platform.Operator.KillMember(tenant.Namespace, m.Name))
		}
	}
	repair := func() {
		awaitOutageWithoutDeletions(t, tenant, members)
		broken.Store(false)
		_, err := tenant.AwaitWhole(ctx, 3, 2*time.Minute)
		require.NoError(t, err)
	}

	t.Log("the operator reports the outage before the fifth restart")
	crash()
	awaitRestarts(t, tenant, members, 6)
	repair()

	t.Log("the Pods already have five restarts, so the operator tries to delete the members before it counts them again")
	crash()
	awaitRestarts(t, tenant, members, 2)
	stage.Controller(t, platform)
	repair()

	t.Log("the same while the controller runs")
	crash()
	repair()

	t.Log("scaling to zero still removes two members")
	cluster, err := tenant.Cluster(ctx)
	require.NoError(t, err)
	scale := func(replicas int) {
		patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))
		require.NoError(t, tenant.Client.Patch(ctx, cluster, patch))
	}
	scale(0)
	// The number of ready members can also be zero for a moment after the restart, as during an election.
	require.NoError(t, tenant.Await(ctx, cluster.Name, cluster, 2*time.Minute, func() bool {
		available := meta.FindStatusCondition(cluster.Status.Conditions, etcdv1alpha2.ConditionAvailable)
		return available != nil && available.Reason == etcdv1alpha2.ReasonPaused
	}))
	scale(1)
	_, err = tenant.AwaitWhole(ctx, 1, 2*time.Minute)
	require.NoError(t, err)
	require.Len(t, membersOf(t, tenant), 1)
	got, err := harness.ReadKeys(ctx, stage.Login(t, tenant))
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
}

// awaitRestarts waits until each member has restarted that many more times.
func awaitRestarts(t *testing.T, tenant *harness.Tenant, members []etcdv1alpha2.EtcdMember, more int32) {
	t.Helper()
	want := map[string]int32{}
	for _, pod := range memberPods(t, tenant) {
		want[pod.Name] = pod.Status.ContainerStatuses[0].RestartCount + more
	}
	for _, m := range members {
		pod := &corev1.Pod{}
		require.NoError(t, tenant.Await(t.Context(), m.Name, pod, 2*time.Minute, func() bool {
			return pod.DeletionTimestamp != nil || pod.Status.ContainerStatuses[0].RestartCount >= want[m.Name]
		}))
		require.Nil(t, pod.DeletionTimestamp, "the operator has deleted member %s", m.Name)
	}
}

// awaitOutageWithoutDeletions waits until the cluster and its members report the outage, which restores rely on.
func awaitOutageWithoutDeletions(t *testing.T, tenant *harness.Tenant, members []etcdv1alpha2.EtcdMember) {
	t.Helper()
	cluster := &etcdv1alpha2.EtcdCluster{}
	noneReady := func() bool { return cluster.Status.ReadyMembers == 0 }
	require.NoError(t, tenant.Await(t.Context(), harness.ReleaseName, cluster, time.Minute, noneReady))
	for _, member := range members {
		m := &etcdv1alpha2.EtcdMember{}
		require.NoError(t, tenant.Await(t.Context(), member.Name, m, time.Minute, func() bool {
			return m.DeletionTimestamp != nil || meta.IsStatusConditionFalse(m.Status.Conditions, etcdv1alpha2.ConditionReady)
		}))
		require.Nil(t, m.DeletionTimestamp, "the operator has deleted member %s", m.Name)
	}
}

func TestMemberDeletionPolicyStopsOnlyTheOperator(t *testing.T) {
	const (
		namespace = "ops-member-deletion"
		account   = "system:serviceaccount:"
		operator  = account + "any:name"
		admins    = "system:masters"
		deleters  = "deleters"
	)
	ctx := t.Context()
	require.NoError(t, platform.Namespace(ctx, namespace))
	t.Cleanup(platform.Operator.Faults.Inject(namespace, etcdoperator.Plan{Frozen: true}))
	require.NoError(t, platform.Client.Create(ctx, &rbacv1.RoleBinding{
		Namespace: namespace, Name: deleters,
		RoleRef:  rbacv1.RoleRef{Kind: "ClusterRole", Name: "system:controller:generic-garbage-collector"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.GroupKind, Name: deleters}},
	}))

	type member = *etcdv1alpha2.EtcdMember
	voter := func(member) {}
	annotated := func(name, value string) func(member) {
		return func(m member) { m.Annotations = map[string]string{"cozy-etcd.io/" + name: value} }
	}
	for _, c := range []struct {
		name, user, group string
		edit              func(member)
		denied            bool
	}{
		{"voter", operator, admins, voter, true},
		{"just-promoted", operator, admins, func(m member) { m.Status = etcdv1alpha2.EtcdMemberStatus{MemberID: "1f"} }, true},
		{"learner", operator, admins, func(m member) { m.Status.IsVoter = false }, false},
		{"in-memory", operator, admins, func(m member) { m.Spec.Storage.Medium = etcdv1alpha2.StorageMediumMemory }, false},
		{"removable", operator, admins, annotated("removable", "true"), false},
		{"allowed", operator, admins, annotated("allow-deletion", "Yes"), false},
		{"not-allowed", operator, admins, annotated("allow-deletion", "false"), true},
		{"user", "alice", admins, voter, false},
		{"garbage-collector", account + "kube-system:generic-garbage-collector", admins, voter, false},
		{"namespace-controller", account + "kube-system:namespace-controller", admins, voter, false},
		{"cleanup-job", account + "any:cleanup", deleters, voter, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := builder.Member(builder.Cluster(namespace, "etcd").Build(), c.name).Voter().Build()
			m.OwnerReferences = nil
			m.Spec.Version = "3.6.11"
			m.Spec.Storage.Size.Set(1 << 30)
			c.edit(m)
			status := m.Status
			require.NoError(t, platform.Client.Create(ctx, m))
			defer func() { require.NoError(t, platform.Client.Delete(ctx, m)) }()
			m.Status = status
			require.NoError(t, platform.Client.Status().Update(ctx, m))

			config := rest.CopyConfig(platform.Config)
			config.Impersonate = rest.ImpersonationConfig{UserName: c.user, Groups: []string{c.group}}
			user, err := client.New(config, client.Options{Scheme: env.Scheme(), Mapper: platform.Client.RESTMapper()})
			require.NoError(t, err)
			// A new policy or RoleBinding takes a moment to apply.
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				err := user.Delete(ctx, m.DeepCopy(), client.DryRunAll)
				if c.denied {
					require.ErrorContains(t, err, "annotate etcdmember "+c.name+" cozy-etcd.io/allow-deletion=true")
				} else {
					require.NoError(t, err)
				}
			}, time.Minute, harness.Poll)
		})
	}
}
