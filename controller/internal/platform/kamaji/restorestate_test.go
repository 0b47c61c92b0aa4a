package kamaji

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestOnlyTheOwnerSaysWhetherCozystacksRestoreHasFinished(t *testing.T) {
	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("a tenant"))
	for name, c := range map[string]struct {
		finished bool
		replicas int32
		readErr  error
		want     bool
	}{
		"unfinished":                       {want: true},
		"unfinished, but started manually": {replicas: 2, want: true},
		"finished":                         {finished: true, replicas: 2},
		"finished, and scaled to zero":     {finished: true},
		"unfinished, for a tenant":         {readErr: forbidden, want: true},
		"finished, for a tenant":           {finished: true, replicas: 2, readErr: forbidden},
		"finished, without Cluster API":    {finished: true, replicas: 2, readErr: &meta.NoKindMatchError{}},
	} {
		tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "kube"}
		cluster := fake.NewClientBuilder().WithObjects(builder.RestoredByCozystack(tcp, c.finished))
		tcp.Spec.ControlPlane.Deployment.Replicas = &c.replicas
		if c.readErr != nil {
			cluster.WithInterceptorFuncs(interceptor.Funcs{
				Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
					return c.readErr
				},
			})
		}
		state, err := RestoreStateOf(t.Context(), cluster.Build(), tcp)
		require.NoError(t, err, name)
		require.Equal(t, c.want, state.HalfRestored(), name)
	}
}
