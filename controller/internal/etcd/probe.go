package etcd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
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
	// ProbeNoRead means that the member has a leader, but served no linearizable read in time. It is slow, or a learner.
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

// probeKey need not exist. Reading one key takes the same time in a database of any size.
const probeKey = "health"

// Probe opens one new connection to a member, asks for its status, and makes a linearizable read. ctx must have a deadline.
//
// It uses gRPC directly, because etcd's client library reconnects until the deadline, and then reports every failure as a timeout.
func (d NetDialer) Probe(ctx context.Context, target Target) ProbeResult {
	attempt := &connectionAttempt{TransportCredentials: insecure.NewCredentials()}
	if target.TLS != nil {
		attempt.TransportCredentials = credentials.NewTLS(target.TLS)
	}
	connect := func(ctx context.Context, address string) (net.Conn, error) {
		c, err := d.connect(ctx, "tcp", address)
		if err != nil {
			attempt.record(err)
		}
		return c, err
	}
	address := net.JoinHostPort(target.Host, strconv.Itoa(target.Port))
	connection, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(attempt),
		grpc.WithContextDialer(connect),
		grpc.WithNoProxy(), // HTTPS_PROXY is for S3
		// The messages are tiny, and many probes run at once.
		grpc.WithReadBufferSize(0),
		grpc.WithWriteBufferSize(0),
	)
	if err != nil {
		return ProbeResult{Outcome: ProbeNoAnswer, Cause: err.Error()}
	}
	defer func() { _ = connection.Close() }()

	if target.Password != "" {
		login := &etcdserverpb.AuthenticateRequest{Name: target.User, Password: target.Password}
		session, err := etcdserverpb.NewAuthClient(connection).Authenticate(ctx, login)
		if err != nil {
			return attempt.explain(err)
		}
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, session.Token)
	}
	response, err := etcdserverpb.NewMaintenanceClient(connection).Status(ctx, &etcdserverpb.StatusRequest{})
	if err != nil {
		return attempt.explain(err)
	}
	result := ProbeResult{Status: new(statusOf(response))}
	if response.Leader == 0 {
		result.Outcome = ProbeNoLeader
		result.Cause = "the member has no leader"
		return result
	}
	_, err = etcdserverpb.NewKVClient(connection).Range(ctx, &etcdserverpb.RangeRequest{Key: []byte(probeKey), CountOnly: true})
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

// connectionAttempt records how connecting and the TLS handshake ended. gRPC passes their errors on only as text.
type connectionAttempt struct {
	credentials.TransportCredentials

	mu        sync.Mutex
	err       error
	encrypted bool // the TLS handshake has succeeded
}

// ClientHandshake implements credentials.TransportCredentials.
func (a *connectionAttempt) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c, info, err := a.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		a.record(err)
		return nil, nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	_, a.encrypted = info.(credentials.TLSInfo)
	return c, info, nil
}

func (a *connectionAttempt) record(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.err = err
}

// explain returns the result of a probe whose first call has failed with callErr.
func (a *connectionAttempt) explain(callErr error) ProbeResult {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := rpctypes.Error(callErr); Unauthorized(err) {
		return ProbeResult{Outcome: ProbeUnauthorized, Cause: err.Error()}
	}
	if err := rpctypes.Error(callErr); errors.Is(err, rpctypes.ErrNoLeader) || errors.Is(err, rpctypes.ErrTimeout) {
		return ProbeResult{Outcome: ProbeNoRead, Cause: err.Error()} // a login needs a quorum
	}
	if a.err != nil {
		return explainConnectionError(a.err)
	}
	// With TLS 1.3, a server rejects the client's certificate only after the client has finished the handshake.
	if a.encrypted && status.Code(callErr) == codes.Unavailable {
		return ProbeResult{
			Outcome: ProbeRefused,
			Cause:   "the member closed the connection after the TLS handshake, as it does when it rejects the client certificate",
		}
	}
	return ProbeResult{Outcome: ProbeNoAnswer, Cause: "the member did not answer"}
}

func explainConnectionError(err error) ProbeResult {
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		cause := fmt.Sprintf("certificate %q is valid only from %s to %s", invalid.Cert.Subject.CommonName,
			invalid.Cert.NotBefore.UTC().Format(time.RFC3339), invalid.Cert.NotAfter.UTC().Format(time.RFC3339))
		return ProbeResult{Outcome: ProbeRefused, Cause: cause}
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return ProbeResult{Outcome: ProbeRefused, Cause: "the server certificate is not valid for the member's name"}
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return ProbeResult{Outcome: ProbeRefused, Cause: "the server certificate cannot be verified with the ca.crt of its Secret"}
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" {
		return ProbeResult{Outcome: ProbeRefused, Cause: "the member ended the TLS handshake: " + alert.Err.Error()}
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return ProbeResult{Outcome: ProbeNoAnswer, Cause: "the member's name cannot be resolved"}
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return ProbeResult{Outcome: ProbeNoAnswer, Cause: "the connection was refused"}
	}
	return ProbeResult{Outcome: ProbeNoAnswer, Cause: "the member did not answer"}
}
