package downloadcheck

import (
	"bytes"
	"context"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/manual"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/downloadresult"
)

const (
	fakeETag      = `"5a"`
	fakeSecretKey = "the-secret-key"
)

// fakeStore serves one object under every key, and records the requests.
type fakeStore struct {
	size int
	// intercept returns true if it has answered a request.
	intercept func(http.ResponseWriter, *http.Request) bool

	mu       sync.Mutex
	requests []*http.Request
}

func (s *fakeStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.requests = append(s.requests, r.Clone(r.Context()))
	s.mu.Unlock()

	if s.intercept != nil && s.intercept(w, r) {
		return
	}
	w.Header().Set("ETag", fakeETag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(make([]byte, s.size)))
}

func downloadFrom(t *testing.T, endpoint, caBundle string) downloadresult.Result {
	t.Helper()
	return tryDownload(t.Context(), environment(endpoint, caBundle), 0)
}

func environment(endpoint, caBundle string) func(string) string {
	variables := map[string]string{
		envEndpoint:             endpoint,
		envBucket:               "backups",
		envKey:                  "a/x.db",
		envPathStyle:            "true",
		envCABundle:             caBundle,
		"AWS_ACCESS_KEY_ID":     "the-access-key",
		"AWS_SECRET_ACCESS_KEY": fakeSecretKey,
	}
	return func(name string) string { return variables[name] }
}

func TestTheRequestsAreThoseOfTheOperator(t *testing.T) {
	store := &fakeStore{size: 3 * s3.OperatorRangeBytes}
	server := httptest.NewServer(store)
	defer server.Close()

	require.Equal(t, downloadresult.Result{Outcome: downloadresult.Passed}, downloadFrom(t, server.URL, ""))

	var sent [][]string
	for _, r := range store.requests {
		sent = append(sent, []string{r.Method, r.URL.Path, r.Header.Get("Range"), r.Header.Get("If-Match")})
		require.Contains(t, r.Header.Get("Authorization"), "SignedHeaders=accept-encoding;")
	}
	require.Equal(t, [][]string{
		{"HEAD", "/backups/a/x.db", "", ""},
		{"GET", "/backups/a/x.db", "bytes=0-5242879", ""},
		{"GET", "/backups/a/x.db", "bytes=5242880-10485759", fakeETag},
	}, sent)
	require.Equal(t, "ENABLED", store.requests[1].Header.Get("X-Amz-Checksum-Mode"))
}

func TestTheResultNamesTheCause(t *testing.T) {
	for name, c := range map[string]struct {
		intercept func(http.ResponseWriter, *http.Request) bool
		outcome   downloadresult.Outcome
		cause     string
	}{
		"If-Match is refused": {
			intercept: func(w http.ResponseWriter, r *http.Request) bool {
				if r.Header.Get("If-Match") == "" {
					return false
				}
				w.WriteHeader(http.StatusPreconditionFailed)
				return true
			},
			outcome: downloadresult.SecondRangeFailed,
			cause:   "status 412 for If-Match",
		},
		"ranges are ignored": {
			intercept: func(_ http.ResponseWriter, r *http.Request) bool {
				r.Header.Del("Range")
				return false
			},
			outcome: downloadresult.SecondRangeFailed,
			cause:   "it ignores the range",
		},
		"access is denied": {
			intercept: func(w http.ResponseWriter, _ *http.Request) bool {
				w.WriteHeader(http.StatusForbidden)
				_, _ = w.Write([]byte("<Error><Code>AccessDenied</Code><Message>" + fakeSecretKey + "</Message></Error>"))
				return true
			},
			outcome: downloadresult.Failed,
			cause:   "the credentials lack s3:GetObject",
		},
		"only HEAD is refused": {
			intercept: func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != http.MethodHead {
					return false
				}
				w.WriteHeader(http.StatusMethodNotAllowed)
				return true
			},
			outcome: downloadresult.Failed,
			cause:   "HEAD s3://backups/a/x.db",
		},
		"each transfer breaks off": {
			intercept: func(w http.ResponseWriter, _ *http.Request) bool {
				w.Header().Set("Content-Length", "1000")
				return true
			},
			outcome: downloadresult.Failed,
			cause:   "unexpected EOF",
		},
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(&fakeStore{size: 1000, intercept: c.intercept})
			defer server.Close()

			result := downloadFrom(t, server.URL, "")
			require.Equal(t, c.outcome, result.Outcome, result.Cause)
			require.Contains(t, result.Cause, c.cause)
			require.NotContains(t, result.Cause, fakeSecretKey)
		})
	}
}

