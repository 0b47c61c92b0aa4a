package s3_test

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
)

// fakeStore returns a Store whose requests are served by the handler.
func fakeStore(t *testing.T, handle http.HandlerFunc) *s3.Store {
	t.Helper()
	front := httptest.NewServer(handle)
	t.Cleanup(front.Close)
	return s3.New(s3.Config{
		Endpoint: front.URL, Bucket: "b", ForcePathStyle: true, AccessKeyID: "AKIA-me", SecretAccessKey: "hush-hush", MaxAttempts: 1,
	})
}

// SeaweedFS 3.97 to 3.99 compares If-Match with a different ETag than the one it returns.
func TestGetDoesNotSendIfMatch(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"current"`)
		if r.Header.Get("If-Match") != "" {
			w.WriteHeader(http.StatusPreconditionFailed)
			return
		}
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader("0123456789"))
	})
	for _, c := range []struct {
		etag    string
		offset  int64
		content string
	}{{`"current"`, 0, "0123456789"}, {`"current"`, 4, "456789"}, {`W/"compressed"`, 4, "456789"}} {
		body, err := s.Get(t.Context(), "k", store.Range{Offset: c.offset, ETag: c.etag})
		require.NoError(t, err)
		content, err := io.ReadAll(body)
		require.NoError(t, err)
		require.Equal(t, c.content, string(content))
		require.NoError(t, body.Close())
	}
	_, err := s.Get(t.Context(), "k", store.Range{Offset: 4, ETag: `"previous"`})
	require.ErrorIs(t, err, store.ErrChanged)
	require.ErrorContains(t, err, `its ETag was "previous" and is "current"`)
}

// Google Cloud Storage and compressing proxies rewrite Accept-Encoding.
func TestAcceptEncodingIsNotSigned(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.Header.Get("Accept-Encoding") != "identity" {
			http.Error(w, "a store may compress the response if the client accepts that", http.StatusTeapot)
			return
		}
		if strings.Contains(r.Header.Get("Authorization"), "accept-encoding") {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>SignatureDoesNotMatch</Code></Error>")
			return
		}
		w.Header().Set("ETag", `"1"`)
		_, _ = io.WriteString(w, "content")
	})
	body, err := s.Get(t.Context(), "k", store.Range{})
	require.NoError(t, err)
	require.NoError(t, body.Close())
	_, err = s.Head(t.Context(), "k")
	require.NoError(t, err)
}

func TestASignatureThatDoesNotMatchHasTwoCauses(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "<Error><Code>SignatureDoesNotMatch</Code></Error>")
	})
	_, err := s.Head(t.Context(), "k")
	require.ErrorIs(t, err, store.ErrUnauthorized)
	require.ErrorContains(t, err, "the secret key is wrong")
	require.ErrorContains(t, err, "changes what was signed")
}

// A request that is redirected to another host would arrive without its signature and be denied.
func TestRedirectToAnotherHostIsReported(t *testing.T) {
	for _, status := range []int{http.StatusTemporaryRedirect, http.StatusPermanentRedirect} {
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code></Error>")
		}))
		defer other.Close()
		s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", strings.Replace(other.URL, "127.0.0.1", "localhost", 1)+r.URL.Path)
			w.WriteHeader(status)
			_, _ = io.WriteString(w, "<Error><Code>TemporaryRedirect</Code></Error>")
		})
		_, err := s.Head(t.Context(), "k")
		require.ErrorIs(t, err, store.ErrRefused)
		require.ErrorContains(t, err, `redirects the request to "localhost"`)
		require.ErrorContains(t, err, "check region and endpoint")
	}
}

// A redirect to the same host keeps the signature.
func TestRedirectOnSameHostIsFollowed(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/b/k":
			w.Header().Set("Location", "/other")
			w.WriteHeader(http.StatusTemporaryRedirect)
		case r.Header.Get("Authorization") == "":
			w.WriteHeader(http.StatusForbidden)
		default:
			w.Header().Set("ETag", `"1"`)
		}
	})
	_, err := s.Head(t.Context(), "k")
	require.NoError(t, err)
}

// The redirect names the same host and port, so a client that followed it would open a second connection.
func TestRedirectToPlainHTTPIsNotFollowed(t *testing.T) {
	front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "http://"+r.Host+r.URL.Path, http.StatusTemporaryRedirect)
	}))
	defer front.Close()
	roots := x509.NewCertPool()
	roots.AddCert(front.Certificate())
	s := s3.New(s3.Config{
		Endpoint: front.URL, Roots: roots, Bucket: "b", ForcePathStyle: true,
		AccessKeyID: "AKIA-me", SecretAccessKey: "hush-hush", MaxAttempts: 1,
	})

	_, err := s.Get(t.Context(), "k", store.Range{})
	require.ErrorIs(t, err, store.ErrRefused)
	require.ErrorContains(t, err, "status 307")
	require.ErrorContains(t, err, "redirects to plain http")
}

// A key that was encoded twice ends in "=", which makes the Authorization header unparsable. The region and endpoint are not at fault.
func TestCredentialsEncodedTwiceAreReported(t *testing.T) {
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, "<Error><Code>AuthorizationHeaderMalformed</Code></Error>")
	}))
	defer front.Close()
	again := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, c := range []struct {
		id, secret, want string
		sentinel         error
	}{
		{again("tenant-key"), again("tenant-secret"), "the access key ID looks base64-encoded twice", store.ErrUnauthorized},
		{"tenant-key", again("tenant-secret\n"), "the secret access key looks base64-encoded twice", store.ErrUnauthorized},
		{"tenant-key", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "check region and endpoint", store.ErrRefused},
	} {
		s := s3.New(s3.Config{
			Endpoint: front.URL, Bucket: "b", ForcePathStyle: true, AccessKeyID: c.id, SecretAccessKey: c.secret,
			CredentialsFrom: `Secret "keys"`, MaxAttempts: 1,
		})
		_, err := s.Head(t.Context(), "k")
		require.ErrorIs(t, err, c.sentinel)
		require.ErrorContains(t, err, c.want)
		if errors.Is(c.sentinel, store.ErrUnauthorized) {
			require.ErrorContains(t, err, `Secret "keys"`)
		}
		require.NotContains(t, err.Error(), c.id)
		require.NotContains(t, err.Error(), c.secret)
	}
}

// A readable bucket may still reject writes, for example if its policy requires a header. Only a PUT shows that, and it must leave no
// object.
func TestTakesChecksWriteAccess(t *testing.T) {
	server := serve(t)
	s := s3.New(config(server))
	require.NoError(t, s.Takes(t.Context(), "k"))
	_, err := s.Head(t.Context(), "k")
	require.ErrorIs(t, err, store.ErrNotFound)

	denying := config(server)
	denying.Endpoint = startProxy(t, server, func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut {
			return false
		}
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code><Message>explicit deny in a resource-based policy</Message></Error>")
		return true
	}).String()
	err = s3.New(denying).Takes(t.Context(), "k")
	require.ErrorIs(t, err, store.ErrForbidden)
	require.ErrorContains(t, err, "PUT s3://")
	require.ErrorContains(t, err, "the bucket policy requires a header that is not sent")

	stored := map[string]bool{}
	s = fakeStore(t, func(_ http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodHead {
			stored[r.URL.Path] = r.Method == http.MethodPut
		}
	})
	require.NoError(t, s.Takes(t.Context(), "k"))
	require.Equal(t, map[string]bool{"/b/k": false}, stored, "the object is deleted if the store ignores checksums")
}

// The bucket name is used verbatim.
func TestLegacyBucketName(t *testing.T) {
	var paths []string
	front := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		paths = append(paths, r.Method+" "+r.URL.Path)
	}))
	defer front.Close()
	s := s3.New(s3.Config{
		Endpoint: front.URL, Bucket: "ETCD_Backups", ForcePathStyle: true, AccessKeyID: "id", SecretAccessKey: "key", MaxAttempts: 1,
	})
	_, err := s.Head(t.Context(), "k")
	require.NoError(t, err)
	require.NoError(t, s.Put(t.Context(), "k", store.Content{Body: strings.NewReader("x"), Size: 1}))
	require.Equal(t, []string{"HEAD /ETCD_Backups/k", "PUT /ETCD_Backups/k"}, paths)
}

func TestARejectedKeyIsReportedWithoutTheStoresOwnAdvice(t *testing.T) {
	s := fakeStore(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, "<Error><Code>SignatureDoesNotMatch</Code><Message>The request signature we calculated "+
			"does not match the signature you provided. Check your key and signing method.</Message></Error>")
	})
	_, err := s.Head(t.Context(), "k")
	require.ErrorContains(t, err, "status 403 SignatureDoesNotMatch (the secret key is wrong")
	require.Less(t, len(err.Error()), 200, err)
}
