package workerjobs

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"runtime"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

const (
	// dialTimeout is short, because the network may drop packets to a Pod that has just started.
	dialTimeout = 2 * time.Second
	// silenceLimit is how long the other side's node may be silent.
	silenceLimit = 30 * time.Second
	// tcpUserTimeout is Linux's socket option TCP_USER_TIMEOUT.
	tcpUserTimeout = 18
)

var keepAlive = net.KeepAliveConfig{Enable: true, Idle: silenceLimit / 3, Interval: silenceLimit / 6, Count: 4}

// connection is the controller's end. The worker begins by sending how many bytes its disk can spare.
type connection struct {
	net.Conn
	spare int64
}

// dial connects to a worker's Pod, which may be nil. It does not wait for the phase Running, which the kubelet reports a second late.
func (l *Launcher) dial(ctx context.Context, pod *corev1.Pod) (*connection, error) {
	if pod == nil {
		return nil, errors.New("it has no Pod: the Job was deleted or suspended, or kube-controller-manager is not running")
	}
	if pod.Status.PodIP == "" || podtls.PublicKey(pod) == "" {
		return nil, errors.New(cmp.Or(l.diagnose(pod), "its Pod is pending"))
	}
	config, err := l.identity.ClientConfig(pod)
	if err != nil {
		return nil, err
	}
	conn, err := dial(ctx, l.Resolve.Address(net.JoinHostPort(pod.Status.PodIP, port)), config)
	if err != nil {
		return nil, errors.New(cmp.Or(l.diagnose(pod), fmt.Sprintf("the controller cannot reach its port %s: %v. "+
			"Network policies must allow connections to Pods with the label %s", port, err, labelWorker)))
	}
	return conn, nil
}

// dial returns once the worker has written. In TLS 1.3, the client's handshake ends before the server has checked its key.
func dial(ctx context.Context, address string, config *tls.Config) (*connection, error) {
	dialer := net.Dialer{Timeout: dialTimeout, KeepAliveConfig: keepAlive, Control: limitRetransmission}
	raw, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	conn := &connection{Conn: tls.Client(raw, config)}
	return conn, greet(ctx, raw, func() error { return binary.Read(conn, binary.BigEndian, &conn.spare) })
}

// limitRetransmission covers what keepalive does not: a node that is lost while a task is being sent to it. Only the controller sets
// it, because it also ends a connection whose receiver stops reading, as the controller does while it writes keys to etcd.
func limitRetransmission(_, _ string, c syscall.RawConn) error {
	if runtime.GOOS != "linux" {
		return nil
	}
	return c.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(silenceLimit.Milliseconds())) // a sandbox may lack it
	})
}

// accept returns the first connection that authenticates, and closes the listener. No other connection can delay or end the wait.
func accept(ctx context.Context, listener net.Listener, config *tls.Config, spare int64) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		_ = listener.Close()
	}()
	authenticated := make(chan net.Conn)
	handshake := func(raw net.Conn) {
		conn := tls.Server(raw, config)
		if greet(ctx, raw, func() error { return binary.Write(conn, binary.BigEndian, spare) }) != nil {
			return
		}
		select {
		case authenticated <- conn:
		case <-ctx.Done():
			_ = raw.Close()
		}
	}
	go func() {
		for ctx.Err() == nil {
			if raw, err := listener.Accept(); err == nil {
				go handshake(raw)
			}
		}
	}()
	select {
	case conn := <-authenticated:
		return conn, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// greet runs the first read or write, which includes the handshake. It closes the connection if that fails or takes too long.
func greet(ctx context.Context, raw net.Conn, first func() error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	err := first()
	if !stop() {
		return ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
	}
	return err
}
