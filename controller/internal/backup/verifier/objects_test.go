package verifier

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// objectsOf returns the Objects of a fake store, and the location of an object in that store.
func objectsOf(t *testing.T, fakeStore http.Handler) (*Objects, location.Source) {
	t.Helper()
	front := httptest.NewServer(fakeStore)
	t.Cleanup(front.Close)
	v := &Objects{Reader: fake.NewClientBuilder().WithObjects(&corev1.Secret{
		Namespace: "tenant", Name: "creds",
		Data: map[string][]byte{etcdv1alpha2.AccessKeyIDKey: []byte("a"), etcdv1alpha2.SecretAccessKeyKey: []byte("s")},
	}).Build()}
	return v, location.Source{
		Endpoint: front.URL, Bucket: "b", Key: "x.db", ForcePathStyle: true, CredentialsSecretName: "creds"}
}

func TestOnlyTheOperatorCannotWriteToABucketThatRequiresChecksums(t *testing.T) {
	bucket := &s3.Versioned{}
	v, source := objectsOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "" {
			http.Error(w, "<Error><Code>InvalidRequest</Code></Error>", http.StatusBadRequest)
			return
		}
		bucket.ServeHTTP(w, r)
	}))

	require.NoError(t, v.CheckWritable(t.Context(), "tenant", source))
	require.ErrorIs(t, v.CheckOperatorCanWrite(t.Context(), "tenant", source), store.ErrChecksumRequired)
}

// A staged snapshot holds all data of a tenant, so a versioned bucket must not keep old versions of it.
func TestDiscardDeletesAllVersions(t *testing.T) {
	bucket := &s3.Versioned{}
	v, source := objectsOf(t, bucket)
	to, err := v.openStore(t.Context(), "tenant", source)
	require.NoError(t, err)
	key := artifact.PreparedKey(source.Key, "u")
	for range 2 { // as if a controller had been killed before it recorded the first upload
		require.NoError(t, to.Put(t.Context(), key, storetest.Content([]byte("all data"))))
	}
	require.NoError(t, v.Discard(t.Context(), "tenant", "u", source, key))
	_, data := bucket.Versions()
	require.Zero(t, data)
}
