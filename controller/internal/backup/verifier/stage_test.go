package verifier

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/tests/env/etcdserver"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

func tools(t *testing.T) string {
	t.Helper()
	return filepath.Dir(snapshots.Tool(t, "etcd-3.6.11"))
}

func snapshot(t *testing.T) []byte {
	t.Helper()
	server, err := etcdserver.Start(t.Context(), filepath.Join(tools(t), "etcd-3.6.11"), filepath.Join(t.TempDir(), "data"))
	require.NoError(t, err)
	defer server.Stop()
	_, err = server.Put(t.Context(), "/key", "value")
	require.NoError(t, err)
	body, err := server.Snapshot(t.Context())
	require.NoError(t, err)
	defer func() { _ = body.Close() }()
	content, err := io.ReadAll(body)
	require.NoError(t, err)
	return content
}

// The object store does not answer the upload until a second snapshot has been verified.
func TestSlowUploadDoesNotBlockVerification(t *testing.T) {
	content := snapshot(t)
	uploading, verified := make(chan struct{}), make(chan struct{})
	var stored atomic.Int64
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		switch {
		case r.Method == http.MethodPut:
			size, _ := io.Copy(io.Discard, r.Body)
			stored.Store(size)
			close(uploading)
			<-verified
		case r.URL.Path == "/b/x.db":
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
		default:
			http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(make([]byte, stored.Load())))
		}
	}))
	defer store.Close()
	scratch, err := artifact.NewScratch(t.TempDir(), 0, 1)
	require.NoError(t, err)
	keys := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: "tenant", Name: "keys"},
		Data: map[string][]byte{
			etcdv1alpha2.AccessKeyIDKey: []byte("tenant-key"), etcdv1alpha2.SecretAccessKeyKey: []byte("tenant-secret"),
		},
	}
	v := &Verifier{Reader: fake.NewClientBuilder().WithObjects(keys).Build(), Scratch: scratch, Tools: artifact.Tools{Dir: tools(t)}}
	source := location.Source{S3Object: backupstrategy.S3Object{
		Endpoint: store.URL, Bucket: "b", Key: "x.db", ForcePathStyle: true, CredentialsSecretName: "keys", SizeBytes: int64(len(content)),
	}}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // ends a test that fails
	defer cancel()
	first, err := v.Verify(ctx, "tenant", source, Login{})
	require.NoError(t, err)
	first.Minor = "3.6"

	ended := make(chan error, 1)
	go func() {
		prepared, err := v.Stage(ctx, "tenant", "uid", source, first, StagedSnapshot{Key: artifact.PreparedKey(source.Key, "uid"), Bump: 1000})
		if err == nil && prepared.SizeBytes != stored.Load() {
			err = io.ErrShortWrite
		}
		ended <- err
	}()
	select {
	case <-uploading:
	case err := <-ended:
		require.NoError(t, err)
	}
	_, err = v.Verify(ctx, "tenant", source, Login{})
	close(verified)
	require.NoError(t, err)
	require.NoError(t, <-ended)
}
