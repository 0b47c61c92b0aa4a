package changelog_test

import (
	"context"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog/changelogtest"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

// versionedLog returns a log with three segments in a versioned bucket of a real server, and the proxy in front of it.
func versionedLog(t *testing.T) (*fixture, *envs3.Server, *envs3.Proxy) {
	options := envs3.Options{Dir: t.TempDir(), Binary: snapshots.Tool(t, "versitygw"), Locks: true}
	server, err := envs3.Start(t.Context(), options)
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	proxy, err := envs3.StartProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	bucket := storeAt(server, proxy.Endpoint)

	f := &fixture{t: t, Log: changelogtest.New(t, changelog.In(bucket, ""), identity, 10, second(10))}
	f.base = f.Base("first.db", checksum(1), 10, second(10))
	for n := int64(10); n < 40; n += 10 {
		f.Add(change(n+2), change(n+6))
		f.segments = append(f.segments, f.Flush(n+10, second(n+10)))
	}
	return f, server, proxy
}

func storeAt(server *envs3.Server, endpoint string) *s3.Store {
	return s3.New(s3.Config{
		Endpoint: endpoint, Bucket: server.Bucket, ForcePathStyle: true,
		AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey, MaxAttempts: 1,
	})
}

func hasQuery(method, parameter string) func(*http.Request) bool {
	return func(r *http.Request) bool { return r.Method == method && r.URL.Query().Has(parameter) }
}

// withEmptyListings simulates SeaweedFS 4.18 behind 1,000 delete markers, where a listing of objects is empty.
func withEmptyListings(t *testing.T, server *envs3.Server, endpoint string) *s3.Store {
	target, err := url.Parse(endpoint)
	require.NoError(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("list-type") {
			_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return storeAt(server, front.URL)
}

func TestALogIsReadAlthoughItsListingEndsEarly(t *testing.T) {
	f, server, proxy := versionedLog(t)
	require.NoError(t, server.Delete(t.Context(), "changelog/"+f.segments[2]))
	f.Dir = changelog.In(withEmptyListings(t, server, proxy.Endpoint), "")
	require.Equal(t, "11-20 21-30", f.ranges(), "a hidden segment is not listed")
	f.expect(nil, latest, 12, 16, 22, 26)

	listsVersions := hasQuery(http.MethodGet, "versions")
	proxy.Inject(envs3.Fault{Match: listsVersions, Status: http.StatusServiceUnavailable, Code: "SlowDown"})
	_, _, err := f.read(nil, latest)
	require.ErrorIs(t, err, store.ErrUnavailable)
}

func TestALogIsReadWithoutThePermissionToListVersions(t *testing.T) {
	f, _, proxy := versionedLog(t)
	listsVersions := hasQuery(http.MethodGet, "versions")
	proxy.Inject(envs3.Fault{Match: listsVersions, Status: http.StatusForbidden, Code: "AccessDenied"})
	f.expect(nil, latest, all...)
}

func TestMergingStopsWhileADeletionWouldOnlyHide(t *testing.T) {
	f, server, proxy := versionedLog(t)
	deletesVersion := hasQuery(http.MethodDelete, "versionId")
	allow := proxy.Inject(envs3.Fault{Match: deletesVersion, Status: http.StatusForbidden, Code: "AccessDenied"})
	progress, err := f.steps(0)
	require.NoError(t, err)
	require.True(t, progress.Blocked)

	for revision := int64(41); revision <= 43; revision++ {
		f.Add(change(revision))
		f.Flush(revision, second(revision))
	}
	progress, err = f.step(progress)
	require.NoError(t, err)
	require.True(t, progress.Blocked)
	require.Equal(t, "11-20 11-40 21-30 31-40 41-41 42-42 43-43", f.ranges(), "nothing is hidden or merged again")
	f.expect(&f.Head, latest, append(all, 41, 42, 43)...)

	allow()
	progress, err = f.steps(progress.From)
	require.NoError(t, err)
	require.False(t, progress.Blocked)
	for _, name := range f.segments {
		versions, err := server.Versions(t.Context(), "changelog/"+name)
		require.NoError(t, err)
		require.Empty(t, versions)
	}
	f.expect(&f.Head, latest, append(all, 41, 42, 43)...)
}

// repeatingLister is a fake store that lists each object twice.
type repeatingLister struct{ *storetest.Memory }

func (r repeatingLister) List(ctx context.Context, prefix string) iter.Seq2[store.Listed, error] {
	return func(yield func(store.Listed, error) bool) {
		for listed, err := range r.Memory.List(ctx, prefix) {
			for range 2 {
				if !yield(listed, err) {
					return
				}
			}
		}
	}
}

func TestASegmentThatIsListedTwiceIsNotDeleted(t *testing.T) {
	f := emptyLog(t)
	f.Add(change(12))
	f.Flush(20, second(20))
	f.Dir = changelog.In(repeatingLister{Memory: f.bucket}, "tenant-a/etcd")
	_, err := f.merge()
	require.NoError(t, err)
	f.expect(&f.Head, latest, 12)
}
