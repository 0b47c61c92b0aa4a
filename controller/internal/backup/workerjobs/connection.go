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
	// silenceLimit is how long the node on the other side may be silent before the connection counts as broken.
	silenceLimit = 30 * time.Second
	// tcpUserTimeout is the number of Linux's socket option TCP_USER_TIMEOUT.
	tcpUserTimeout = 18
)

// keepAlive ends an idle connection after silenceLimit, which is the sum of the idle time and the four intervals.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: silenceLimit / 3, Interval: silenceLimit / 6, Count: 4}

// connection is the controller's end of the connection to a worker.
type connection struct {
	net.Conn
	// spareBytes is how much the worker may write to its disk. The worker sends this number first, as its greeting.
	spareBytes int64
}

// dialPod connects to a worker's Pod, which is nil if the Job has none. It does not wait for the phase Running, which
// the kubelet reports a second late.
func (l *Launcher) dialPod(ctx context.Context, pod *corev1.Pod) (*connection, error) {
	if pod == nil {
		return nil, errors.New(
			"it has no Pod: the Job was deleted or suspended, or kube-controller-manager is not running")
	}
	// The Pod's status has the worker's public key once the init container has created that key.
	if pod.Status.PodIP == "" || podtls.PublicKey(pod) == "" {
		return nil, errors.New(cmp.Or(l.diagnose(pod), "its Pod is pending"))
	}
	config, err := l.identity.ClientConfig(pod)
	if err != nil {
		return nil, err
	}

	address := l.Resolve.Address(net.JoinHostPort(pod.Status.PodIP, port))
	conn, err := dial(ctx, address, config)
	if err != nil {
		unreachable := fmt.Sprintf("the controller cannot reach its port %s: %v. "+
			"Network policies must allow connections to Pods with the label %s", port, err, labelWorker)
		return nil, errors.New(cmp.Or(l.diagnose(pod), unreachable))
	}
	return conn, nil
}

// dial connects to a worker, and waits for its greeting. Only the greeting shows that the worker has accepted the
// controller: in TLS 1.3, the client's handshake ends before the server has checked the client's key.
func dial(ctx context.Context, address string, config *tls.Config) (*connection, error) {
	dialer := net.Dialer{Timeout: dialTimeout, KeepAliveConfig: keepAlive, Control: limitRetransmission}
	raw, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	conn := &connection{Conn: tls.Client(raw, config)}
	readGreeting := func() error { return binary.Read(conn, binary.BigEndian, &conn.spareBytes) }
	return conn, greet(ctx, raw, readGreeting)
}

// limitRetransmission ends a connection whose sent data stay unacknowledged. That covers a case that keepalive does
// not: a node that is lost while a task is being sent to it.
//
// The option also ends a connection whose receiver stops reading. So only the controller sets it. The worker must not,
// because the controller stops reading while it writes keys to etcd.
func limitRetransmission(_, _ string, conn syscall.RawConn) error {
	if runtime.GOOS != "linux" {
		return nil
	}
	return conn.Control(func(fd uintptr) {
		// The error is ignored, because a sandbox may lack this option.
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, int(silenceLimit.Milliseconds()))
	})
}

// accept is the worker's side of dial. It returns the first connection that authenticates, and closes the listener.
// Each handshake has its own goroutine, so that no other client can delay or end the wait.
func accept(ctx context.Context, listener net.Listener, config *tls.Config, spareBytes int64) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		_ = listener.Close()
	}()

	authenticated := make(chan net.Conn)
	handshake := func(raw net.Conn) {
		conn := tls.Server(raw, config)
		writeGreeting := func() error { return binary.Write(conn, binary.BigEndian, spareBytes) }
		if err := greet(ctx, raw, writeGreeting); err != nil {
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

// greet reads or writes the greeting, which includes the TLS handshake. It closes the connection if that fails or takes
// too long.
func greet(ctx context.Context, raw net.Conn, transferGreeting func() error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	stopWatching := context.AfterFunc(ctx, func() { _ = raw.Close() })
	err := transferGreeting()
	if interrupted := !stopWatching(); interrupted {
		return ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
	}
	return err
}
