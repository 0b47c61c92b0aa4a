// Package etcdserver runs a real single-member etcd, for tests that need data but not Kubernetes.
package etcdserver

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/cozy-etcd/cozy-etcd/tests/env/ports"
	"github.com/cozy-etcd/cozy-etcd/tests/env/process"
)

// Server is a running member and a client for it.
type Server struct {
	*clientv3.Client
	Address string // host:port for clients
	// TLSAddress is host:port for clients with a certificate. Only StartTLS sets it.
	TLSAddress string

	child *process.Process
}

// Start runs the binary and waits until it serves reads. The process dies with its parent. The member uses etcdutl's
// default name and peer URL, so data may be a directory that etcdutl restored with its defaults. The log is written
// next to that directory, and fsync is disabled. args are passed to etcd.
func Start(ctx context.Context, binary, data string, args ...string) (*Server, error) {
	return start(ctx, binary, data, "", args)
}

// StartTLS is Start for a member that also serves TLS, and requires a client certificate there. secret has tls.crt,
// tls.key and ca.crt.
func StartTLS(ctx context.Context, binary, data string, secret map[string][]byte) (*Server, error) {
	address, err := ports.Address()
	if err != nil {
		return nil, err
	}
	args := []string{"--client-cert-auth"}
	keysByFlag := map[string]string{"--cert-file=": "tls.crt", "--key-file=": "tls.key", "--trusted-ca-file=": "ca.crt"}
	for flag, key := range keysByFlag {
		path := filepath.Join(filepath.Dir(data), key)
		if err := os.WriteFile(path, secret[key], 0o600); err != nil {
			return nil, err
		}
		args = append(args, flag+path)
	}
	return start(ctx, binary, data, address, args)
}

func start(ctx context.Context, binary, data, tlsAddress string, args []string) (*Server, error) {
	client, err := ports.Address()
	if err != nil {
		return nil, err
	}
	peer, err := ports.Address()
	if err != nil {
		return nil, err
	}

	listen := "http://" + client
	if tlsAddress != "" {
		listen += ",https://" + tlsAddress
	}
	child, err := process.Start(ctx, process.Spec{
		Name: filepath.Base(binary),
		Path: binary,
		Dir:  filepath.Dir(data),
		Args: append([]string{
			"--name=default",
			"--data-dir=" + data,
			"--listen-client-urls=" + listen,
			"--advertise-client-urls=http://" + client,
			"--listen-peer-urls=http://" + peer,
			"--initial-advertise-peer-urls=http://localhost:2380",
			"--initial-cluster=default=http://localhost:2380",
			"--unsafe-no-fsync",
			"--log-level=error",
			"--election-timeout=250",
			"--heartbeat-interval=50",
		}, args...),
		Ready: process.AnswersOK(http.DefaultClient, "http://"+client+"/readyz"),
	})
	if err != nil {
		return nil, err
	}

	c, err := clientv3.New(clientv3.Config{Endpoints: []string{"http://" + client}, Logger: zap.NewNop()})
	if err != nil {
		child.Kill()
		return nil, fmt.Errorf("client of the etcd at %s: %w", client, err)
	}
	return &Server{Client: c, Address: client, TLSAddress: tlsAddress, child: child}, nil
}

// Stop kills the member.
func (s *Server) Stop() {
	_ = s.Close()
	s.child.Kill()
}
