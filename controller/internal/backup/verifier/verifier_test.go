package verifier

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/credentials"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps"
)

// The administrator's Secret is missing, so each error shows whether a copy was attempted.
func TestWithoutAnEtcdOnlyARestoreCopiesDedicatedCredentials(t *testing.T) {
	emptyCluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).Build()
	v := &Verifier{Reader: emptyCluster, Credentials: &credentials.Copier{
		Client:          emptyCluster,
		Reader:          deps.Uncached{Reader: emptyCluster},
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

func TestARejectedCopyOfCredentialsNamesItsSource(t *testing.T) {
	fakeStore := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Amz-Request-Id", "1")
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte("<Error><Code>InvalidAccessKeyId</Code></Error>"))
	}))
	defer fakeStore.Close()
	const name = credentials.DedicatedSecretName
	source := location.Source{
		Endpoint: fakeStore.URL, Bucket: "b", ForcePathStyle: true, CredentialsSecretName: name}
	message := func(labels map[string]string) string {
		secret := &corev1.Secret{
			Namespace: "tenant", Name: name, Labels: labels,
			Data: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("id"), "AWS_SECRET_ACCESS_KEY": []byte("wrong")},
		}
		v := &Objects{Reader: fake.NewClientBuilder().WithObjects(secret).Build()}
		err := v.CheckExists(t.Context(), "tenant", source, snapshotinfo.StagedSnapshot{Key: "x.db"})
		require.ErrorContains(t, err, name)
		return err.Error()
	}

	const chartValue = "controller.dedicatedCredentialsSource"
	require.Contains(t, message(credentials.LabelsOfCopy(name)), chartValue)
	require.NotContains(t, message(nil), chartValue, "a user's own Secret has no source")
}
