package opsrequest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdoperator/node"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// TestIncidents runs operations on clusters that are already broken. One of them cordons a Node, so no other test runs meanwhile.
func TestIncidents(t *testing.T) {
	stage.Controller(t, platform)
	for name, test := range map[string]func(*testing.T){
		"a larger quota clears NOSPACE on three members":    func(t *testing.T) { largerQuotaClearsNoSpace(t, 3) },
		"a larger quota clears NOSPACE on one member":       func(t *testing.T) { largerQuotaClearsNoSpace(t, 1) },
		"defragmentation succeeds only if the file shrinks": defragmentationNeedsFreeSpace,
		"ended Pods are deleted and the data is kept":       endedPodsAreDeleted,
		"a member on a cordoned node is not evicted":        pinnedMemberIsNotEvicted,
		"a corrupt member is replaced":                      corruptMemberIsReplaced,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

func largerQuotaClearsNoSpace(t *testing.T, replicas int) {
	values := harness.Quick(replicas)
	values["quotaBackendBytes"] = "4Mi"
	values["changes"] = "Automatic"
	values["allowDowntime"] = replicas == 1
	tenant := newTenant(t, fmt.Sprintf("ops-nospace-%d", replicas), replicas, values)
	c := stage.Login(t, tenant)
	var err error
	for i := 0; err == nil; i++ {
		require.Less(t, i, 1000)
		_, err = c.Put(t.Context(), fmt.Sprintf("/large/%03d", i), strings.Repeat("x", 256<<10))
	}
	require.ErrorContains(t, err, "database space exceeded")
	awaitEvictionsRefused(t, tenant)

	values["quotaBackendBytes"] = "256Mi"
	require.NoError(t, tenant.SetValues(t.Context(), values))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		for _, pod := range memberPods(t, tenant) {
			require.Contains(t, pod.Spec.Containers[0].Command, fmt.Sprintf("--quota-backend-bytes=%d", 256<<20), describeRequests(tenant))
		}
	}, 2*time.Minute, harness.Poll)
	awaitWritable(t, tenant, c, replicas)
}

func defragmentationNeedsFreeSpace(t *testing.T) {
	values := harness.Quick(1)
	// etcd's log takes 122 MiB of the 192 MiB that count as usable.
	values["storageClass"] = node.LimitedClass
	values["size"] = "241Mi"
	tenant := newTenant(t, "ops-full-volume", 1, values)
	c := stage.Login(t, tenant)
	member := membersOf(t, tenant)[0].Name
	defragment := func() *opsv1alpha1.EtcdOpsRequest {
		r := request(t, tenant, opsv1alpha1.Defragment, func(r *opsv1alpha1.EtcdOpsRequest) {
			r.Spec.AllowDowntime = true
			r.Spec.Timeout = &metav1.Duration{Duration: 10 * time.Second}
		})
		awaitEnd(t, tenant, r)
		return r
	}
	size := func() int64 {
		status, err := c.Status(t.Context(), c.Endpoints()[0])
		require.NoError(t, err)
		return status.DbSize
	}
	deleteFrom := func(key string) {
		deleted, err := c.Delete(t.Context(), key, clientv3.WithRange("/large0"))
		require.NoError(t, err)
		_, err = c.Compact(t.Context(), deleted.Header.Revision, clientv3.WithCompactPhysical())
		require.NoError(t, err)
		for range 3 { // freed pages count only after later commits
			_, err = c.Put(t.Context(), "/commit", "v")
			require.NoError(t, err)
			_, err = c.HashKV(t.Context(), c.Endpoints()[0], 0)
			require.NoError(t, err)
		}
	}
	// Each commit copies the last values, so with larger ones the file's size would depend on the speed of the writes.
	for i := range 44 * 8 {
		_, err := c.Put(t.Context(), fmt.Sprintf("/large/%02d/%d", i/8, i%8), strings.Repeat("x", 128<<10))
		require.NoError(t, err)
	}
	deleteFrom("/large/38")
	before := size()

	r := defragment()
	require.Equal(t, opsv1alpha1.Denied, r.Status.Phase, "the copy does not fit the volume: %s", r.Status.Message)
	require.Contains(t, r.Status.Message, member)

	t.Run("space that the controller cannot see is taken", func(t *testing.T) {
		deleteFrom("/large/02")
		require.NoError(t, platform.Operator.FillVolume(t.Context(), tenant.Namespace, member, 1<<20))
		r := defragment()
		require.NotEqual(t, opsv1alpha1.Successful, r.Status.Phase, r.Status.Message)
		require.GreaterOrEqual(t, size(), before)
	})

	require.NoError(t, platform.Operator.FillVolume(t.Context(), tenant.Namespace, member, 1<<30))
	r = defragment()
	require.Equal(t, opsv1alpha1.Successful, r.Status.Phase, r.Status.Message)
	require.Less(t, size(), before/2)
}

