package cluster

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// downloadCounter is a proxy on LOCAL_ADDRESS that counts the bytes in the bodies of a store's responses.
type downloadCounter struct {
	endpoint string
	bytes    atomic.Int64
}

func startDownloadCounter(t *testing.T, endpoint string) *downloadCounter {
	target, err := url.Parse(endpoint)
	require.NoError(t, err)
	listener, err := net.Listen("tcp", net.JoinHostPort(setting("LOCAL_ADDRESS", ""), "0"))
	require.NoError(t, err)

	counter := &downloadCounter{endpoint: "http://" + listener.Addr().String()}
	quiet := log.New(io.Discard, "", 0)
	server := &http.Server{ErrorLog: quiet, Handler: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Host = r.In.Host // the signature covers it
		},
		ModifyResponse: func(response *http.Response) error {
			response.Body = countedDownload{response.Body, &counter.bytes}
			return nil
		},
		Transport: &http.Transport{DisableCompression: true},
		ErrorLog:  quiet,
	}}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return counter
}

type countedDownload struct {
	io.ReadCloser
	bytes *atomic.Int64
}

func (d countedDownload) Read(p []byte) (int, error) {
	n, err := d.ReadCloser.Read(p)
	d.bytes.Add(int64(n))
	return n, err
}
