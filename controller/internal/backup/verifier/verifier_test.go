package verifier

import (
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// The administrator's Secret is missing, so each error shows whether a copy was attempted.
func TestWithoutAnEtcdOnlyARestoreCopiesDedicatedCredentials(t *testing.T) {
	emptyCluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	v := &Verifier{Reader: emptyCluster, Credentials: &credentials.Copier{
		Client:          emptyCluster,
		Reader:          emptyCluster,
		DedicatedSource: types.NamespacedName{Namespace: "system", Name: "bucket"},
	}}
	var source location.Source
	source.CredentialsSecretName = credentials.DedicatedSecretName

	const attempted = "copy Secret system/bucket"
	require.ErrorContains(t, v.CheckWritable(t.Context(), "tenant", source), attempted)
	require.ErrorContains(t, v.fetchPrimary(t.Context(), "tenant", source, nil), attempted)
	require.ErrorContains(t, v.withPrimaryLog(t.Context(), "tenant", source, nil), attempted)

	const notAttempted = "was not found in this namespace"
	require.ErrorContains(t, v.Remove(t.Context(), "tenant", source), notAttempted)
	_, err := v.LogDirectory(t.Context(), "tenant", source)
	require.ErrorContains(t, err, notAttempted)
}
