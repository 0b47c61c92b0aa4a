package plugin

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func TestOpsOnOneMember(t *testing.T) {
	stage.Parallel(t, platform)
	const namespace = "plugin-ops-one"
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, namespace, time.Hour, harness.Quick(1))
	u := tenantUser(t, namespace)
	pod := func() (types.UID, string) {
		pods := &corev1.PodList{}
		require.NoError(t, platform.Client.List(ctx, pods, client.InNamespace(namespace)))
		require.Len(t, pods.Items, 1)
		return pods.Items[0].UID, pods.Items[0].Spec.Containers[0].Resources.Limits.Memory().String()
	}

	before, _ := pod()
	denied := logged(u, 3, "ops", "restart")
	require.Contains(t, denied.stderr, "Denied (DowntimeNotAllowed)")
	logged(u, 0, suggested(t, denied.stderr)...)
	after, _ := pod()
	require.NotEqual(t, before, after, "the suggested command restarts the member")
	logged(u, 0, "ops", "compact")
	require.Contains(t, logged(u, 3, "ops", "compact", "--revision=1000000").stderr, "Give an earlier revision")
	logged(u, 0, "ops", "defrag", "--allow-downtime")
	require.Contains(t, logged(u, 3, "ops", "replace-member", "nobody").stderr, "MemberNotFound")

	values := harness.Quick(1)
	values["allowDowntime"] = true
	values["resources"] = map[string]any{"memory": "700Mi"}
	require.NoError(t, tenant.SetValues(ctx, values))
	var listed result
	require.Eventually(t, func() bool {
		listed = u.run("ops", "list")
		return strings.Contains(listed.stderr, "1 request waits for approval")
	}, 2*time.Minute, 500*time.Millisecond)
	t.Log(listed)
	approve := suggested(t, listed.stderr)
	require.Contains(t, logged(u, 4, approve...).stderr, "patch etcdopsrequests", "the tenant's Role does not allow approvals")
	require.Eventually(t, func() bool {
		return strings.Contains(u.run("why", "etcdcluster/etcd").stdout, strings.Join(approve, " "))
	}, time.Minute, 500*time.Millisecond)
	approved := logged(admin(t, namespace), 0, approve...)
	require.Contains(t, approved.stderr, "would roll out")
	require.NotContains(t, approved.stderr, "annotate")
	_, memory := pod()
	require.Equal(t, "700Mi", memory)

	all := &opsv1alpha1.EtcdOpsRequestList{}
	require.NoError(t, json.Unmarshal([]byte(u.exits(0, "ops", "list", "-o", "json").stdout), all))
	require.Len(t, all.Items, 7)
}

func TestOpsOnBrokenMembers(t *testing.T) {
	stage.Parallel(t, platform)
	const namespace = "plugin-ops-three"
	ctx := t.Context()
	tenant := stage.Tenant(t, platform, namespace, time.Hour, harness.Quick(3))
	u := admin(t, namespace)
	members := func() (names []string) {
		list := &etcdv1alpha2.EtcdMemberList{}
		require.NoError(t, platform.Client.List(ctx, list, client.InNamespace(namespace)))
		for _, m := range list.Items {
			names = append(names, m.Name)
		}
		return names
	}
	crash := func(names ...string) {
		stage.Inject(t, tenant, etcdoperator.Plan{HoldContainer: func(_, pod, _ string) bool {
			if !slices.Contains(names, pod) {
				return false
			}
			// The operator replaces a member after five crashes, which a real kubelet spreads over minutes.
			time.Sleep(4 * time.Second)
			return true
		}})
		for _, name := range names {
			require.NoError(t, platform.Operator.KillMember(namespace, name))
		}
	}
	explained := func(text string) (r result) {
		require.Eventually(t, func() bool {
			r = u.run("why", "etcd/etcd")
			return strings.Contains(r.stdout, text)
		}, 2*time.Minute, 500*time.Millisecond, "%s", &r)
		t.Log(r)
		require.Equal(t, 3, r.code)
		return r
	}

	broken := members()[0]
	crash(broken)
	logged(u, 0, suggested(t, explained("ops replace-member "+broken).stdout)...)
	_, err := tenant.AwaitWhole(ctx, 3, 2*time.Minute)
	require.NoError(t, err)
	now := members()
	require.NotContains(t, now, broken)

	crash(now[1:]...)
	require.NotContains(t, explained("Bring back enough members").stdout, "replace-member")
	recovery := &opsv1alpha1.EtcdOpsRequest{Namespace: namespace, Name: "recover"}
	recovery.Spec = opsv1alpha1.EtcdOpsRequestSpec{
		ClusterRef: corev1.LocalObjectReference{Name: "etcd"}, Type: opsv1alpha1.RecoverFromQuorumLoss, BackupClassName: "etcd-s3",
	}
	require.NoError(t, platform.Client.Create(ctx, recovery))
	require.Eventually(t, func() bool { // the request proposes nothing while the survivor is ready or still sees a leader
		return strings.Contains(u.run("ops", "approve", "recover", "--yes").stderr, "add --member "+now[0])
	}, 2*time.Minute, 500*time.Millisecond)
	require.Contains(t, logged(u.typing(now[1]+"\n"), 1, "ops", "approve", "recover").stderr, "Nothing was changed")
	require.NoError(t, platform.Client.Get(ctx, client.ObjectKeyFromObject(recovery), recovery))
	require.Empty(t, recovery.Spec.Member)
	require.NoError(t, platform.Client.Delete(ctx, recovery))
}
