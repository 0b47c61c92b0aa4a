// Package watch follows all keys of one etcd member. It does not use clientv3, which buffers events without a bound. Here a reader that
// falls behind makes the member wait.
//
// It sends its four gRPC calls with net/http. One process holds a thousand connections, and one of grpc-go has six more goroutines and
// holds about 128 KiB of events for a reader that waits.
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
	// requestTimeout limits each request other than the watch.
	requestTimeout = 5 * time.Second
)

// ErrTooLarge means that a message exceeds the limit. It has a single event, or is the start of a backlog: etcd does not fragment the
// events that are ready before it has confirmed the watch.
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
	conn            *http.ClientConn
	scheme, address string
	token           string
}

// Dial connects to a member, and logs in if the target has a user.
func Dial(ctx context.Context, resolve etcd.Resolver, target etcd.Target) (*Member, error) {
	m := &Member{scheme: scheme(target.TLS), address: net.JoinHostPort(target.Host, strconv.Itoa(target.Port))}
	var err error
	if m.conn, err = connect(ctx, m.address, resolve.Address(m.address), target.TLS); err != nil {
		return nil, m.wrap("connection", err)
	}
	if err := m.login(ctx, target); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

func (m *Member) login(ctx context.Context, target etcd.Target) error {
	if target.User == "" {
		return nil
	}
	request, response := &pb.AuthenticateRequest{Name: target.User, Password: target.Password}, &pb.AuthenticateResponse{}
	err := m.call(ctx, etcd.PasswordTimeout, pb.Auth_Authenticate_FullMethodName, request, response)
	if err != nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled) {
		return m.wrap("login", err)
	}
	m.token = response.GetToken()
	return nil
}

// Current returns the cluster's revision by a linearizable read. A member that lags responds only when it has caught up.
func (m *Member) Current(ctx context.Context) (Position, error) {
	request, response := &pb.RangeRequest{Key: []byte{0}, CountOnly: true}, &pb.RangeResponse{}
	if err := m.call(ctx, requestTimeout, pb.KV_Range_FullMethodName, request, response); err != nil {
		return Position{}, m.wrap("read of the revision", err)
	}
	return Position{ClusterID: response.GetHeader().GetClusterId(), Revision: response.GetHeader().GetRevision()}, nil
}

// Auth returns a value that changes with every change of users, passwords or roles, none of which appears in a watch.
func (m *Member) Auth(ctx context.Context) (string, error) {
	response := &pb.AuthStatusResponse{}
	if err := m.call(ctx, requestTimeout, pb.Auth_AuthStatus_FullMethodName, &pb.AuthStatusRequest{}, response); err != nil {
		return "", m.wrap("authentication status", err)
	}
	// Enabling authentication does not raise the revision.
	return fmt.Sprintf("%t/%d", response.GetEnabled(), response.GetAuthRevision()), nil
}

// AuthEnabled reports whether a result of Auth is of an etcd with authentication on.
func AuthEnabled(auth string) bool { return strings.HasPrefix(auth, "true/") }

// Watch yields the events of all keys from a revision on. It always ends with an error, which may be etcd.ErrCompacted or ErrTooLarge.
func (m *Member) Watch(ctx context.Context, from int64) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: from, Fragment: true}
		request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
		s, err := m.open(ctx, pb.Watch_Watch_FullMethodName, request)
		if err == nil {
			defer func() { _ = s.Body.Close() }()
		}
		for err == nil {
			var batch Batch
			if batch, err = nextBatch(s); len(batch.Events) > 0 && !yield(batch, nil) {
				return
			}
		}
		yield(Batch{}, m.wrap("watch", err))
	}
}

func nextBatch(s stream) (Batch, error) {
	response := &pb.WatchResponse{}
	switch err := s.receive(response, maxMessageBytes); {
	case errors.Is(err, errMessageTooLarge):
		return Batch{}, ErrTooLarge
	case err != nil:
		return Batch{}, err
	case response.GetCompactRevision() > 0:
		return Batch{}, etcd.ErrCompacted
	case response.GetCanceled():
		return Batch{}, fmt.Errorf("the member cancelled it: %s", response.GetCancelReason())
	}
	return Batch{ClusterID: response.GetHeader().GetClusterId(), Events: response.GetEvents(), Fragment: response.GetFragment()}, nil
}

// Close closes the connection, which ends its watches.
func (m *Member) Close() error { return m.conn.Close() }

func (m *Member) wrap(what string, err error) error {
	return fmt.Errorf("etcd %s of %s: %w", what, m.address, rpctypes.Error(err))
}
