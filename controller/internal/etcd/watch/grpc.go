package watch

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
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
	// prefixBytes is the size of the prefix of each gRPC message: one byte that says whether the message is compressed,
	// and four bytes for its length.
	prefixBytes = 5
	// uncompressed is the value of the first byte for a message without compression.
	uncompressed = 0
)

var errMessageTooLarge = errors.New("the response is too large")

// smallBuffers hold messages of up to windowBytes until they are decoded.
var smallBuffers = sync.Pool{New: func() any { return &bytes.Buffer{} }}

// stream is the response to a gRPC call. The caller must close its body.
type stream struct{ *http.Response }

// openStream calls a gRPC method with one request message. That suffices for a watch too, because etcd keeps a watch
// running after the client has ended its requests.
func (m *Member) openStream(ctx context.Context, method string, message proto.Message) (stream, error) {
	body, err := encodeMessage(message)
	if err != nil {
		return stream{}, err
	}
	methodURL := m.scheme + "://" + m.address + method
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, methodURL, bytes.NewReader(body))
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
	return stream{Response: response}, nil
}

// encodeMessage returns a message in gRPC's wire format, with its prefix.
func encodeMessage(message proto.Message) ([]byte, error) {
	size := uint32(proto.Size(message)) //nolint:gosec // requests are small
	prefix := binary.BigEndian.AppendUint32([]byte{uncompressed}, size)
	return proto.MarshalOptions{}.MarshalAppend(prefix, message)
}

// callUnary calls a gRPC method that returns one small message.
func (m *Member) callUnary(
	ctx context.Context, timeout time.Duration, method string, request, response proto.Message,
) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	s, err := m.openStream(ctx, method, request)
	if err != nil {
		return err
	}
	defer func() { _ = s.Body.Close() }()

	if err := s.receive(response, windowBytes); err != nil {
		return err
	}

	// The status is in the trailers, which arrive only after the end of the body has been read.
	// So one more byte is requested, which is expected to fail with EOF.
	_, err = io.CopyN(io.Discard, s.Body, 1)
	if errors.Is(err, io.EOF) {
		return s.finalStatus()
	}
	if err != nil {
		return err
	}
	return errors.New("the response has more than one message")
}

// receive decodes the next message, which may have up to maxBytes. The end of the stream is an error.
func (s stream) receive(message proto.Message, maxBytes int64) error {
	var prefix [prefixBytes]byte
	_, err := io.ReadFull(s.Body, prefix[:])
	if errors.Is(err, io.EOF) {
		return cmp.Or(s.finalStatus(), errors.New("the member has ended the response"))
	}
	if err != nil {
		return err
	}

	if prefix[0] != uncompressed {
		return errors.New("the response is not an uncompressed gRPC message")
	}
	size := int64(binary.BigEndian.Uint32(prefix[1:]))
	if size > maxBytes {
		return errMessageTooLarge
	}

	// A large message gets its own buffer, so that the pool does not keep that much memory.
	buffer := &bytes.Buffer{}
	if size <= windowBytes {
		buffer, _ = smallBuffers.Get().(*bytes.Buffer)
		defer smallBuffers.Put(buffer)
	}
	buffer.Grow(int(size))
	encoded := buffer.AvailableBuffer()[:size]

	if _, err := io.ReadFull(s.Body, encoded); err != nil {
		return err
	}
	return proto.Unmarshal(encoded, message)
}

// finalStatus returns the gRPC status of a stream that has ended, or nil if the status is OK.
func (s stream) finalStatus() error {
	code, err := strconv.ParseUint(s.statusField("Grpc-Status"), 10, 32)
	if err != nil {
		return errors.New("the response has no gRPC status")
	}
	message := s.statusField("Grpc-Message")
	if unescaped, err := url.PathUnescape(message); err == nil {
		message = unescaped
	}
	return status.Error(codes.Code(code), message)
}

// statusField returns a field of the trailers. A response without messages may have the field in its headers instead.
func (s stream) statusField(name string) string {
	return cmp.Or(s.Trailer.Get(name), s.Header.Get(name))
}
