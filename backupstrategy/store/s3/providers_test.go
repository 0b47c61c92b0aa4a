package s3_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
)

// These tests run a real server, behind a proxy that simulates the behaviour of another provider.

// behindProxy returns a Store that makes each request once, and the proxy that it uses.
func behindProxy(t *testing.T, server *envs3.Server) (*s3.Store, *envs3.Proxy) {
	t.Helper()
	proxy, err := envs3.StartProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	c := config(server)
	c.Endpoint = proxy.Endpoint
	c.MaxAttempts = 1
	return s3.New(c), proxy
}

func hasQuery(method, parameter string) func(*http.Request) bool {
	return func(r *http.Request) bool { return r.Method == method && r.URL.Query().Has(parameter) }
}

func requireNoVersions(t *testing.T, server *envs3.Server, prefix string) {
	t.Helper()
	for listed, err := range s3.New(config(server)).ListVersions(t.Context(), prefix) {
		require.NoError(t, err)
		require.Fail(t, "a version remains", listed.Key)
	}
}

func TestTakesDoesNotDependOnHowAWrongChecksumIsReported(t *testing.T) {
	server := serveWith(t, envs3.Options{Locks: true})
	s, proxy := behindProxy(t, server)
	for code, status := range map[string]int{"InvalidDigest": 400, "InternalError": 500} {
		proxy.Inject(envs3.Fault{Status: status, Code: code, Times: 1})
		require.NoError(t, s.Takes(t.Context(), "k"), code)
		requireNoVersions(t, server, "")
	}

	remove := proxy.Inject(envs3.Fault{Status: 400, Code: "InvalidDigest"})
	require.ErrorIs(t, s.Takes(t.Context(), "k"), store.ErrRefused, "the store rejects correct checksums too")
	remove()

	proxy.Inject(envs3.Fault{Status: 400, Code: "InvalidDigest", Times: 1})
	proxy.Inject(envs3.Fault{Match: func(r *http.Request) bool { return r.Method == http.MethodDelete }, Status: 403, Code: "AccessDenied"})
	require.NoError(t, s.Takes(t.Context(), "k"), "writing needs no permission to delete")
}

// Ceph denies the reading of a missing key to credentials that may list only a prefix.
func TestAListingDecidesWhetherADeniedKeyExists(t *testing.T) {
	ctx := t.Context()
	server := serveWith(t, envs3.Options{Locks: true})
	s, proxy := behindProxy(t, server)
	for _, key := range []string{"present", "absent.json", "hidden"} {
		require.NoError(t, server.Put(ctx, key, []byte("x"), nil))
	}
	require.NoError(t, server.Delete(ctx, "hidden"))
	for _, method := range []string{http.MethodHead, http.MethodGet} {
		proxy.Inject(envs3.Fault{Match: envs3.Object(method, "present"), Status: 403, Code: "AccessDenied"})
		proxy.Inject(envs3.Fault{Match: envs3.Object(method, "absent"), Status: 403, Code: "AccessDenied"})
		proxy.Inject(envs3.Fault{Match: envs3.Object(method, "hidden"), Status: 403, Code: "AccessDenied", Times: 1})
	}

	_, err := s.Head(ctx, "absent")
	require.ErrorIs(t, err, store.ErrNotFound)
	require.NotErrorIs(t, err, store.ErrForbidden)
	_, err = s.Get(ctx, "absent", store.Range{})
	require.ErrorIs(t, err, store.ErrNotFound)

	_, err = s.Head(ctx, "absent")
	require.ErrorIs(t, err, store.ErrMissingKeyDenied, "the operator does not list")

	_, err = s.Head(ctx, "present")
	require.ErrorIs(t, err, store.ErrForbidden)
	require.NotContains(t, err.Error(), "s3:ListBucket")

	require.NoError(t, s.Purge(ctx, "hidden"))
	requireNoVersions(t, server, "hidden")

	proxy.Inject(envs3.Fault{Match: hasQuery(http.MethodGet, "list-type"), Status: 503, Code: "SlowDown"})
	_, err = s.Head(ctx, "absent")
	require.ErrorIs(t, err, store.ErrUnavailable)
}

