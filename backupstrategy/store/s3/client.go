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
	dialTimeout    = 10 * time.Second
	// holdEncodingStep names the middleware that keeps Accept-Encoding out of the signature.
	holdEncodingStep = "HoldAcceptEncoding"
	// storeIdleTimeout closes the idle connections of a Store without a Pool. It is short, because most of these Stores
	// serve one operation, and nothing else closes their connections.
	storeIdleTimeout = 5 * time.Second
	poolIdleTimeout  = 90 * time.Second
)

var defaultPortByScheme = map[string]string{"http": "80", "https": "443"}

// newHTTPClient returns a client that waits at most stall for a response, and for the store to accept a write.
//
// It uses HTTP/1.1 even if the store offers HTTP/2. Each request then has a connection of its own, which is closed if
// the request times out. With HTTP/2, a timeout ends only a stream, and the retries and the requests of all other
// tenants stay on the dead connection. Pings would not cover an upload that waits for a stalled store's flow control.
func newHTTPClient(tlsConfig *tls.Config, stall, idleTimeout time.Duration) *http.Client {
	configureDialer := func(dialer *net.Dialer) { dialer.Timeout = dialTimeout }
	configureTransport := func(transport *http.Transport) {
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetHTTP1(true)
		transport.ResponseHeaderTimeout = stall
		transport.IdleConnTimeout = idleTimeout
		transport.TLSClientConfig = tlsConfig
		transport.DialContext = withWriteTimeout(transport.DialContext, stall)
	}

	sdkClient := awshttp.NewBuildableClient().
		WithDialerOptions(configureDialer).
		WithTransportOptions(configureTransport)
	return &http.Client{Transport: sdkClient.GetTransport(), CheckRedirect: checkRedirect}
}

// checkRedirect follows a redirect only if the request's signature stays valid. The signature covers the method and the
// host, so a redirect from http to https can qualify. Other redirects are returned as responses. Following them would
// drop the credentials, and the result would look like a missing permission.
//
// A redirect from https to http is never followed, because it would send the request and the data in plain text.
func checkRedirect(next *http.Request, via []*http.Request) error {
	status := next.Response.StatusCode
	keepsMethod := status == http.StatusTemporaryRedirect || status == http.StatusPermanentRedirect
	keepsHost := signedHost(next.URL) == signedHost(via[0].URL)
	keepsSignature := keepsMethod && keepsHost
	dropsTLS := via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https"

	withinLimit := len(via) < maxRedirects
	if keepsSignature && !dropsTLS && withinLimit {
		return nil
	}
	return http.ErrUseLastResponse
}

// signedHost returns a URL's host in the form that the signature covers: without a default port.
func signedHost(u *url.URL) string {
	if u.Port() == defaultPortByScheme[u.Scheme] {
		return u.Hostname()
	}
	return u.Host
}

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// withWriteTimeout returns a dialFunc whose connections are writeTimeoutConns.
func withWriteTimeout(dial dialFunc, timeout time.Duration) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &writeTimeoutConn{Conn: conn, timeout: timeout}, nil
	}
}

// writeTimeoutConn fails a write that the peer does not accept in time. The kernel would wait about 15 minutes for a
// dead peer, and forever for a peer that has stopped reading.
type writeTimeoutConn struct {
	net.Conn
	timeout time.Duration
}

// Write implements net.Conn.
func (c *writeTimeoutConn) Write(p []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// leaveEncodingUnsigned excludes Accept-Encoding from the signature, because Google Cloud Storage and compressing
// proxies rewrite that header. It removes the header before the SDK signs a request, and puts it back afterwards.
func leaveEncodingUnsigned(stack *middleware.Stack) error {
	// Each request has its own stack, so requests do not share this variable.
	var heldValues []string

	removeHeader := editRequest(holdEncodingStep, func(request *smithyhttp.Request) {
		heldValues = request.Header.Values(acceptEncoding)
		request.Header.Del(acceptEncoding)
	})
	restoreHeader := editRequest("PutBackAcceptEncoding", func(request *smithyhttp.Request) {
		if len(heldValues) > 0 {
			request.Header[acceptEncoding] = heldValues
		}
	})

	if err := stack.Finalize.Insert(removeHeader, "Signing", middleware.Before); err != nil {
		return err
	}
	return stack.Finalize.Insert(restoreHeader, "Signing", middleware.After)
}

// signEncoding undoes leaveEncodingUnsigned for one request.
func signEncoding(stack *middleware.Stack) error {
	_, err := stack.Finalize.Remove(holdEncodingStep)
	return err
}

// editRequest returns an SDK middleware that modifies a request.
func editRequest(name string, edit func(*smithyhttp.Request)) middleware.FinalizeMiddleware {
	handle := func(
		ctx context.Context, input middleware.FinalizeInput, next middleware.FinalizeHandler,
	) (middleware.FinalizeOutput, middleware.Metadata, error) {
		if request, ok := input.Request.(*smithyhttp.Request); ok {
			edit(request)
		}
		return next.HandleFinalize(ctx, input)
	}
	return middleware.FinalizeMiddlewareFunc(name, handle)
}