func endedPodsAreDeleted(t *testing.T) {
	tenant := newTenant(t, "ops-ended", 3, harness.Quick(3))
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(t.Context(), c, "/registry", "before", 20))
	want, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	members := memberUIDs(t, tenant)
	ended := memberPods(t, tenant)
	for i, phase := range []corev1.PodPhase{corev1.PodSucceeded, corev1.PodFailed, corev1.PodSucceeded} {
		require.NoError(t, platform.Operator.EndPod(tenant.Namespace, ended[i].Name, phase))
	}

	require.EventuallyWithT(t, func(t *assert.CollectT) {
		for i, pod := range memberPods(t, tenant) {
			require.NotEqual(t, ended[i].UID, pod.UID, "Pod %s is still %s", pod.Name, pod.Status.Phase)
		}
	}, 2*time.Minute, harness.Poll)
	awaitReady(t, tenant, 3)
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		got, err := harness.ReadKeys(t.Context(), c)
		require.NoError(collect, err)
		require.Empty(collect, want.Diff(got))
	}, 2*time.Minute, harness.Poll)
	require.Equal(t, members, memberUIDs(t, tenant), "no member lost its volume")
}

func pinnedMemberIsNotEvicted(t *testing.T) {
	values := harness.Quick(3)
	values["storageClass"] = node.PinnedClass
	tenant := newTenant(t, "ops-cordoned", 3, values)
	pods := memberPods(t, tenant)
	pinned := pods[slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.Spec.NodeName != node.Name })] // other tests use that Node
	require.NoError(t, platform.Operator.Cordon(t.Context(), pinned.Spec.NodeName, true))
	t.Cleanup(func() {
		require.NoError(t, platform.Operator.Cordon(context.Background(), pinned.Spec.NodeName, false))
	})

	r := request(t, tenant, opsv1alpha1.Restart)
	now := &corev1.Pod{}
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		require.NoError(collect, tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(r), r))
		require.NoError(collect, tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(&pinned), now))
		if now.UID == pinned.UID {
			require.Contains(collect, r.Status.Message, pinned.Spec.NodeName)
		}
	}, 2*time.Minute, harness.Poll)
	require.Equal(t, pinned.UID, now.UID, "the member was evicted, and is %s", now.Status.Phase)
	require.True(t, now.DeletionTimestamp.IsZero())
	require.False(t, r.Status.Phase.Terminal(), r.Status.Message)

	require.NoError(t, platform.Operator.Cordon(t.Context(), pinned.Spec.NodeName, false))
	await(t, tenant, r, opsv1alpha1.Successful)
	require.NoError(t, tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(&pinned), now))
	require.NotEqual(t, pinned.UID, now.UID)
	require.Equal(t, pinned.Spec.NodeName, now.Spec.NodeName)
}