func TestPurgeReportsAnOutageAsTemporary(t *testing.T) {
	ctx := t.Context()
	server := serveWith(t, envs3.Options{Locks: true})
	s, proxy := behindProxy(t, server)
	for name, request := range map[string]func(*http.Request) bool{
		"deleting a version":        hasQuery(http.MethodDelete, "versionId"),
		"reading the version":       func(r *http.Request) bool { return r.Method == http.MethodHead },
		"finding the delete marker": hasQuery(http.MethodGet, "versions"),
	} {
		t.Run(name, func(t *testing.T) {
			key := strings.ReplaceAll(name, " ", "-")
			require.NoError(t, s.Put(ctx, key, storetest.Content([]byte("x"))))
			require.NoError(t, s.Delete(ctx, key))
			require.NoError(t, s.Put(ctx, key, storetest.Content([]byte("y"))))
			proxy.Inject(envs3.Fault{Match: request, Status: 503, Code: "SlowDown", Times: 1})
			err := s.Purge(ctx, key)
			require.ErrorIs(t, err, store.ErrUnavailable)
			require.NotErrorAs(t, err, new(*store.HiddenError))
			require.NoError(t, s.Purge(ctx, key))
			requireNoVersions(t, server, key)
		})
	}
}

func TestPurgeReportsAnObjectThatItMayNotReadAsHidden(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		server := serveWith(t, envs3.Options{Locks: versioned})
		s, proxy := behindProxy(t, server)
		require.NoError(t, server.Put(t.Context(), "k", []byte("x"), nil))
		for _, method := range []string{http.MethodHead, http.MethodGet} {
			proxy.Inject(envs3.Fault{Match: envs3.Object(method, "k"), Status: 403, Code: "AccessDenied"})
		}

		err := s.Purge(t.Context(), "k")
		if versioned {
			require.ErrorAs(t, err, new(*store.HiddenError))
			require.ErrorContains(t, err, "s3:GetObject")
		} else {
			require.NoError(t, err)
		}
		_, err = s3.New(config(server)).Head(t.Context(), "k")
		require.ErrorIs(t, err, store.ErrNotFound)
	}
}

// withoutTokens simulates a store whose truncated pages do not say where the next one starts.
func withoutTokens(t *testing.T, server *envs3.Server) *s3.Store {
	t.Helper()
	tokens := regexp.MustCompile(`<Next\w+>[^<]*</Next\w+>`)
	forward := proxyHandler(t, server, func(http.ResponseWriter, *http.Request) bool { return false })
	c := config(server)
	c.Endpoint = startProxy(t, server, func(w http.ResponseWriter, r *http.Request) bool {
		response := httptest.NewRecorder()
		forward.ServeHTTP(response, r)
		page := tokens.ReplaceAllString(response.Body.String(), "")
		// Each page is cut after its second object.
		if objects := strings.SplitAfter(page, "</Contents>"); len(objects) > 3 {
			page = objects[0] + objects[1] + objects[len(objects)-1]
			page = strings.Replace(page, "<IsTruncated>false", "<IsTruncated>true", 1)
		}
		_, _ = io.WriteString(w, page)
		return true
	}).String()
	return s3.New(c)
}

func TestATruncatedListingWithoutATokenContinuesAfterItsLastKey(t *testing.T) {
	server := serve(t)
	want := []string{"log/1", "log/2", "log/3", "log/4", "log/5"}
	for _, key := range want {
		require.NoError(t, server.Put(t.Context(), key, []byte("x"), nil))
	}
	var got []string
	for listed, err := range withoutTokens(t, server).List(t.Context(), "log/") {
		require.NoError(t, err)
		got = append(got, listed.Key)
	}
	require.Equal(t, want, got)
}

