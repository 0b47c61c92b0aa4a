package s3

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnUnusedStoreClosesItsConnection(t *testing.T) {
	t.Parallel()
	var closed atomic.Bool
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) { closed.Store(state == http.StateClosed) }
	server.Start()
	defer server.Close()
	s := New(Config{Endpoint: server.URL, Bucket: "bucket", ForcePathStyle: true, AccessKeyID: "id", SecretAccessKey: "secret"})
	_, _ = s.Head(t.Context(), "key") // only the connection matters
	require.Eventually(t, closed.Load, 20*time.Second, 100*time.Millisecond)
}
