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

// NetDialer dials real members. Resolve can redirect a "host:port"; the certificate is still verified against the original host.
type NetDialer struct {
	Resolve Resolver
}

var _ Dialer = NetDialer{}

// capabilities lists the interfaces that dialAs can return.
type capabilities interface {
	Reader
	History
	Login
	Maintenance
	KeySpace
	Backend
}

// dialAs returns a connection as one of its capabilities. On error the interface is nil, not a typed nil pointer.
func dialAs[T any](d NetDialer, t Target) (c T, err error) {
	r, err := d.dial(t)
	if err == nil {
		c, _ = capabilities(r).(T)
	}
	return c, err
}

// Dial implements Dialer.
func (d NetDialer) Dial(t Target) (Reader, error) { return dialAs[Reader](d, t) }

func (d NetDialer) dial(t Target) (*conn, error) { return d.dialWithin(t, loginTimeout) }

func (d NetDialer) dialWithin(t Target, login time.Duration) (*conn, error) {
	if t.Host == "" || t.Port <= 0 {
		return nil, fmt.Errorf("etcd endpoint %q port %d: host and port are required", t.Host, t.Port)
	}
	scheme := "http"
	if t.TLS != nil {
		scheme = "https"
	}
	endpoint := scheme + "://" + net.JoinHostPort(t.Host, strconv.Itoa(t.Port))
	c, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint},
		TLS:       t.TLS,
		Username:  t.User,
		Password:  t.Password,
		// With a password, dialing includes the login.
		DialTimeout: login,
		Logger:      zap.NewNop(),
		DialOptions: []grpc.DialOption{
			grpc.WithNoProxy(), // HTTPS_PROXY is for S3
			grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return d.connect(ctx, "tcp", address) }),
		},
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: 5 * time.Second,
	})
	if err != nil {
		return nil, fmt.Errorf("etcd endpoint %s: %w", endpoint, err)
	}
	return &conn{c: c, host: t.Host, endpoint: endpoint}, nil
}

// connect opens a network connection to the address that Resolve selects.
func (d NetDialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, d.Resolve.Address(address))
}

// loginTimeout limits a password login.
const loginTimeout = 3 * time.Second

type conn struct {
	c        *clientv3.Client
	host     string
	endpoint string
}

func (r *conn) Status(ctx context.Context) (Status, error) {
	s, err := r.c.Status(ctx, r.endpoint)
	if err != nil {
		return Status{}, r.wrap("status", err)
	}
	return statusOf((*etcdserverpb.StatusResponse)(s)), nil
}

func statusOf(s *etcdserverpb.StatusResponse) Status {
	return Status{
		ClusterID: s.Header.ClusterId, MemberID: s.Header.MemberId, Leader: s.Leader, Version: s.Version, Revision: s.Header.Revision,
		Applied: s.RaftAppliedIndex, DBSize: s.DbSize, DBInUse: s.DbSizeInUse, Learner: s.IsLearner, Errors: s.Errors,
	}
}

func (r *conn) HashKV(ctx context.Context, revision int64) (Hash, error) {
	h, err := r.c.HashKV(ctx, r.endpoint, revision)
	if err != nil {
		return Hash{}, r.wrap("hash", err)
	}
	return Hash{Hash: h.Hash, CompactRevision: h.CompactRevision}, nil
}

func (r *conn) CountKeys(ctx context.Context, revision int64) (int64, error) {
	g, err := r.c.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly(), clientv3.WithRev(revision))
	if errors.Is(err, rpctypes.ErrCompacted) {
		return 0, r.wrap("key count", ErrCompacted)
	}
	if err != nil {
		return 0, r.wrap("key count", err)
	}
	return g.Count, nil
}

func (r *conn) Close() error {
	if err := r.c.Close(); err != nil && !errors.Is(err, context.Canceled) {
		return r.wrap("close", err)
	}
	return nil
}

// logAction logs a disruptive call. Its message ends with the member.
func (r *conn) logAction(ctx context.Context, action actionlog.Action, message string) {
	target := actionlog.Member(r.host)
	actionlog.Log(ctx, action, target, message+" "+target)
}

// wrap names the call and the member in an error. It returns nil for nil.
func (r *conn) wrap(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("etcd %s of %s: %w", what, r.endpoint, err)
}