func TestAListingThatDoesNotAdvanceFails(t *testing.T) {
	for name, content := range map[string]string{
		"no objects":     "<Version><Key>a</Key></Version>",
		"the same page":  "<Contents><Key>a</Key></Contents><Version><Key>a</Key></Version>",
		"the same token": "<NextContinuationToken>t</NextContinuationToken><NextKeyMarker>a</NextKeyMarker>",
	} {
		t.Run(name, func(t *testing.T) {
			requests := 0
			s := fakeStore(t, func(w http.ResponseWriter, _ *http.Request) {
				requests++
				if requests > 20 { // ends a listing that would never end
					w.WriteHeader(http.StatusTeapot)
					return
				}
				_, _ = io.WriteString(w, "<Result><IsTruncated>true</IsTruncated>"+content+"</Result>")
			})
			var last error
			for _, err := range s.List(t.Context(), "") {
				last = err
			}
			require.ErrorIs(t, last, store.ErrUnavailable)
			for _, versions := range []bool{false, true} {
				_, err := s.ListDirectories(t.Context(), "", versions)
				require.ErrorIs(t, err, store.ErrUnavailable)
			}
		})
	}
}

func TestHeadIsRepeatedIfTheObjectCanBeRead(t *testing.T) {
	server := serve(t)
	s, proxy := behindProxy(t, server)
	for key, content := range map[string]string{"full": "content", "empty": ""} {
		require.NoError(t, server.Put(t.Context(), key, []byte(content), nil))
		proxy.Inject(envs3.Fault{Match: envs3.Object(http.MethodHead, key), Status: 404, Times: 1})
		info, err := s.Head(t.Context(), key)
		require.NoError(t, err, key)
		require.EqualValues(t, len(content), info.Size)

		proxy.Inject(envs3.Fault{Match: envs3.Object(http.MethodHead, key), Status: 404})
		_, err = s.Head(t.Context(), key)
		require.ErrorIs(t, err, store.ErrUnavailable, key)
	}
}

func TestTakesLeavesNoVersionOnAStoreThatIgnoresChecksums(t *testing.T) {
	server := serveWith(t, envs3.Options{Locks: true})
	// The proxy acknowledges the wrong checksum, and the test stores the byte as such a store would.
	require.NoError(t, server.Put(t.Context(), "k", []byte("x"), nil))
	acknowledgePut := func(_ http.ResponseWriter, r *http.Request) bool { return r.Method == http.MethodPut }
	c := config(server)
	c.Endpoint = startProxy(t, server, acknowledgePut).String()

	require.NoError(t, s3.New(c).Takes(t.Context(), "k"))
	requireNoVersions(t, server, "")
}

func TestAStoreThatRejectsOnlyTheOperatorsUploadsIsRecognized(t *testing.T) {
	server := serveWith(t, envs3.Options{Locks: true})
	s, proxy := behindProxy(t, server)
	require.NoError(t, s.TakesFromOperator(t.Context(), "k"))
	requireNoVersions(t, server, "")

	lacksChecksum := func(r *http.Request) bool {
		return r.Method == http.MethodPut && r.Header.Get("Content-Md5") == ""
	}
	signsEncoding := func(r *http.Request) bool {
		return strings.Contains(r.Header.Get("Authorization"), "accept-encoding")
	}
	// The store checks the checksum of the first request before it checks the quota.
	storesAByte := func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, ".write-check") }
	for _, c := range []struct {
		fault envs3.Fault
		want  error
	}{
		{fault: envs3.Fault{Match: lacksChecksum, Status: 400, Code: "InvalidRequest"}, want: store.ErrChecksumRequired},
		{fault: envs3.Fault{Match: lacksChecksum, Status: 503, Code: "SlowDown"}, want: store.ErrUnavailable},
		{fault: envs3.Fault{Status: 403, Code: "AccessDenied"}, want: store.ErrForbidden},
		{
			fault: envs3.Fault{Match: signsEncoding, Status: 403, Code: "SignatureDoesNotMatch"},
			want:  store.ErrEncodingRewritten,
		},
		{
			fault: envs3.Fault{Match: signsEncoding, Status: 403, Code: "AccessDenied"},
			want:  store.ErrEncodingRewritten,
		},
		{fault: envs3.Fault{Match: storesAByte, Status: 403, Code: "QuotaExceeded"}, want: store.ErrRefused},
	} {
		remove := proxy.Inject(c.fault)
		err := s.TakesFromOperator(t.Context(), "k")
		assert.ErrorIs(t, err, c.want)
		assert.ErrorContains(t, err, c.fault.Code)
		remove()
		requireNoVersions(t, server, "")
	}
}
