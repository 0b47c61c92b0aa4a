package watch

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// windowBytes is what a member may send beyond the message that is being read. It is held for every etcd while the store stalls.
	windowBytes = 32 << 10
	// frameBytes is the least that HTTP/2 allows.
	frameBytes = 16 << 10
	// prefixBytes precede each gRPC message: a flag for compression, and the length.
	prefixBytes = 5
)

var errMessageTooLarge = errors.New("the response is too large")

// buffers hold messages until they are decoded.
var buffers = sync.Pool{New: func() any { return &bytes.Buffer{} }}

// connect opens one HTTP/2 connection, which is never reopened.
func connect(ctx context.Context, address, dialed string, security *tls.Config) (*http.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", dialed)
	if err != nil {
		return nil, err
	}
	if security != nil {
		if conn, err = handshake(ctx, conn, address, security); err != nil {
			return nil, err
		}
	}
	opened := func(context.Context, string, string) (net.Conn, error) { return conn, nil }
	t := &http.Transport{
		DialContext: opened, DialTLSContext: opened, Protocols: &http.Protocols{}, DisableCompression: true, MaxResponseHeaderBytes: frameBytes,
		HTTP2: &http.HTTP2Config{
			MaxReceiveBufferPerStream: windowBytes, MaxReadFrameSize: frameBytes, SendPingTimeout: 30 * time.Second, PingTimeout: 10 * time.Second,
		},
	}
	t.Protocols.SetHTTP2(true)
	t.Protocols.SetUnencryptedHTTP2(true)
	return t.NewClientConn(ctx, scheme(security), address)
}

func scheme(security *tls.Config) string {
	if security == nil {
		return "http"
	}
	return "https"
}

func handshake(ctx context.Context, plain net.Conn, address string, security *tls.Config) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	config := security.Clone()
	config.ServerName, config.NextProtos = cmp.Or(config.ServerName, host), []string{"h2"}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, fmt.Errorf("TLS handshake: %w", err)
	}
	config.Certificates, config.RootCAs = nil, nil // the connection would keep them in memory
	return conn, nil
}

// stream is the response to a gRPC call. The caller must close its body.
type stream struct{ *http.Response }

// open calls a gRPC method with one message. etcd keeps a watch running after the end of its requests.
func (m *Member) open(ctx context.Context, method string, message proto.Message) (stream, error) {
	body := binary.BigEndian.AppendUint32([]byte{0}, uint32(proto.Size(message))) //nolint:gosec // requests are small
	body, err := proto.MarshalOptions{}.MarshalAppend(body, message)
	if err != nil {
		return stream{}, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, m.scheme+"://"+m.address+method, bytes.NewReader(body))
	if err != nil {
		return stream{}, err
	}
	request.Header.Set("Content-Type", "application/grpc")
	request.Header.Set("Te", "trailers")
	request.Header.Set(rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	if m.token != "" {
		request.Header.Set(rpctypes.TokenFieldNameGRPC, m.token)
	}
	response, err := m.conn.RoundTrip(request)
	if err != nil {
		return stream{}, err
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return stream{}, fmt.Errorf("the response has HTTP status %d", response.StatusCode)
	}
	return stream{response}, nil
}

// call calls a gRPC method that returns one small message.
func (m *Member) call(ctx context.Context, timeout time.Duration, method string, request, response proto.Message) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, err := m.open(ctx, method, request)
	if err != nil {
		return err
	}
	defer func() { _ = s.Body.Close() }()
	if err := s.receive(response, windowBytes); err != nil {
		return err
	}
	if _, err := io.CopyN(io.Discard, s.Body, 1); !errors.Is(err, io.EOF) {
		return cmp.Or(err, errors.New("the response has more than one message"))
	}
	return s.result()
}

// receive decodes the next message. The end of the stream is an error.
func (s stream) receive(message proto.Message, limit int64) error {
	var prefix [prefixBytes]byte
	if _, err := io.ReadFull(s.Body, prefix[:]); errors.Is(err, io.EOF) {
		return cmp.Or(s.result(), errors.New("the member has ended the response"))
	} else if err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(prefix[1:]))
	switch {
	case prefix[0] != 0:
		return errors.New("the response is not an uncompressed gRPC message")
	case size > limit:
		return errMessageTooLarge
	}
	buffer := &bytes.Buffer{}
	if size <= windowBytes {
		buffer, _ = buffers.Get().(*bytes.Buffer)
		defer buffers.Put(buffer)
	}
	buffer.Grow(int(size))
	encoded := buffer.AvailableBuffer()[:size]
	if _, err := io.ReadFull(s.Body, encoded); err != nil {
		return err
	}
	return proto.Unmarshal(encoded, message)
}

// result returns the status of a stream that has ended. One without messages may have it in its headers.
func (s stream) result() error {
	field := func(name string) string { return cmp.Or(s.Trailer.Get(name), s.Header.Get(name)) }
	code, err := strconv.ParseUint(field("Grpc-Status"), 10, 32)
	if err != nil {
		return errors.New("the response has no gRPC status")
	}
	text := field("Grpc-Message")
	if plain, err := url.PathUnescape(text); err == nil {
		text = plain
	}
	return status.Error(codes.Code(code), text)
}
