package watch

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"time"
)

const (
	// windowBytes is how much a member may send beyond the message that is being read. A reader may have to wait, for
	// example for an upload to the object store. The process then buffers this much for each waiting reader.
	windowBytes = 32 << 10
	// frameBytes is the smallest limit on the size of a frame that HTTP/2 allows.
	frameBytes = 16 << 10

	// A connection is pinged when it has been silent for pingAfter, and closed if no answer comes within pingTimeout.
	pingAfter   = 30 * time.Second
	pingTimeout = 10 * time.Second
)

// connect opens one HTTP/2 connection, which is never reopened. address is the member's own "host:port", and
// dialAddress is the address to dial, which a resolver may have changed. tlsConfig is nil for a member without TLS.
func connect(ctx context.Context, address, dialAddress string, tlsConfig *tls.Config) (*http.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", dialAddress)
	if err != nil {
		return nil, err
	}
	if tlsConfig != nil {
		conn, err = handshake(ctx, conn, address, tlsConfig)
		if err != nil {
			return nil, err
		}
	}

	useOpenConn := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	transport := &http.Transport{
		DialContext:            useOpenConn,
		DialTLSContext:         useOpenConn,
		Protocols:              &http.Protocols{},
		DisableCompression:     true,
		MaxResponseHeaderBytes: frameBytes,
		HTTP2: &http.HTTP2Config{
			MaxReceiveBufferPerStream: windowBytes,
			MaxReadFrameSize:          frameBytes,
			SendPingTimeout:           pingAfter,
			PingTimeout:               pingTimeout,
		},
	}
	transport.Protocols.SetHTTP2(true)
	transport.Protocols.SetUnencryptedHTTP2(true)
	return transport.NewClientConn(ctx, schemeFor(tlsConfig), address)
}

func schemeFor(tlsConfig *tls.Config) string {
	if tlsConfig == nil {
		return "http"
	}
	return "https"
}

// handshake starts TLS on a connection, and closes the connection if that fails.
func handshake(ctx context.Context, plain net.Conn, address string, tlsConfig *tls.Config) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	config := tlsConfig.Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	config.NextProtos = []string{"h2"}

	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}

	// The certificates are no longer needed, and the connection would keep them in memory.
	config.Certificates = nil
	config.RootCAs = nil
	return conn, nil
}
