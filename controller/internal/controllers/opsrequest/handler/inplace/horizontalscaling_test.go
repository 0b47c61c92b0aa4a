package inplace

import (
	"fmt"
	"math/rand"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/opsrequest/handler"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/rolloutdiff"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

// scalingContext creates members with the given health, oldest first. Their names sort in the opposite order.
func scalingContext(from, to int, healthy ...bool) *handler.Context {
	h := &handler.Context{
		Replicas: from, Request: &opsv1alpha1.EtcdOpsRequest{
			Spec: opsv1alpha1.EtcdOpsRequestSpec{HorizontalScaling: &opsv1alpha1.HorizontalScalingSpec{Replicas: int32(to)}},
		},
	}
	cluster := builder.Cluster("tenant", "etcd").Build()
	for i, up := range healthy {
		m := builder.Member(cluster, fmt.Sprintf("etcd-%c", 'z'-i)).Voter().Ready().Build()
		m.CreationTimestamp = metav1.Unix(int64(i)*60, 0)
		one := &handler.Member{Member: rolloutdiff.MemberOf(m, &corev1.Pod{})}
		one.Answer = observed.MemberStatus{Queried: true, HasLeader: true}
		if !up {
			one.Answer = observed.MemberStatus{Queried: true, Error: "it does not answer"}
		}
		h.Members = append([]*handler.Member{one}, h.Members...)
	}
	return h
}

func TestNextScalingStep(t *testing.T) {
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
		{3, 1, []bool{true, false, true}, ""}, // the newest would be removed first, and leave one of two
		{4, 3, []bool{true, true, true, true}, "scaling from 4 to 3 members"},
	} {
		require.Equal(t, c.want, nextScalingStep(scalingContext(c.from, c.to, c.healthy...)), "%+v", c)
	}
}

func TestScalingExplainsEveryWait(t *testing.T) {
	rng := rand.New(rand.NewSource(1))
	for range 20_000 {
		healthy := make([]bool, 1+rng.Intn(7))
		for i := range healthy {
			healthy[i] = rng.Intn(3) > 0
		}
		h := scalingContext(1+rng.Intn(7), 1+2*rng.Intn(4), healthy...)
		for _, m := range h.Members {
			require.True(t, HorizontalScaling.Current(h, m) || HorizontalScaling.WaitingFor(h, m) != "")
		}
	}
}

func TestScalingDetectsAnotherWriterOfReplicas(t *testing.T) {
	h := scalingContext(3, 5, true, true, true)
	for was, others := range map[int32]map[int]bool{3: {3: false, 5: false, 1: true, 4: true}, 5: {5: false, 3: true}} {
		h.Request.Status.Replicas = was
		for size, undone := range others {
			h.Replicas = size
			require.Equal(t, undone, scalingOverruled(h) != "", "%d after %d", size, was)
		}
	}
}

// The value in Git would be restored immediately. A cluster whose Etcd no longer exists can be scaled manually.
func TestAnEtcdInGitIsScaledThere(t *testing.T) {
	name := metav1.ObjectMeta{Namespace: "tenant", Name: "etcd"}
	inGit := &gitopsv1alpha1.Etcd{ObjectMeta: name}
	inGit.Spec.Replicas = ptr.To[int32](5)
	h := scalingContext(5, 3, true, true, true, true, true)
	h.Cluster = &etcdv1alpha2.EtcdCluster{ObjectMeta: name}
	h.Cluster.Annotations = map[string]string{gitopsv1alpha1.AnnotationWrapper: ""}

	h.Uncached = deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(inGit).Build()}
	refusal, err := admitScaling(t.Context(), h)
	require.NoError(t, err)
	require.Equal(t, opsv1alpha1.ReasonFollowsGit, refusal.Reason)
	require.Contains(t, refusal.Message, "says 5: commit spec.replicas there")

	h.Uncached = deps.Uncached{Reader: fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()}
	refusal, err = admitScaling(t.Context(), h)
	require.NoError(t, err)
	require.Nil(t, refusal)
}
