// Package watch follows all keys of one etcd member. It does not use clientv3, which buffers events without a bound.
// With this package, a reader that falls behind makes the member wait.
//
// It does not use grpc-go either, but sends its four gRPC calls with net/http. One process holds a thousand
// connections. With grpc-go, each would have six more goroutines, and would hold about 128 KiB of events for a reader
// that waits.
package watch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	// maxMessageBytes is twice the size of the fragments that etcd sends by default.
	maxMessageBytes = 4 << 20
	// requestTimeout limits connecting, and each request other than the login and the watch.
	requestTimeout = 5 * time.Second
)

// In etcd's API, a zero byte is the lowest key. As the end of a range, it means that the range has no end.
const (
	lowestKey = "\x00"
	openEnd   = "\x00"
)

// ErrTooLarge means that a message exceeds maxMessageBytes. Either the message has a single large event, or it is the
// start of a backlog: etcd does not fragment the events that are ready before it has confirmed the watch.
var ErrTooLarge = errors.New("a message of the watch is larger than 4 MiB")

// Position is a point in the history of a cluster.
type Position struct {
	ClusterID uint64
	Revision  int64
}

// Batch is one message of a watch.
type Batch struct {
	ClusterID uint64
	Events    []*mvccpb.Event
	// Fragment means that the revision of the last event may continue in the next batch.
	Fragment bool
}

// Member is a connection to one member. Its requests fail if the member is a learner or has no leader.
type Member struct {
	conn    *http.ClientConn
	scheme  string
	address string
	// token is the result of the login. It is empty without a login.
	token string
}

// Dial connects to a member, and logs in if the target has a user.
func Dial(ctx context.Context, resolve etcd.Resolver, target etcd.Target) (*Member, error) {
	m := &Member{
		scheme:  schemeFor(target.TLS),
		address: net.JoinHostPort(target.Host, strconv.Itoa(target.Port)),
	}
	conn, err := connect(ctx, m.address, resolve.Address(m.address), target.TLS)
	if err != nil {
		return nil, m.wrapError("connection", err)
	}
	m.conn = conn

	if err := m.login(ctx, target); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// login gets the token for later requests. It is no error if the member has authentication disabled.
func (m *Member) login(ctx context.Context, target etcd.Target) error {
	if target.User == "" {
		return nil
	}

	request := &pb.AuthenticateRequest{Name: target.User, Password: target.Password}
	response := &pb.AuthenticateResponse{}
	err := m.callUnary(ctx, etcd.PasswordTimeout, pb.Auth_Authenticate_FullMethodName, request, response)
	authDisabled := errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled)
	if err != nil && !authDisabled {
		return m.wrapError("login", err)
	}
	m.token = response.GetToken()
	return nil
}

// Current returns the cluster's revision by a linearizable read. A member that lags responds only when it has caught
// up.
func (m *Member) Current(ctx context.Context) (Position, error) {
	// Only the header of the response matters, so any key will do.
	request := &pb.RangeRequest{Key: []byte(lowestKey), CountOnly: true}
	response := &pb.RangeResponse{}
	if err := m.callUnary(ctx, requestTimeout, pb.KV_Range_FullMethodName, request, response); err != nil {
		return Position{}, m.wrapError("read of the revision", err)
	}
	header := response.GetHeader()
	return Position{ClusterID: header.GetClusterId(), Revision: header.GetRevision()}, nil
}

// Auth returns a value that changes with every change of users, passwords or roles. A watch shows none of these
// changes.
func (m *Member) Auth(ctx context.Context) (string, error) {
	request := &pb.AuthStatusRequest{}
	response := &pb.AuthStatusResponse{}
	if err := m.callUnary(ctx, requestTimeout, pb.Auth_AuthStatus_FullMethodName, request, response); err != nil {
		return "", m.wrapError("authentication status", err)
	}
	// The revision alone is not enough, because enabling authentication does not raise it.
	return fmt.Sprintf("%t/%d", response.GetEnabled(), response.GetAuthRevision()), nil
}

// AuthEnabled reports whether a value that Member.Auth returned comes from an etcd with authentication enabled.
func AuthEnabled(auth string) bool {
	return strings.HasPrefix(auth, "true/")
}

// Watch yields the events of all keys from a revision on. Unless the caller stops first, it ends with an error, which
// may be etcd.ErrCompacted or ErrTooLarge.
func (m *Member) Watch(ctx context.Context, from int64) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		create := &pb.WatchCreateRequest{
			Key:           []byte(lowestKey),
			RangeEnd:      []byte(openEnd),
			StartRevision: from,
			Fragment:      true,
		}
		request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
		s, err := m.openStream(ctx, pb.Watch_Watch_FullMethodName, request)
		if err != nil {
			yield(Batch{}, m.wrapError("watch", err))
			return
		}
		defer func() { _ = s.Body.Close() }()

		for {
			batch, err := nextBatch(s)
			if err != nil {
				yield(Batch{}, m.wrapError("watch", err))
				return
			}
			if len(batch.Events) == 0 {
				continue
			}
			if !yield(batch, nil) {
				return
			}
		}
	}
}

// nextBatch reads the next message of a watch. A message such as the confirmation of the watch has no events.
func nextBatch(s stream) (Batch, error) {
	response := &pb.WatchResponse{}
	err := s.receive(response, maxMessageBytes)
	if errors.Is(err, errMessageTooLarge) {
		return Batch{}, ErrTooLarge
	}
	if err != nil {
		return Batch{}, err
	}

	if response.GetCompactRevision() > 0 {
		return Batch{}, etcd.ErrCompacted
	}
	if response.GetCanceled() {
		return Batch{}, fmt.Errorf("the member cancelled it: %s", response.GetCancelReason())
	}
	return Batch{
		ClusterID: response.GetHeader().GetClusterId(),
		Events:    response.GetEvents(),
		Fragment:  response.GetFragment(),
	}, nil
}

// Close closes the connection, which ends its watches.
func (m *Member) Close() error {
	return m.conn.Close()
}

// wrapError adds the name of the call and the member to an error, and converts a gRPC status to etcd's own error.
func (m *Member) wrapError(call string, err error) error {
	return fmt.Errorf("etcd %s of %s: %w", call, m.address, rpctypes.Error(err))
}
