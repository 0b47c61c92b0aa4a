package backupmirror

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

func TestOnlyBackupsWhoseRecordsMayChangeAreEnqueued(t *testing.T) {
	fakeCache := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	r := &Reconciler{Client: fakeCache, Cached: deps.Cached{Reader: fakeCache}}
	b := &metav1.PartialObjectMetadata{Namespace: "a", Name: "nightly"}
	require.Empty(t, r.requestIfUnsettled(t.Context(), b), "there is no mirror")

	labeled := b.DeepCopy()
	labeled.Labels = map[string]string{mirrorv1alpha1.LabelMirror: mirrorv1alpha1.StatePending}
	require.Len(t, r.requestIfUnsettled(t.Context(), labeled), 1, "its mirror was deleted")

	require.NoError(t, fakeCache.Create(t.Context(), &mirrorv1alpha1.BackupMirror{Name: "m"}))
	require.Len(t, r.requestIfUnsettled(t.Context(), b), 1, "a mirror may select it")

	r.Client = fake.NewClientBuilder().WithScheme(runtime.NewScheme()).Build()
	require.Len(t, r.requestIfUnsettled(t.Context(), b), 1, "the mirrors cannot be listed")
}
