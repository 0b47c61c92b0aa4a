package strategy

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	strategyv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/strategy/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// A class is corrected while the cached strategy is stale. The condition must be updated without another edit.
func TestStaleStrategyIsRequeued(t *testing.T) {
	s := &strategyv1alpha1.Etcd{
		Name: "s",
		Spec: strategyv1alpha1.EtcdSpec{Template: strategyv1alpha1.EtcdTemplate{
			Destination: strategyv1alpha1.EtcdDestination{S3: &strategyv1alpha1.EtcdS3{
				Endpoint: "https://s3.example", Bucket: "{{ .Parameters.bucket }}", Key: "{{ .Application.metadata.namespace }}/",
				CredentialsSecretRef: strategyv1alpha1.SecretRef{Name: "creds"},
			}},
		}},
	}
	class := &backupsv1alpha1.BackupClass{
		Name: "c",
		Spec: backupsv1alpha1.BackupClassSpec{Strategies: []backupsv1alpha1.BackupClassStrategy{{
			StrategyRef: backupstrategy.StrategyRef("s"), Application: backupsv1alpha1.ApplicationSelector{Kind: "Etcd"},
			Parameters: map[string]string{"bucket": "backups"},
		}}},
	}
	var cached *strategyv1alpha1.Etcd // nil: the cache has caught up
	c := interceptor.NewClient(fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(s, class).WithStatusSubresource(s).Build(),
		interceptor.Funcs{
			Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
				if strategy, ok := o.(*strategyv1alpha1.Etcd); ok && cached != nil {
					cached.DeepCopyInto(strategy)
					return nil
				}
				return c.Get(ctx, key, o, opts...)
			},
		})
	r := &Reconciler{Client: c}
	reconcile := func(bucket string) ctrl.Result {
		t.Helper()
		class.Spec.Strategies[0].Parameters = map[string]string{bucket: "backups"}
		require.NoError(t, c.Update(t.Context(), class))
		result, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s)})
		require.NoError(t, err)
		return result
	}
	ready := func() bool {
		t.Helper()
		require.NoError(t, c.Get(t.Context(), client.ObjectKeyFromObject(s), s))
		return meta.IsStatusConditionTrue(s.Status.Conditions, backupsv1alpha1.ConditionReady)
	}
	require.Zero(t, reconcile("bucket"))
	require.True(t, ready())
	before := s.DeepCopy()
	require.Zero(t, reconcile("bukket"))
	require.False(t, ready())

	cached = before
	require.Equal(t, statemachine.AfterConflict, reconcile("bucket").RequeueAfter)
	r = &Reconciler{Client: c} // as after a restart: it does not know what was written
	require.Equal(t, statemachine.AfterConflict, reconcile("bukket").RequeueAfter, "a conflict")
	cached = nil
	require.Zero(t, reconcile("bucket"))
	require.True(t, ready())
}
