package s3_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/s3"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store/storetest"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
)

// sendCutOff sends a response without its last bytes. With a length, the client sees a broken connection. Without one,
// the response ends cleanly, as it does behind a proxy that cannot tell that the store's connection broke.
func sendCutOff(w http.ResponseWriter, whole *httptest.ResponseRecorder, withLength bool) {
	maps.Copy(w.Header(), whole.Header())
	w.Header().Del("Content-Length")
	if withLength {
		w.Header().Set("Content-Length", strconv.Itoa(whole.Body.Len()))
	}
	w.WriteHeader(whole.Code)
	_, _ = w.Write(whole.Body.Bytes()[:whole.Body.Len()-10])
	_ = http.NewResponseController(w).Flush()
}

func listAll(ctx context.Context, s *s3.Store) error {
	for _, err := range s.List(ctx, "") {
		if err != nil {
			return err
		}
	}
	return nil
}

func TestAResponseThatIsCutOffIsRetried(t *testing.T) {
	server := serve(t)
	forward := forwardTo(t, server.Endpoint)
	upload := func(ctx context.Context, s *s3.Store) error {
		content := bytes.NewReader(make([]byte, part+1))
		_, err := s.Upload(ctx, "k", store.Upload{Body: content, Metadata: map[string]string{"attempt": "1"}})
		return err
	}
	isPost := func(query string) func(*http.Request) bool {
		return func(r *http.Request) bool { return r.Method == http.MethodPost && r.URL.Query().Has(query) }
	}
	isGet := func(r *http.Request) bool { return r.Method == http.MethodGet }

	for name, c := range map[string]struct {
		affects func(*http.Request) bool
		call    func(context.Context, *s3.Store) error
		want    error
	}{
		"the start of an upload":      {affects: isPost("uploads"), call: upload},
		"the completion of an upload": {affects: isPost("uploadId"), call: upload},
		"a listing":                   {affects: isGet, call: listAll},
		"an error": {affects: isGet, want: store.ErrNotFound, call: func(ctx context.Context, s *s3.Store) error {
			_, err := s.Get(ctx, "missing", store.Range{})
			return err
		}},
	} {
		for _, withLength := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, with a length: %t", name, withLength), func(t *testing.T) {
				var cutsLeft atomic.Int64
				settings := config(server)
				settings.Endpoint = startProxy(t, server, func(w http.ResponseWriter, r *http.Request) bool {
					if !c.affects(r) || cutsLeft.Add(-1) < 0 {
						return false
					}
					whole := httptest.NewRecorder()
					forward.ServeHTTP(whole, r)
					sendCutOff(w, whole, withLength)
					return true
				}).String()

				cutsLeft.Store(1)
				require.ErrorIs(t, c.call(t.Context(), s3.New(settings)), c.want)
				require.Negative(t, cutsLeft.Load(), "the request was sent again")

				cutsLeft.Store(1)
				settings.MaxAttempts = 1
				err := c.call(t.Context(), s3.New(settings))
				require.ErrorIs(t, err, store.ErrUnavailable)
				require.Equal(t, fault.Transient, fault.ClassOf(err))
			})
		}
	}
}

func TestAResponseWithoutALengthMustHaveItsWholeDocument(t *testing.T) {
	server := serve(t)
	upload := func(ctx context.Context, s *s3.Store) error {
		_, err := s.Upload(ctx, "k", store.Upload{Body: bytes.NewReader(make([]byte, part+1))})
		return err
	}
	for name, c := range map[string]struct {
		method, query string
		call          func(context.Context, *s3.Store) error
		status        int
		body          string
	}{
		"an empty listing":            {http.MethodGet, "list-type", listAll, http.StatusOK, ""},
		"a listing without a prolog":  {http.MethodGet, "list-type", listAll, http.StatusOK, "<ListBucketResult><Name>"},
		"an empty start of an upload": {http.MethodPost, "uploads", upload, http.StatusOK, ""},
		"an empty completion":         {http.MethodPost, "uploadId", upload, http.StatusOK, ""},
		"a completion of whitespace":  {http.MethodPost, "uploadId", upload, http.StatusOK, " \n "},
		"an error without a prolog":   {http.MethodGet, "list-type", listAll, http.StatusBadRequest, "\n<Error><Code>Req"},
	} {
		t.Run(name, func(t *testing.T) {
			settings := config(server)
			settings.MaxAttempts = 1
			settings.Endpoint = startProxy(t, server, func(w http.ResponseWriter, r *http.Request) bool {
				if r.Method != c.method || !r.URL.Query().Has(c.query) {
					return false
				}
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.body)
				_ = http.NewResponseController(w).Flush()
				return true
			}).String()

			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second) // ends a test that fails
			defer cancel()
			err := c.call(ctx, s3.New(settings))

			require.ErrorIs(t, err, store.ErrUnavailable)
			require.ErrorContains(t, err, "cut off")
		})
	}
}

func TestAResponseThatStallsIsAnOutage(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, p protocol) {
		t.Parallel()
		release := make(chan struct{})
		defer close(release)
		c := p.serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>")
			_ = http.NewResponseController(w).Flush()
			<-release
		}), fakeConfig())
		c.Stall = time.Second
		c.MaxAttempts = 1

		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second) // ends a test that fails
		defer cancel()
		err := s3.New(c).Put(ctx, "k", storetest.Content([]byte("x")))

		require.ErrorIs(t, err, store.ErrUnavailable)
	})
}