// The operator's newer policy against deleting members is installed too.
func corruptMemberIsReplaced(t *testing.T) {
	tenant := newTenant(t, "ops-corrupt", 3, harness.Quick(3))
	require.NoError(t, platform.Operator.ProtectMembers(t.Context(), tenant.Namespace))
	c := stage.Login(t, tenant)
	require.NoError(t, harness.Write(t.Context(), c, "/registry", "before", 20))
	want, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	status, err := c.Status(t.Context(), c.Endpoints()[0])
	require.NoError(t, err)
	list, err := c.MemberList(t.Context())
	require.NoError(t, err)
	follower := list.Members[slices.IndexFunc(list.Members, func(m *pb.Member) bool { return m.ID != status.Leader })]
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: follower.ID, Alarm: pb.AlarmType_CORRUPT}
	_, err = pb.NewMaintenanceClient(c.ActiveConnection()).Alarm(t.Context(), alarm)
	require.NoError(t, err)
	awaitEvictionsRefused(t, tenant)

	r := request(t, tenant, opsv1alpha1.ReplaceMember, withMember(follower.Name))
	awaitEnd(t, tenant, r)
	require.Equal(t, opsv1alpha1.Successful, r.Status.Phase, r.Status.Message)
	require.NotContains(t, memberUIDs(t, tenant), follower.Name)
	got, err := harness.ReadKeys(t.Context(), c)
	require.NoError(t, err)
	require.Empty(t, want.Diff(got))
	awaitWritable(t, tenant, c, 3)
}

func awaitEnd(t *testing.T, tenant *harness.Tenant, r *opsv1alpha1.EtcdOpsRequest) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		require.NoError(collect, tenant.Client.Get(t.Context(), client.ObjectKeyFromObject(r), r))
		require.True(collect, r.Status.Phase.Terminal(), "%s: %s", r.Status.Phase, r.Status.Message)
	}, 2*time.Minute, harness.Poll)
}

// awaitEvictionsRefused waits for what an alarm does on a real cluster: no Pod is ready, and the disruption budget allows no eviction.
func awaitEvictionsRefused(t *testing.T, tenant *harness.Tenant) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		for _, pod := range memberPods(collect, tenant) {
			require.False(collect, node.PodReady(&pod), pod.Name)
			dryRun := &policyv1.Eviction{DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}}
			err := tenant.Client.SubResource("eviction").Create(t.Context(), &pod, dryRun)
			require.True(collect, apierrors.IsTooManyRequests(err), "eviction of %s: %v", pod.Name, err)
		}
	}, 2*time.Minute, harness.Poll)
}

func awaitReady(t *testing.T, tenant *harness.Tenant, replicas int) {
	t.Helper()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		ready := slices.DeleteFunc(memberPods(t, tenant), func(pod corev1.Pod) bool { return !node.PodReady(&pod) })
		require.Equal(t, replicas, len(ready), "ready Pods; %s", describeRequests(tenant))
	}, 2*time.Minute, harness.Poll)
}

// awaitWritable waits until all Pods are ready, which needs all alarms cleared, and a write succeeds.
func awaitWritable(t *testing.T, tenant *harness.Tenant, c *clientv3.Client, replicas int) {
	t.Helper()
	awaitReady(t, tenant, replicas)
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err := c.Put(ctx, "/after", "v")
		require.NoError(collect, err)
	}, 2*time.Minute, harness.Poll)
}

// memberPods returns the Pod of each member, by name. It fails while one is missing.
func memberPods(t require.TestingT, tenant *harness.Tenant) []corev1.Pod {
	members := &etcdv1alpha2.EtcdMemberList{}
	require.NoError(t, tenant.Client.List(context.Background(), members, client.InNamespace(tenant.Namespace)))
	pods := make([]corev1.Pod, len(members.Items))
	for i := range pods {
		require.NoError(t, tenant.Client.Get(context.Background(), client.ObjectKeyFromObject(&members.Items[i]), &pods[i]))
	}
	return pods
}

func memberUIDs(t *testing.T, tenant *harness.Tenant) map[string]types.UID {
	t.Helper()
	uids := map[string]types.UID{}
	for _, m := range membersOf(t, tenant) {
		uids[m.Name] = m.UID
	}
	return uids
}

func describeRequests(tenant *harness.Tenant) string {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	if err := tenant.Client.List(context.Background(), list, client.InNamespace(tenant.Namespace)); err != nil {
		return err.Error()
	}
	var lines []string
	for _, r := range list.Items {
		lines = append(lines, fmt.Sprintf("%s is %s: %s", r.Spec.Type, r.Status.Phase, r.Status.Message))
	}
	return strings.Join(lines, "\n")
}
