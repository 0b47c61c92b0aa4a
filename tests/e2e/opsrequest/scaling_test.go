package opsrequest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

func withReplicas(n int32) func(*opsv1alpha1.EtcdOpsRequest) {
	return func(r *opsv1alpha1.EtcdOpsRequest) {
		r.Spec.HorizontalScaling = &opsv1alpha1.HorizontalScalingSpec{Replicas: n}
	}
}

// Members are added and removed while a client writes, and no write is lost. The newest members are removed, and a leader among them
// transfers leadership first.
func TestHorizontalScaling(t *testing.T) {
	controller := stage.Parallel(t, platform)
	tenant := newTenant(t, "ops-scale", 1, harness.Quick(1))
	c, err := tenant.DataStoreClient(t.Context())
	require.NoError(t, err)
	defer func() { _ = c.Close() }()
	for n, remedy := range map[int32]string{0: "use 1, 3, 5 or 7", 2: "use 1 or 3", 9: "use 1, 3, 5 or 7", -1: "use 1, 3, 5 or 7"} {
		r := request(t, tenant, opsv1alpha1.HorizontalScaling, withReplicas(n))
		await(t, tenant, r, opsv1alpha1.Denied)
		require.Contains(t, r.Status.Message, remedy)
	}

	stop := make(chan struct{})
	w := write(t, c, stop)
	oldest := map[int][]string{}
	for _, n := range []int32{3, 5, 3} {
		if n == 3 && oldest[5] != nil {
			for _, m := range membersOf(t, tenant) {
				if !slices.Contains(oldest[3], m.Name) {
					await(t, tenant, request(t, tenant, opsv1alpha1.MoveLeader, withMember(m.Name)), opsv1alpha1.Successful)
				}
			}
		}
		r := request(t, tenant, opsv1alpha1.HorizontalScaling, withReplicas(n))
		await(t, tenant, r, opsv1alpha1.Successful)
		names := []string{}
		for _, m := range membersOf(t, tenant) {
			require.True(t, m.Status.IsVoter)
			names = append(names, m.Name)
		}
		require.Len(t, names, int(n), "%+v", r.Status)
		if was := oldest[int(n)]; was != nil {
			require.ElementsMatch(t, was, names, "the newest members are removed")
			stage.RequireActions(t, controller, r, "scaling from 5 to 3", "ScaleDown EtcdCluster ops-scale/etcd")
		}
		oldest[int(n)] = names
		t.Logf("%d members: %s, longest gap between writes %d ms", n, r.Status.CompletedAt.Sub(r.Status.StartedAt.Time), w.gap.Swap(0))
	}
	close(stop)
	<-w.done
	t.Logf("%d writes acknowledged, %d refused", w.acked.Load(), w.refused.Load())
	read, err := c.Get(t.Context(), "/written/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	require.NoError(t, err)
	require.GreaterOrEqual(t, read.Count, w.acked.Load(), "an acknowledged write is lost")

	r := request(t, tenant, opsv1alpha1.HorizontalScaling, withReplicas(1))
	await(t, tenant, r, opsv1alpha1.Denied)
	require.Contains(t, r.Status.Message, "spec.allowDowntime")
}
