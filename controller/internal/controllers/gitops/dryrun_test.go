package gitops

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	gitopsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/gitops/v1alpha1"
)

func tolerate(e *gitopsv1alpha1.Etcd) {
	e.Spec.Tolerations = []corev1.Toleration{{Key: "pool", Value: "etcd"}}
}

// pruneTolerations makes the fake API server treat EtcdClusters as the CRD of operator v0.5.6 does.
func (p *fakePlatform) pruneTolerations() {
	prune := func(o client.Object) client.Object {
		if cluster, ok := o.(*unstructured.Unstructured); ok {
			unstructured.RemoveNestedField(cluster.Object, "spec", "tolerations")
		}
		return o
	}
	p.reconciler.Client = interceptor.NewClient(p.Client.(client.WithWatch), interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return c.Create(ctx, prune(o), opts...)
		},
		Patch: func(
			ctx context.Context, c client.WithWatch, o client.Object, patch client.Patch, opts ...client.PatchOption,
		) error {
			return c.Patch(ctx, prune(o), patch, opts...)
		},
	})
}

func TestCommittedTolerationsReachTheCluster(t *testing.T) {
	p := running(t, newEtcd(3, nil))
	require.Equal(t, gitopsv1alpha1.ReasonCurrent, p.commit(tolerate).Reason)
	require.Len(t, p.cluster().Spec.Tolerations, 1)

	ready := p.commit(func(e *gitopsv1alpha1.Etcd) { e.Spec.Tolerations[0].Effect = "Never" })
	require.Equal(t, gitopsv1alpha1.ReasonSpecRefused, ready.Reason)
	require.Contains(t, ready.Message, "spec.tolerations[0].effect")
}

func TestAFieldThatTheOperatorLacksIsRefused(t *testing.T) {
	p := running(t, newEtcd(3, nil))
	p.pruneTolerations()
	ready := p.commit(tolerate)
	require.Equal(t, gitopsv1alpha1.ReasonSpecRefused, ready.Reason)
	require.Contains(t, ready.Message, "spec.tolerations is set")

	e := newEtcd(3, nil)
	tolerate(e)
	p = newFakePlatform(t, e)
	p.pruneTolerations()
	require.Contains(t, p.settle().Message, "spec.tolerations is set")
	require.True(t, apierrors.IsNotFound(p.Get(t.Context(), etcdKey, &etcdv1alpha2.EtcdCluster{})))
}
