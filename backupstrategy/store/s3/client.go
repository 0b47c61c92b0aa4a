package s3

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"time"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

const (
	maxRedirects   = 3
	acceptEncoding = "Accept-Encoding"
	// storeIdleTimeout is short, because most Stores without a Pool serve one operation, and nothing else closes their connections.
	storeIdleTimeout = 5 * time.Second
	poolIdleTimeout  = 90 * time.Second
)

func httpClient(c Config, idle time.Duration) *http.Client {
	built := awshttp.NewBuildableClient().
		WithDialerOptions(func(d *net.Dialer) { d.Timeout = dialTimeout }).
		WithTransportOptions(func(t *http.Transport) {
			t.ResponseHeaderTimeout, t.IdleConnTimeout = c.Stall, idle
			t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: c.Roots}
			dial := t.DialContext
			t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := dial(ctx, network, address)
				if err != nil {
					return nil, err
				}
				return &writeTimeoutConn{Conn: conn, stall: c.Stall}, nil
			}
		})
	return &http.Client{Transport: built.GetTransport(), CheckRedirect: sameHost}
}

// sameHost follows a redirect only if the signature, which covers the host, stays valid, as from http to https. Other redirects are
// returned as responses: following them would drop the credentials and look like a missing permission.
func sameHost(r *http.Request, via []*http.Request) error {
	keepsMethod := r.Response.StatusCode == http.StatusTemporaryRedirect || r.Response.StatusCode == http.StatusPermanentRedirect
	if keepsMethod && len(via) < maxRedirects && hostHeader(r.URL) == hostHeader(via[0].URL) {
		return nil
	}
	return http.ErrUseLastResponse
}

// hostHeader returns a URL's host as it is signed, without a default port.
func hostHeader(u *url.URL) string {
	if port := u.Port(); port == map[string]string{"http": "80", "https": "443"}[u.Scheme] {
		return u.Hostname()
	}
	return u.Host
}

// writeTimeoutConn fails a write that the peer does not accept in time. The kernel would wait about 15 minutes for a dead peer, and forever
// for one that has stopped reading.
type writeTimeoutConn struct {
	net.Conn
	stall time.Duration
}

// Write implements net.Conn.
func (c *writeTimeoutConn) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.stall)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// leaveEncodingUnsigned excludes Accept-Encoding from the signature, because Google Cloud Storage and compressing proxies rewrite it.
func leaveEncodingUnsigned(stack *middleware.Stack) error {
	var held []string // each request has its own stack
	take := editRequest("HoldAcceptEncoding", func(r *smithyhttp.Request) {
		held = r.Header.Values(acceptEncoding)
		r.Header.Del(acceptEncoding)
	})
	put := editRequest("PutBackAcceptEncoding", func(r *smithyhttp.Request) {
		if len(held) > 0 {
			r.Header[acceptEncoding] = held
		}
	})
	if err := stack.Finalize.Insert(take, "Signing", middleware.Before); err != nil {
		return err
	}
	return stack.Finalize.Insert(put, "Signing", middleware.After)
}

// editRequest returns an SDK middleware that modifies a request.
func editRequest(name string, change func(*smithyhttp.Request)) middleware.FinalizeMiddleware {
	return middleware.FinalizeMiddlewareFunc(name, func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (
		middleware.FinalizeOutput, middleware.Metadata, error,
	) {
		if r, ok := in.Request.(*smithyhttp.Request); ok {
			change(r)
		}
		return next.HandleFinalize(ctx, in)
	})
}
