// Package watch follows all keys of one etcd member. It uses the gRPC API directly, because clientv3 buffers events without a bound. Here a
// reader that falls behind makes the member wait.
package watch

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	// maxMessageBytes is twice the size of the fragments that etcd sends by default.
	maxMessageBytes = 4 << 20
	// windowBytes is what a member may send beyond the message that is being read.
	windowBytes = 64 << 10
	// bufferBytes replaces gRPC's two buffers of 32 KiB, because one process holds a thousand connections.
	bufferBytes = 4 << 10
	// requestTimeout limits each request other than the watch.
	requestTimeout = 5 * time.Second
)

// ErrTooLarge means that a single event exceeds the size of a message.
var ErrTooLarge = errors.New("an event is larger than 4 MiB")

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
	conn    *grpc.ClientConn
	address string
	token   string
}

// Dial returns a connection to a member. With a password it logs in immediately; otherwise the first request connects.
func Dial(ctx context.Context, resolve etcd.Resolver, target etcd.Target) (*Member, error) {
	m := &Member{address: net.JoinHostPort(target.Host, strconv.Itoa(target.Port))}
	security := insecure.NewCredentials()
	if target.TLS != nil {
		security = credentials.NewTLS(target.TLS)
	}
	var err error
	m.conn, err = grpc.NewClient("passthrough:///"+m.address,
		grpc.WithTransportCredentials(security),
		grpc.WithNoProxy(), // HTTPS_PROXY is for S3
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", resolve.Address(address))
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
		grpc.WithReadBufferSize(bufferBytes), grpc.WithWriteBufferSize(bufferBytes),
		grpc.WithStaticStreamWindowSize(windowBytes), grpc.WithStaticConnWindowSize(4*windowBytes),
		grpc.WithMaxHeaderListSize(windowBytes), grpc.WithDisableRetry(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(windowBytes)))
	if err != nil {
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
	ctx, cancel := context.WithTimeout(m.outgoing(ctx), etcd.PasswordTimeout)
	defer cancel()
	response, err := pb.NewAuthClient(m.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: target.User, Password: target.Password})
	if err != nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled) {
		return m.wrap("login", err)
	}
	m.token = response.GetToken()
	return nil
}

func (m *Member) outgoing(ctx context.Context) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	if m.token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, m.token)
}

// Current returns the cluster's revision by a linearizable read. A member that lags responds only when it has caught up.
func (m *Member) Current(ctx context.Context) (Position, error) {
	ctx, cancel := context.WithTimeout(m.outgoing(ctx), requestTimeout)
	defer cancel()
	response, err := pb.NewKVClient(m.conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
	if err != nil {
		return Position{}, m.wrap("read of the revision", err)
	}
	return Position{ClusterID: response.GetHeader().GetClusterId(), Revision: response.GetHeader().GetRevision()}, nil
}

// Auth returns a value that changes with every change of users, passwords or roles, none of which appears in a watch.
func (m *Member) Auth(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(m.outgoing(ctx), requestTimeout)
	defer cancel()
	response, err := pb.NewAuthClient(m.conn).AuthStatus(ctx, &pb.AuthStatusRequest{})
	if err != nil {
		return "", m.wrap("authentication status", err)
	}
	// Enabling authentication does not raise the revision.
	return fmt.Sprintf("%t/%d", response.GetEnabled(), response.GetAuthRevision()), nil
}

// Watch yields the events of all keys from a revision on. It always ends with an error, which may be etcd.ErrCompacted or ErrTooLarge.
func (m *Member) Watch(ctx context.Context, from int64) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		ctx, cancel := context.WithCancel(m.outgoing(ctx))
		defer cancel()
		stream, err := pb.NewWatchClient(m.conn).Watch(ctx, grpc.MaxCallRecvMsgSize(maxMessageBytes))
		if err == nil {
			create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: from, Fragment: true}
			// If this fails, Recv returns the cause.
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		}
		for err == nil {
			var batch Batch
			if batch, err = receive(stream); len(batch.Events) > 0 && !yield(batch, nil) {
				return
			}
		}
		yield(Batch{}, m.wrap("watch", err))
	}
}

func receive(stream pb.Watch_WatchClient) (Batch, error) {
	response, err := stream.Recv()
	switch {
	case status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "larger than max"):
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
