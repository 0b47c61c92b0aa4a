package etcd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

const (
	// loginTimeout limits a password login.
	loginTimeout = 3 * time.Second

	keepAliveInterval = 10 * time.Second
	keepAliveTimeout  = 5 * time.Second
)

// lowestKey sorts before or equal to every key in etcd.
const lowestKey = "\x00"

// NetDialer dials real members. Resolve can redirect a "host:port" to another address. The certificate is still
// verified against the original host.
type NetDialer struct {
	Resolve Resolver
}

var _ Dialer = NetDialer{}

// capabilities lists the interfaces that dialAs can return. The compiler checks that conn implements them all.
type capabilities interface {
	Reader
	History
	Login
	Maintenance
	KeySpace
	Backend
}

// dialAs returns a connection as one of its capabilities. On error the interface is nil, and not a typed nil pointer.
func dialAs[T any](d NetDialer, target Target) (T, error) {
	c, err := d.dial(target)
	if err != nil {
		var none T
		return none, err
	}
	capability, _ := capabilities(c).(T)
	return capability, nil
}

// Dial implements Dialer.
func (d NetDialer) Dial(target Target) (Reader, error) {
	return dialAs[Reader](d, target)
}

func (d NetDialer) dial(target Target) (*conn, error) {
	return d.dialWithin(target, loginTimeout)
}

// dialWithin creates a client of one member. If the target has a password, it also logs in, within the timeout.
func (d NetDialer) dialWithin(target Target, timeout time.Duration) (*conn, error) {
	if target.Host == "" || target.Port <= 0 {
		return nil, fmt.Errorf("etcd endpoint %q port %d: host and port are required", target.Host, target.Port)
	}

	endpoint := target.scheme() + "://" + target.address()
	connect := func(ctx context.Context, address string) (net.Conn, error) { return d.connect(ctx, "tcp", address) }
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   []string{endpoint},
		TLS:         target.TLS,
		Username:    target.User,
		Password:    target.Password,
		DialTimeout: timeout,
		Logger:      zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithNoProxy(), // HTTPS_PROXY is meant for S3.
			grpc.WithContextDialer(connect),
		},
		DialKeepAliveTime:    keepAliveInterval,
		DialKeepAliveTimeout: keepAliveTimeout,
	})
	if err != nil {
		return nil, fmt.Errorf("etcd endpoint %s: %w", endpoint, err)
	}
	return &conn{client: client, host: target.Host, endpoint: endpoint}, nil
}

// address returns the target's "host:port".
func (t Target) address() string {
	return net.JoinHostPort(t.Host, strconv.Itoa(t.Port))
}

func (t Target) scheme() string {
	if t.TLS == nil {
		return "http"
	}
	return "https"
}

// connect opens a network connection to the address that Resolve selects.
func (d NetDialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, d.Resolve.Address(address))
}

// conn is a client of exactly one member. Its methods are spread over the files of the interfaces that they implement.
type conn struct {
	client   *clientv3.Client
	host     string
	endpoint string
}

func (c *conn) Status(ctx context.Context) (Status, error) {
	response, err := c.client.Status(ctx, c.endpoint)
	if err != nil {
		return Status{}, c.wrapError("status", err)
	}
	return statusOf((*etcdserverpb.StatusResponse)(response)), nil
}

func statusOf(response *etcdserverpb.StatusResponse) Status {
	return Status{
		ClusterID: response.Header.ClusterId,
		MemberID:  response.Header.MemberId,
		Leader:    response.Leader,
		Version:   response.Version,
		Revision:  response.Header.Revision,
		Applied:   response.RaftAppliedIndex,
		DBSize:    response.DbSize,
		DBInUse:   response.DbSizeInUse,
		Learner:   response.IsLearner,
		Errors:    response.Errors,
	}
}

func (c *conn) Revision(ctx context.Context) (int64, error) {
	response, err := c.client.Get(ctx, lowestKey, clientv3.WithCountOnly())
	if err != nil {
		return 0, c.wrapError("read of the revision", err)
	}
	return response.Header.Revision, nil
}

func (c *conn) HashKV(ctx context.Context, revision int64) (Hash, error) {
	response, err := c.client.HashKV(ctx, c.endpoint, revision)
	if err != nil {
		return Hash{}, c.wrapError("hash", err)
	}
	return Hash{Hash: response.Hash, CompactRevision: response.CompactRevision}, nil
}

func (c *conn) CountKeys(ctx context.Context, revision int64) (int64, error) {
	response, err := c.client.Get(ctx, lowestKey,
		clientv3.WithFromKey(), clientv3.WithCountOnly(), clientv3.WithRev(revision))
	if errors.Is(err, rpctypes.ErrCompacted) {
		return 0, c.wrapError("key count", ErrCompacted)
	}
	if err != nil {
		return 0, c.wrapError("key count", err)
	}
	return response.Count, nil
}

func (c *conn) Close() error {
	err := c.client.Close()
	// The client's Close cancels the client's own context. It returns that context's error if no connection is left to
	// close, as on a second call. That is no failure.
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return c.wrapError("close", err)
}

// logAction logs a disruptive call. It appends the member's name to the message.
func (c *conn) logAction(ctx context.Context, action actionlog.Action, message string) {
	member := actionlog.Member(c.host)
	actionlog.Log(ctx, action, member, message+" "+member)
}

// wrapError adds the name of the call and the member to an error. It returns nil if the error is nil.
func (c *conn) wrapError(call string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("etcd %s of %s: %w", call, c.endpoint, err)
}
