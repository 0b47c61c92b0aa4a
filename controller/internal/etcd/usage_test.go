package etcd

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUsageIsWhatTheMemberReports(t *testing.T) {
	c, target := serve(t, t.TempDir(), "--quota-backend-bytes=67108864")
	status, err := c.Status(t.Context(), c.Endpoints()[0])
	require.NoError(t, err)
	usage, err := NetDialer{}.Usage(t.Context(), target)
	require.NoError(t, err)
	require.EqualValues(t, 64<<20, usage.Quota)
	require.InDelta(t, status.DbSize, usage.DBSize, 32<<10, "etcd may still be committing its first entries")
	require.Positive(t, usage.DBInUse)
	require.Greater(t, usage.Memory, int64(1<<20))
}

func TestUsageRejectsWhatEtcdWouldNotSend(t *testing.T) {
	const valid = "etcd_mvcc_db_total_size_in_bytes 2.048e+06\netcd_mvcc_db_total_size_in_use_in_bytes 1000\n" +
		"etcd_server_quota_backend_bytes 4e+06\ngo_memstats_heap_released_bytes 30\ngo_memstats_sys_bytes 100\n"
	var requests atomic.Int32
	read := func(status int, body string) (Usage, error) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(status)
			_, _ = w.Write([]byte(body))
		}))
		defer server.Close()
		return NetDialer{}.Usage(t.Context(), Target{Host: "127.0.0.1", Port: server.Listener.Addr().(*net.TCPAddr).Port})
	}
	_, err := read(http.StatusFound, valid)
	require.ErrorContains(t, err, "status 302")
	require.EqualValues(t, 1, requests.Load(), "a redirect is not followed")

	usage, err := read(http.StatusOK, valid)
	require.NoError(t, err)
	require.Equal(t, Usage{DBSize: 2048000, DBInUse: 1000, Quota: 4000000, Memory: 70}, usage)
	for _, value := range []string{"NaN", "+Inf", "-1", "0", "1e300", "many"} {
		_, err := read(http.StatusOK, strings.Replace(valid, "4e+06", value, 1))
		require.ErrorContains(t, err, "the metrics lack", value)
	}
	_, err = read(http.StatusOK, strings.Repeat("# padding\n", maxMetricsBytes/10+1)+valid)
	require.ErrorContains(t, err, "the metrics lack", "reading stops at the limit")
}
