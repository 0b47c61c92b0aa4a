package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// ProbeOutcome is how far a new client got with a member.
type ProbeOutcome int

// Values of ProbeOutcome. The zero value means that the member was not probed.
const (
	// ProbeNoAnswer means that the connection failed, or that the member did not answer in time.
	ProbeNoAnswer ProbeOutcome = iota + 1
	// ProbeRefused means that the client or the member rejected the other's certificate.
	ProbeRefused
	// ProbeUnauthorized means that the client has no credentials with which etcd lets it read.
	ProbeUnauthorized
	// ProbeNoLeader means that the member answered, and has no leader.
	ProbeNoLeader
	// ProbeNoRead means that the member has a leader, but served no linearizable read in time. The member is slow, or
	// it is a learner.
	ProbeNoRead
	// ProbeServed means that the member served a linearizable read.
	ProbeServed
)

// ProbeResult is the result of Probe.
type ProbeResult struct {
	Outcome ProbeOutcome
	// Cause explains a failure. It has no port or current time, so the same failure always has the same text.
	Cause string
	// Status is nil unless the member has reported it.
	Status *Status
}

// probeKey is the key of a test read, and need not exist. Reading one key takes the same time in a database of any
// size.
const probeKey = "health"

// Probe opens one new connection to a member, asks for its status, and makes a linearizable read. ctx must have a
// deadline.
//
// It uses gRPC directly, because etcd's client library reconnects until the deadline, and then reports every failure as
// a timeout.
func (d NetDialer) Probe(ctx context.Context, target Target) ProbeResult {
	attempt := &connectionAttempt{TransportCredentials: insecure.NewCredentials()}
	if target.TLS != nil {
		attempt.TransportCredentials = credentials.NewTLS(target.TLS)
	}
	connection, err := d.newProbeConnection(target, attempt)
	if err != nil {
		return ProbeResult{Outcome: ProbeNoAnswer, Cause: err.Error()}
	}
	defer func() { _ = connection.Close() }()

	if target.Password != "" {
		login := &etcdserverpb.AuthenticateRequest{Name: target.User, Password: target.Password}
		session, err := etcdserverpb.NewAuthClient(connection).Authenticate(ctx, login)
		if err != nil {
			return attempt.explainFailure(err)
		}
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, session.Token)
	}

	response, err := etcdserverpb.NewMaintenanceClient(connection).Status(ctx, &etcdserverpb.StatusRequest{})
	if err != nil {
		return attempt.explainFailure(err)
	}
	result := ProbeResult{Status: new(statusOf(response))}
	if response.Leader == 0 {
		result.Outcome = ProbeNoLeader
		result.Cause = "the member has no leader"
		return result
	}

	read := &etcdserverpb.RangeRequest{Key: []byte(probeKey), CountOnly: true}
	_, err = etcdserverpb.NewKVClient(connection).Range(ctx, read)
	switch {
	case err == nil:
		result.Outcome = ProbeServed
	case Unauthorized(rpctypes.Error(err)):
		result.Outcome = ProbeUnauthorized
		result.Cause = rpctypes.Error(err).Error()
	default:
		result.Outcome = ProbeNoRead
		result.Cause = "the member did not complete a linearizable read"
	}
	return result
}

// newProbeConnection returns a gRPC client that connects on its first call. attempt records the outcome of connecting.
func (d NetDialer) newProbeConnection(target Target, attempt *connectionAttempt) (*grpc.ClientConn, error) {
	connect := func(ctx context.Context, address string) (net.Conn, error) {
		connection, err := d.connect(ctx, "tcp", address)
		if err != nil {
			attempt.recordError(err)
		}
		return connection, err
	}
	return grpc.NewClient("passthrough:///"+target.address(),
		grpc.WithTransportCredentials(attempt),
		grpc.WithContextDialer(connect),
		grpc.WithNoProxy(), // HTTPS_PROXY is meant for S3.
		// The connection has no buffers, because the messages are tiny and many probes run at once.
		grpc.WithReadBufferSize(0),
		grpc.WithWriteBufferSize(0),
	)
}

// connectionAttempt records how connecting and the TLS handshake ended. gRPC passes their errors on only as text.
type connectionAttempt struct {
	credentials.TransportCredentials

	mu  sync.Mutex
	err error
	// encrypted reports that the TLS handshake has succeeded.
	encrypted bool
}

// ClientHandshake implements credentials.TransportCredentials.
func (a *connectionAttempt) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	connection, info, err := a.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		a.recordError(err)
		return nil, nil, err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	_, a.encrypted = info.(credentials.TLSInfo)
	return connection, info, nil
}

func (a *connectionAttempt) recordError(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.err = err
}

// explainFailure returns the result of a probe whose login or status call has failed with callErr.
func (a *connectionAttempt) explainFailure(callErr error) ProbeResult {
	a.mu.Lock()
	defer a.mu.Unlock()

	etcdErr := rpctypes.Error(callErr)
	if Unauthorized(etcdErr) {
		return ProbeResult{Outcome: ProbeUnauthorized, Cause: etcdErr.Error()}
	}
	// A login fails with one of these errors if the cluster has no quorum.
	if errors.Is(etcdErr, rpctypes.ErrNoLeader) || errors.Is(etcdErr, rpctypes.ErrTimeout) {
		return ProbeResult{Outcome: ProbeNoRead, Cause: etcdErr.Error()}
	}
	if a.err != nil {
		return explainConnectionError(a.err)
	}

	// With TLS 1.3, a server rejects the client's certificate only after the client has finished the handshake.
	if a.encrypted && status.Code(callErr) == codes.Unavailable {
		return certificateRefused("the member closed the connection after the TLS handshake, " +
			"as it does when it rejects the client certificate")
	}
	return noAnswer("the member did not answer")
}

// explainConnectionError returns the result of a probe that could not connect, or whose TLS handshake has failed.
func explainConnectionError(err error) ProbeResult {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		return certificateRefused(fmt.Sprintf("certificate %q is valid only from %s to %s",
			invalid.Cert.Subject.CommonName,
			text.Time(invalid.Cert.NotBefore),
			text.Time(invalid.Cert.NotAfter)))
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return certificateRefused("the server certificate is not valid for the member's name")
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return certificateRefused("the server certificate cannot be verified with the ca.crt of its Secret")
	}
	// This is how crypto/tls reports an alert from the other side.
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return certificateRefused("the member ended the TLS handshake: " + alert.Err.Error())
	}

	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return noAnswer("the member's name cannot be resolved")
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return noAnswer("the connection was refused")
	}
	return noAnswer("the member did not answer")
}

func certificateRefused(cause string) ProbeResult {
	return ProbeResult{Outcome: ProbeRefused, Cause: cause}
}

func noAnswer(cause string) ProbeResult {
	return ProbeResult{Outcome: ProbeNoAnswer, Cause: cause}
}
