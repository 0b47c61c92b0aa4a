package horizontalscaling

import (
	"fmt"
	"math/rand"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/specdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
)

// world has members of which each is healthy or not, the oldest first; their names tell nothing of their age.
func world(from, to int, healthy ...bool) *handler.Context {
	w := &handler.Context{Size: from, Request: &opsv1alpha1.EtcdOpsRequest{Spec: opsv1alpha1.EtcdOpsRequestSpec{HorizontalScaling: &opsv1alpha1.HorizontalScalingSpec{Replicas: int32(to)}}}}
	for i, up := range healthy {
		m := &etcdv1alpha2.EtcdMember{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("etcd-%c", 'z'-i), CreationTimestamp: metav1.Unix(int64(i)*60, 0)}}
		m.Status.IsVoter = true
		m.Status.Conditions = []metav1.Condition{{Type: etcdv1alpha2.ConditionReady, Status: metav1.ConditionTrue}}
		one := &handler.Member{Member: specdiff.Member{EtcdMember: m, Pod: &corev1.Pod{}}, Answer: observed.Answer{Asked: true, HasLeader: true}}
		if !up {
			one.Answer = observed.Answer{Asked: true, Error: "it does not answer"}
		}
		w.Members = append([]*handler.Member{one}, w.Members...)
	}
	return w
}

func TestDue(t *testing.T) {
	for _, c := range []struct {
		from, to int
		healthy  []bool
		want     string
	}{
		{1, 3, []bool{true}, "scaling from 1 to 3 members"},
		{3, 7, []bool{true, true, true}, "scaling from 3 to 5 members"},
		{3, 5, []bool{true, true, false}, ""},
		{3, 5, []bool{true, true}, ""},
		{5, 5, []bool{true, true, true}, ""},
		{5, 1, []bool{true, true, true, true, true}, "scaling from 5 to 3 members"},
		{5, 3, []bool{true, true, true, false, false}, "scaling from 5 to 3 members"},
		{5, 3, []bool{true, true, false, true, true}, ""},
		{5, 3, []bool{true, true, true, false}, "scaling from 5 to 3 members"},
		{3, 1, []bool{true, true, true}, "scaling from 3 to 1 members"},
		{3, 1, []bool{true, false, true}, ""}, // the newest would go first, and leave one of two
		{4, 3, []bool{true, true, true, true}, "scaling from 4 to 3 members"},
	} {
		require.Equal(t, c.want, due(world(c.from, c.to, c.healthy...)), "%+v", c)
	}
}

// Where a member is not done and nothing is told to wait for, requests restart it. That never happens here.
func TestNobodyIsRestarted(t *testing.T) {
	rng := rand.New(rand.NewSource(1))
	for range 20_000 {
		healthy := make([]bool, 1+rng.Intn(7))
		for i := range healthy {
			healthy[i] = rng.Intn(3) > 0
		}
		w := world(1+rng.Intn(7), 1+2*rng.Intn(4), healthy...)
		for _, m := range w.Members {
			require.True(t, Operation.Current(w, m) || Operation.Awaits(w, m) != "")
		}
	}
}

func TestOverruled(t *testing.T) {
	w := world(3, 5, true, true, true)
	for was, others := range map[int32]map[int]bool{3: {3: false, 5: false, 1: true, 4: true}, 5: {5: false, 3: true}} {
		w.Request.Status.Replicas = was
		for size, undone := range others {
			w.Size = size
			require.Equal(t, undone, overruled(w) != "", "%d after %d", size, was)
		}
	}
}
