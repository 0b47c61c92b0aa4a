package workerjobs

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

func TestThePolicyIsFoundBehindAnAllowListOfRegistries(t *testing.T) {
	f := newFixture(t, "")
	job := f.newJob(needs)
	allowed := job.Spec.Template.Spec.Containers[0].Image

	fakeAllowList := func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
		if o.(*batchv1.Job).Spec.Template.Spec.Containers[0].Image != allowed {
			cause := errors.New("the registry is not allowed")
			return apierrors.NewForbidden(batchv1.Resource("jobs"), o.GetName(), cause)
		}
		return c.Create(ctx, o, opts...)
	}
	f.Client = interceptor.NewClient(f.controller, interceptor.Funcs{Create: fakeAllowList})
	require.NoError(t, f.checkPolicy(t.Context(), job))
}
