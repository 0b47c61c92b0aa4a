package marks

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// The annotation is a sample of format 17. Do not update it.
func TestAStoredMarkNamesItsHolderAndItsControlPlanes(t *testing.T) {
	namespace := &corev1.Namespace{Name: "tenant-b", Annotations: map[string]string{
		"restoring.cozy-etcd.io/1f0c": "RestoreJob tenant-a/undo kubernetes-dev kubernetes-prod",
	}}
	holder := Holder{Namespace: "tenant-a", Claim: lock.Claim{Kind: "RestoreJob", Name: "undo", UID: "1f0c"}}
	require.Equal(t, []Holder{holder}, HoldersOf(namespace))

	reader := deps.Uncached{Reader: fake.NewClientBuilder().WithObjects(namespace).Build()}
	marked, _, err := Find(t.Context(), reader, holder, []string{"tenant-b/kubernetes-dev", "tenant-b/kubernetes-prod"})
	require.NoError(t, err)
	require.Equal(t, []string{"tenant-b"}, marked)
}
