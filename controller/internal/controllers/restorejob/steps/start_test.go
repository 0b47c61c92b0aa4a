package steps

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

func TestOnlyADelegateGetsTheFinalizerForItsResult(t *testing.T) {
	t.Parallel()
	const requester = "child/r"
	for name, isDelegate := range map[string]bool{backupsv1alpha1.DelegateName(requester): true, "a-copy": false} {
		job := &backupsv1alpha1.RestoreJob{}
		job.Namespace = "parent"
		job.Name = name
		job.Annotations = map[string]string{backupsv1alpha1.AnnotationRequester: requester}
		rc := &Context{Tools: &Tools{}, Job: job, Request: &Request{}}
		rc.Client = fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
		require.NoError(t, rc.Client.Create(t.Context(), job))

		require.NoError(t, addFinalizer(t.Context(), rc))
		require.Equal(t, isDelegate, slices.Contains(job.Finalizers, backupsv1alpha1.ResultFinalizer), name)
	}
}
