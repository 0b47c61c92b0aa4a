package changelogwriter

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// BenchmarkMerging gives 1,000 logs on one endpoint an hour of segments each, and makes all due at once. The writer's merger has no
// backlog if it merges them within that hour. The store is in memory, and each request takes 25 ms.
func BenchmarkMerging(b *testing.B) {
	const etcds, segments, changes, delay = 1000, 60, 3, 25 * time.Millisecond
	logs := make([]*tenantLog, etcds)
	for i := range logs {
		logs[i] = newTenantLog(b, "s3", delay, segments, changes)
	}
	m := startMerger(b.Context())
	began := time.Now().Add(time.Second)
	m.nextDue = func(string) time.Time {
		if time.Now().Before(began) {
			return began
		}
		return began.Add(mergeInterval)
	}
	for _, l := range logs {
		l.schedule(m, 0)
	}
	time.Sleep(time.Until(began))
	backlog := etcds
	for backlog > 0 && time.Since(began) < mergeInterval {
		time.Sleep(100 * time.Millisecond)
		backlog, _ = m.backlog()
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-for-an-hour")
	b.ReportMetric(float64(backlog), "backlog")
	var requests int64
	for _, l := range logs {
		require.Equal(b, 1, l.segments())
		require.Equal(b, segments*changes, countChanges(b, l.Dir, l.Keys, l.Head))
		requests += l.bucket.requests.Load()
	}
	b.ReportMetric(float64(requests)/etcds, "requests/etcd")
}

func countChanges(b *testing.B, a changelog.Archive, keys changelog.Keys, head changelog.Head) (n int) {
	base := changelog.Base{Identity: head.Identity, Revision: head.Start}
	latest := changelog.Target{Latest: true}
	_, err := changelog.Read(b.Context(), a, keys, head.Namespace, base, &head, latest, func(changelog.Revision) error {
		n++
		return nil
	})
	require.NoError(b, err)
	return n
}

// meter counts the requests and the bytes of their bodies, between the S3 client and a server.
type meter struct {
	mu             sync.Mutex
	requests       map[string]int
	sent, received int64
}

func (m *meter) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	response.Body = io.NopCloser(strings.NewReader(string(body)))
	kind := r.Method
	if q := r.URL.Query(); q.Has("list-type") || q.Has("versions") || q.Has("uploads") {
		kind = "LIST"
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests[kind]++
	m.sent = m.sent + max(r.ContentLength, 0)
	m.received = m.received + int64(len(body))
	return response, err
}

func (m *meter) report(b *testing.B, what string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	b.Logf("%s: %v, sent %.2f MB, received %.2f MB", what, m.requests, float64(m.sent)/1e6, float64(m.received)/1e6)
	m.requests = map[string]int{}
	m.sent = 0
	m.received = 0
}

// BenchmarkDailyCost writes and merges a day of one log with the default flush interval, through the S3 client and a real server.
// It also counts a month of Backups and their copies.
func BenchmarkDailyCost(b *testing.B) {
	b.Run("month", benchmarkMonth)
	for _, c := range []struct {
		changes   int // in a minute
		versioned bool
	}{{1, false}, {180, false}, {1, true}} {
		b.Run(fmt.Sprintf("changes=%d/versioned=%t", c.changes, c.versioned), func(b *testing.B) {
			m, config := meteredBucket(b, c.versioned)
			l := newLog(b, changelog.In(s3.New(config), "tenant-a/etcd"))
			steps := startMerger(b.Context()).steps
			p := changelog.Progress{}
			for range 24 {
				write(l, 60, c.changes)
				for p.More = true; p.More; {
					var err error
					p, err = steps.Step(b.Context(), l.Dir, l.Signer, l.Keys, l.Head, p)
					require.NoError(b, err)
				}
			}
			m.report(b, "writing and merging")
			require.Equal(b, 24*60*c.changes, countChanges(b, l.Dir, l.Keys, l.Head))
			m.report(b, "reading the day")
			var segments, size int64
			for s, err := range changelog.Segments(b.Context(), l.Dir, l.Keys, l.Head.LogID) {
				require.NoError(b, err)
				segments = segments + 1
				size = size + s.Size
			}
			b.ReportMetric(float64(segments), "segments")
			b.ReportMetric(float64(size)/1e6, "stored-MB")
		})
	}
}

func meteredBucket(b *testing.B, versioned bool) (*meter, s3.Config) {
	options := envs3.Options{Dir: b.TempDir(), Binary: snapshots.Tool(b, "versitygw"), Locks: versioned}
	server, err := envs3.Start(b.Context(), options)
	require.NoError(b, err)
	b.Cleanup(server.Stop)
	target, err := url.Parse(server.Endpoint)
	require.NoError(b, err)
	m := &meter{requests: map[string]int{}}
	front := httptest.NewServer(&httputil.ReverseProxy{Transport: m, Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host
	}})
	b.Cleanup(front.Close)
	return m, s3.Config{
		Endpoint: front.URL, Bucket: server.Bucket, ForcePathStyle: true, AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey,
	}
}
