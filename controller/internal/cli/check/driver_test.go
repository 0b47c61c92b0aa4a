package check

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

func TestARestoreFindsTheBuiltInDriverInTheConfiguredNamespace(t *testing.T) {
	for leaseNamespace, refused := range map[string]bool{
		"configured":               true,
		cozystack.DefaultNamespace: true,
		"unrelated":                false,
	} {
		t.Run(leaseNamespace, func(t *testing.T) {
			controller := deployment(controllerName, "etcd-controller:v1", "--stock-driver-namespace=configured")
			lease := &coordinationv1.Lease{
				Namespace: leaseNamespace, Name: cozystack.LeaseName,
				Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: fleettest.Now}},
			}
			c := fleettest.Builder().WithObjects(controller, lease).Build()

			err := RestoreDriver(t.Context(), c, &backupsv1alpha1.Backup{}, fleettest.Now)
			if refused {
				require.ErrorContains(t, err, restorePolicy+" is not in effect")
			} else {
				require.NoError(t, err)
			}
		})
	}
}

func TestARestoreNeedsNoPermissionToListDeployments(t *testing.T) {
	forbidDeployments := func(
		ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption,
	) error {
		if _, isDeployments := list.(*appsv1.DeploymentList); isDeployments {
			return apierrors.NewForbidden(appsv1.Resource("deployments"), "", errors.New("denied by the test"))
		}
		return c.List(ctx, list, opts...)
	}
	c := fleettest.Builder().WithInterceptorFuncs(interceptor.Funcs{List: forbidDeployments}).Build()
	require.NoError(t, RestoreDriver(t.Context(), c, &backupsv1alpha1.Backup{}, fleettest.Now))
}
