package s3_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	envs3 "github.com/cozy-etcd/cozy-etcd/tests/env/s3"
	"github.com/cozy-etcd/cozy-etcd/tests/env/snapshots"
)

const part = 5 << 20

func serve(t *testing.T) *envs3.Server {
	t.Helper()
	return serveWith(t, envs3.Options{})
}

func serveWith(t *testing.T, o envs3.Options) *envs3.Server {
	t.Helper()
	o.Dir = t.TempDir()
	o.Binary = snapshots.Tool(t, "versitygw")
	server, err := envs3.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	return server
}

func config(server *envs3.Server) s3.Config {
	return s3.Config{
		Endpoint: server.Endpoint, Bucket: server.Bucket, ForcePathStyle: true,
		AccessKeyID: server.AccessKey, SecretAccessKey: server.SecretKey, PartSize: part, MaxAttempts: 2,
	}
}

// startProxy starts a proxy in front of the server. The handler returns true if it has written the response itself.
func startProxy(t *testing.T, server *envs3.Server, handle func(w http.ResponseWriter, r *http.Request) bool) *url.URL {
	t.Helper()
	front := httptest.NewServer(proxyHandler(t, server, handle))
	t.Cleanup(front.Close)
	u, err := url.Parse(front.URL)
	require.NoError(t, err)
	return u
}

// forwardTo passes each request on to an endpoint, and each byte of the response back at once.
func forwardTo(t *testing.T, endpoint string) http.Handler {
	t.Helper()
	target, err := url.Parse(endpoint)
	require.NoError(t, err)
	rewrite := func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host
	}
	return &httputil.ReverseProxy{Rewrite: rewrite, FlushInterval: -1}
}

func proxyHandler(t *testing.T, server *envs3.Server, handle func(w http.ResponseWriter, r *http.Request) bool) http.Handler {
	t.Helper()
	forward := forwardTo(t, server.Endpoint)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !handle(w, r) {
			forward.ServeHTTP(w, r)
		}
	})
}

func TestErrorsHaveSentinelReasonAndClass(t *testing.T) {
	server := serve(t)
	require.NoError(t, s3.New(config(server)).Put(t.Context(), "there", storetest.Content([]byte("x"))))
	cases := []struct {
		name     string
		change   func(*s3.Config)
		sentinel error
		reason   string
		class    fault.Class
	}{
		{
			"secret", func(c *s3.Config) { c.SecretAccessKey = "wrong-secret" }, store.ErrUnauthorized,
			backupsv1alpha1.ReasonCredentialsRejected, fault.Terminal,
		},
		{
			"access key", func(c *s3.Config) { c.AccessKeyID = "unknown-user" }, store.ErrUnauthorized,
			backupsv1alpha1.ReasonCredentialsRejected, fault.Terminal,
		},
		{"bucket", func(c *s3.Config) { c.Bucket = "absent" }, store.ErrBucketNotFound, backupsv1alpha1.ReasonBucketNotFound, fault.Terminal},
		{
			"scheme", func(c *s3.Config) { c.Endpoint = strings.Replace(c.Endpoint, "http:", "https:", 1) }, store.ErrTrust,
			backupsv1alpha1.ReasonStoreUntrusted, fault.Terminal,
		},
		{
			"connection refused", func(c *s3.Config) { c.Endpoint = "http://127.0.0.1:1" }, store.ErrUnavailable,
			backupsv1alpha1.ReasonStoreUnavailable, fault.Transient,
		},
		{
			"no such host", func(c *s3.Config) { c.Endpoint = "http://absent.invalid" }, store.ErrUnavailable,
			backupsv1alpha1.ReasonStoreUnavailable, fault.Transient,
		},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			c := config(server)
			tc.change(&c)
			s := s3.New(c)
			calls := map[string]func() error{
				"head":   func() error { _, err := s.Head(t.Context(), "there"); return err },
				"get":    func() error { _, err := s.Get(t.Context(), "there", store.Range{}); return err },
				"put":    func() error { return s.Put(t.Context(), "new", storetest.Content([]byte("x"))) },
				"delete": func() error { return s.Delete(t.Context(), "there") },
			}
			for verb, call := range calls {
				err := call()
				require.ErrorIs(t, err, tc.sentinel, verb)
				require.Equal(t, tc.reason, fault.ReasonOf(err, ""), verb)
				require.Equal(t, tc.class, fault.ClassOf(err), verb)
				require.NotContains(t, err.Error(), c.SecretAccessKey)
				require.NotContains(t, err.Error(), c.AccessKeyID)
				require.ErrorContains(t, err, c.Endpoint)
			}
		})
	}
}

func TestCredentialsWithoutListBucket(t *testing.T) {
	server := serve(t)
	proxy, err := envs3.StartProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	c := config(server)
	c.Endpoint = proxy.Endpoint
	s := s3.New(c)
	require.NoError(t, s.Put(t.Context(), "there", storetest.Content([]byte("x"))))
	_, err = s.Head(t.Context(), "absent")
	require.ErrorIs(t, err, store.ErrNotFound)
	proxy.ForbidListBucket(true)

	_, err = s.Head(t.Context(), "there")
	require.NoError(t, err, "an existing object can be read")
	_, err = s.Head(t.Context(), "absent")
	require.ErrorIs(t, err, store.ErrForbidden)
	require.ErrorContains(t, err, "s3:ListBucket")
}

