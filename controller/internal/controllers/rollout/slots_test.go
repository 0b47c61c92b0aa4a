package rollout

import (
	"testing"

	"github.com/stretchr/testify/require"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// After a start, controller-runtime queues all existing clusters at handler.LowPriority.
func TestAWaitingClusterDoesNotOvertakeThoseThatWereNeverReconciled(t *testing.T) {
	p := newPlatform(t)
	p.cluster("never-reconciled", opsv1alpha1.ChangesAutomatic, toVersion("3.6.16"))
	p.patched(opsv1alpha1.ChangesAutomatic, "waiting")

	result, err := p.Reconcile(t.Context(), ctrl.Request{NamespacedName: keyOf("waiting")})

	require.NoError(t, err)
	require.Empty(t, p.approved())
	require.Positive(t, result.RequeueAfter)
	require.Equal(t, new(handler.LowPriority), result.Priority)
}
