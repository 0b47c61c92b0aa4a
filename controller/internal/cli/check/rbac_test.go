package check

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/fleet/fleettest"
)

// The Deployment on the first page may be a tenant's, so its permissions say nothing about the controller's.
func TestRBACIsNotJudgedFromAnIncompleteListOfDeployments(t *testing.T) {
	errSecondPage := errors.New("the second page is unavailable")
	failSecondPage := func(
		ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption,
	) error {
		if (&client.ListOptions{}).ApplyOptions(opts).Continue != "" {
			return errSecondPage
		}
		err := c.List(ctx, list, opts...)
		list.SetContinue("second")
		return err
	}
	ignoreReviews := func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error { return nil }
	c := fleettest.Builder().
		WithObjects(deployment(controllerName, "etcd-controller:v1")).
		WithInterceptorFuncs(interceptor.Funcs{List: failSecondPage, Create: ignoreReviews}).
		Build()

	r := &result{}
	err := newChecker(t.Context(), c, fleettest.Source(c), "").checkRBAC(t.Context(), r)
	require.ErrorIs(t, err, errSecondPage)
	require.Empty(t, r.Failures)
}