func TestOutagesAreRetriedAFewTimes(t *testing.T) { forEachProtocol(t, testOutagesAreRetriedAFewTimes) }

func testOutagesAreRetriedAFewTimes(t *testing.T, p protocol) {
	server := serve(t)
	proxy, err := envs3.StartProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	c := p.serve(t, forwardTo(t, proxy.Endpoint), config(server))
	c.MaxAttempts = 3
	s := s3.New(c)
	proxy.Inject(envs3.Fault{Status: http.StatusServiceUnavailable, Code: "SlowDown", Times: 2})
	require.NoError(t, s.Put(t.Context(), "slow", storetest.Content([]byte("x"))))
	for status, code := range map[int]string{http.StatusTooManyRequests: "TooManyRequests", http.StatusBadRequest: "BadDigest"} {
		proxy.Inject(envs3.Fault{Status: status, Code: code, Times: 1})
		require.NoError(t, s.Put(t.Context(), "slow", storetest.Content([]byte("x"))), code)
	}
	remove := proxy.Inject(envs3.Fault{Status: http.StatusServiceUnavailable, Code: "SlowDown"})
	defer remove()
	before := len(proxy.Requests())
	err = s.Put(t.Context(), "slow", storetest.Content([]byte("x")))
	require.ErrorIs(t, err, store.ErrUnavailable)
	require.Equal(t, fault.Transient, fault.ClassOf(err))
	require.Len(t, proxy.Requests(), before+3)
}

func TestBrokenDownloadsAreErrors(t *testing.T) { forEachProtocol(t, testBrokenDownloadsAreErrors) }

func testBrokenDownloadsAreErrors(t *testing.T, p protocol) {
	server := serve(t)
	proxy, err := envs3.StartProxy(server.Endpoint)
	require.NoError(t, err)
	t.Cleanup(proxy.Stop)
	s := s3.New(p.serve(t, forwardTo(t, proxy.Endpoint), config(server)))
	require.NoError(t, s.Put(t.Context(), "cut", storetest.Content(storetest.Noise(100_000))))
	proxy.Inject(envs3.Fault{Match: envs3.Object(http.MethodGet, "cut"), CutAfter: 70_000, Times: 1})
	body, err := s.Get(t.Context(), "cut", store.Range{})
	require.NoError(t, err)
	got, err := io.ReadAll(body)
	require.ErrorIs(t, err, store.ErrUnavailable)
	require.ErrorContains(t, err, "after byte 70000")
	require.Len(t, got, 70_000)
	require.NoError(t, body.Close())

	release := make(chan struct{})
	front := proxyHandler(t, server, func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("Content-Length", "100000")
		_, _ = w.Write(make([]byte, 10))
		w.(http.Flusher).Flush()
		select {
		case <-release:
		case <-r.Context().Done():
		}
		return true
	})
	defer close(release)
	c := p.serve(t, front, config(server))
	c.Stall = 3 * time.Second // long enough for the first bytes, on a busy machine too
	body, err = s3.New(c).Get(t.Context(), "cut", store.Range{})
	require.NoError(t, err)
	_, err = io.ReadAll(body)
	require.ErrorIs(t, err, store.ErrUnavailable)
	require.ErrorContains(t, err, "no data received for 3s after byte 10")
	require.NoError(t, body.Close())
}

// The store, or a proxy in front of it, accepts the connection and then reads nothing.
func TestStalledUploadTimesOut(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = listener.Close() }()
	s := s3.New(s3.Config{
		Endpoint: "http://" + listener.Addr().String(), Bucket: "b", ForcePathStyle: true, AccessKeyID: "a", SecretAccessKey: "s",
		PartSize: 64 << 20, Stall: 200 * time.Millisecond, MaxAttempts: 1,
	})
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	err = s.Put(ctx, "k", storetest.Content(make([]byte, 32<<20)))
	require.ErrorIs(t, err, store.ErrUnavailable)
	require.ErrorContains(t, err, "timeout")
}

// A store that accepts requests and never responds gets one attempt, because a reading restore holds a slot that others wait for.
func TestReadsAreNotRetriedAfterHeaderTimeout(t *testing.T) {
	forEachProtocol(t, testReadsAreNotRetriedAfterHeaderTimeout)
}

func testReadsAreNotRetriedAfterHeaderTimeout(t *testing.T, p protocol) {
	var requests atomic.Int64
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		<-r.Context().Done()
	}))
	c := p.start(t, front, fakeConfig())
	c.Stall = time.Second // long enough for a TLS handshake, on a busy machine too
	s := s3.New(c)
	_, err := s.Head(t.Context(), "k")
	require.ErrorIs(t, err, store.ErrUnavailable)
	require.ErrorContains(t, err, "timeout")
	_, err = s.Get(t.Context(), "k", store.Range{})
	require.ErrorIs(t, err, store.ErrUnavailable)
	require.Eventually(t, func() bool { return requests.Load() >= 2 }, time.Minute, time.Millisecond,
		"a busy server may read a request after the client has given up")
	front.Close()
	require.EqualValues(t, 2, requests.Load())
}