func TestAStoreThatDropsConnectionsIsUnreachable(t *testing.T) {
	drop := func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) }
	server := httptest.NewServer(&fakeStore{intercept: drop})
	defer server.Close()

	result := downloadFrom(t, server.URL, "")
	require.Equal(t, downloadresult.Unreachable, result.Outcome, result.Cause)
	require.Contains(t, result.Warning(), manual.ExampleStorePolicy)
}

func TestAPrivateCAIsTrustedOnlyThroughTheBundle(t *testing.T) {
	server := httptest.NewTLSServer(&fakeStore{size: 1000})
	defer server.Close()

	result := downloadFrom(t, server.URL, "")
	require.Equal(t, downloadresult.Failed, result.Outcome)
	require.Contains(t, result.Cause, "store.caBundle")

	bundle := filepath.Join(t.TempDir(), "ca-bundle.crt")
	require.Equal(t, downloadresult.Failed, downloadFrom(t, server.URL, bundle).Outcome, "the bundle is not mounted")

	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	require.NoError(t, os.WriteFile(bundle, certificate, 0o600))
	require.Equal(t, downloadresult.Result{Outcome: downloadresult.Passed}, downloadFrom(t, server.URL, bundle))
}

func TestOnlyATemporaryErrorIsRetried(t *testing.T) {
	for status, outcome := range map[int]downloadresult.Outcome{
		http.StatusServiceUnavailable: downloadresult.Passed,
		http.StatusTooManyRequests:    downloadresult.Passed,
		http.StatusForbidden:          downloadresult.Failed,
	} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			failAtFirst := func(w http.ResponseWriter, _ *http.Request) bool {
				if requests.Add(1) > requestAttempts {
					return false
				}
				w.WriteHeader(status)
				return true
			}
			server := httptest.NewServer(&fakeStore{size: 1000, intercept: failAtFirst})
			defer server.Close()

			result := tryDownload(t.Context(), environment(server.URL, ""), time.Hour)
			require.Equal(t, outcome, result.Outcome, result.Cause)
		})
	}
}

func TestTheCheckOutlastsAStoreThatBrieflyDropsConnections(t *testing.T) {
	var requests atomic.Int32
	dropAtFirst := func(http.ResponseWriter, *http.Request) bool {
		if requests.Add(1) <= requestAttempts {
			panic(http.ErrAbortHandler)
		}
		return false
	}
	server := httptest.NewServer(&fakeStore{size: 1000, intercept: dropAtFirst})
	defer server.Close()

	require.Equal(t, downloadresult.Result{Outcome: downloadresult.Passed}, tryDownload(t.Context(), environment(server.URL, ""), time.Hour))
}

func TestARepetitionThatHangsEndsWithThePreviousFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := &s3.DownloadError{NoResponse: true, Err: store.ErrUnavailable}
		attempts := 0
		refuseThenHang := func(ctx context.Context) *s3.DownloadError {
			attempts++
			if attempts == 1 {
				return refused
			}
			<-ctx.Done()
			return &s3.DownloadError{Err: ctx.Err()}
		}
		ctx, cancel := context.WithTimeout(t.Context(), Limit)
		defer cancel()

		require.Same(t, refused, downloadDespiteOutage(ctx, refuseThenHang, outageTolerance))
		require.Equal(t, 2, attempts)
		require.NoError(t, ctx.Err(), "the controller has given up on the Pod")
	})
}