// The store assembles the object, but the connection breaks before the response arrives.
func TestUploadSucceedsIfCompletionResponseIsLost(t *testing.T) {
	forEachProtocol(t, testUploadSucceedsIfCompletionResponseIsLost)
}

func testUploadSucceedsIfCompletionResponseIsLost(t *testing.T, p protocol) {
	server := serve(t)
	forward := forwardTo(t, server.Endpoint)
	var completions atomic.Int64
	front := proxyHandler(t, server, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPost || r.URL.Query().Get("uploadId") == "" {
			return false
		}
		if completions.Add(1) == 1 {
			forward.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(http.StatusNotFound) // as S3 does; the test server would acknowledge it again
		_, _ = io.WriteString(w, "<Error><Code>NoSuchUpload</Code></Error>")
		return true
	})
	s := s3.New(p.serve(t, front, config(server)))
	content := storetest.Content(storetest.Noise(3 * part))
	content.Metadata = map[string]string{"Owner": "me"}
	require.NoError(t, s.Put(t.Context(), "lost", content))
	require.EqualValues(t, 2, completions.Load(), "the second one finds no upload")

	completions.Store(0)
	content.Metadata = nil
	err := s.Put(t.Context(), "lost", content)
	require.ErrorIs(t, err, store.ErrUnavailable, "without metadata the object cannot be identified, so the caller must upload it again")
	require.ErrorContains(t, err, "NoSuchUpload")
}

func TestFailedUploadLeavesNoParts(t *testing.T) { forEachProtocol(t, testFailedUploadLeavesNoParts) }

func testFailedUploadLeavesNoParts(t *testing.T, p protocol) {
	server := serve(t)
	var aborted atomic.Bool
	front := proxyHandler(t, server, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodDelete && r.URL.Query().Get("uploadId") != "" {
			aborted.Store(true)
		}
		if r.URL.Query().Get("partNumber") != "2" {
			return false
		}
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
		return true
	})
	c := p.serve(t, front, config(server))
	err := s3.New(c).Put(t.Context(), "parts", storetest.Content(storetest.Noise(3*part)))
	require.ErrorIs(t, err, store.ErrForbidden)
	require.ErrorContains(t, err, "s3:PutObject")
	require.True(t, aborted.Load(), "nothing else would ever remove the parts that are there")
}

func TestUntrustedCertificateIsTerminalAndNamed(t *testing.T) {
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, "<Error><Code>NoSuchKey</Code></Error>")
	}))
	front.Config.ErrorLog = log.New(io.Discard, "", 0)
	var connections atomic.Int64
	front.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	front.StartTLS()
	defer front.Close()
	c := s3.Config{Endpoint: front.URL, Bucket: "b", ForcePathStyle: true, AccessKeyID: "a", SecretAccessKey: "s"}
	_, err := s3.New(c).Head(t.Context(), "k")
	require.ErrorIs(t, err, store.ErrTrust)
	require.ErrorContains(t, err, "x509")
	require.Equal(t, fault.Terminal, fault.ClassOf(err))
	require.EqualValues(t, 1, connections.Load(), "a certificate does not change by trying again")

	c.Roots = x509.NewCertPool()
	require.True(t, c.Roots.AppendCertsFromPEM(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})))
	_, err = s3.New(c).Head(t.Context(), "k")
	require.ErrorIs(t, err, store.ErrNotFound)

	c.Endpoint = strings.Replace(front.URL, "127.0.0.1", "localhost", 1)
	_, err = s3.New(c).Head(t.Context(), "k")
	require.ErrorIs(t, err, store.ErrTrust)
	require.ErrorContains(t, err, "localhost")
	var verification *tls.CertificateVerificationError
	require.False(t, errors.As(err, &verification), "the SDK's error is not wrapped")
}

// The store echoes the client's credentials in its response.
func TestSecretsInAnswersAreRedacted(t *testing.T) {
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.Copy(w, bytes.NewBufferString("<Error><Code>Strange</Code><Message>AKIA-me \x1b[31m used hush-hush "+
			strings.Repeat("x", 5000)+"</Message></Error>"))
	}))
	defer front.Close()
	s := s3.New(s3.Config{Endpoint: front.URL, Bucket: "b", ForcePathStyle: true, AccessKeyID: "AKIA-me", SecretAccessKey: "hush-hush"})
	_, err := s.Get(t.Context(), "k", store.Range{})
	require.ErrorIs(t, err, store.ErrRefused)
	require.NotContains(t, err.Error(), "AKIA-me")
	require.NotContains(t, err.Error(), "hush-hush")
	require.NotContains(t, err.Error(), "\x1b")
	require.Less(t, len(err.Error()), 600)
}
