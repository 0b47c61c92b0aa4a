// Package etcdserver runs a real single-member etcd over plain HTTP, for tests that need data but not Kubernetes.
package etcdserver

import (
	"context"
	"fmt"
	"net/http"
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

	child *process.Process
}

// Start runs the binary and waits until it serves reads. The process dies with its parent. The member uses etcdutl's default name and peer
// URL, so data may be a directory that etcdutl restored with its defaults. The log is written next to that directory, and fsync is
// disabled. args are passed to etcd.
func Start(ctx context.Context, binary, data string, args ...string) (*Server, error) {
	client, err := ports.Address()
	if err != nil {
		return nil, err
	}
	peer, err := ports.Address()
	if err != nil {
		return nil, err
	}
	child, err := process.Start(ctx, process.Spec{
		Name: filepath.Base(binary), Path: binary, Dir: filepath.Dir(data),
		Args: append([]string{
			"--name=default", "--data-dir=" + data, "--listen-client-urls=http://" + client, "--advertise-client-urls=http://" + client,
			"--listen-peer-urls=http://" + peer, "--initial-advertise-peer-urls=http://localhost:2380",
			"--initial-cluster=default=http://localhost:2380",
			"--unsafe-no-fsync", "--log-level=error", "--election-timeout=250", "--heartbeat-interval=50",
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
	return &Server{Client: c, Address: client, child: child}, nil
}

// Stop kills the member.
func (s *Server) Stop() {
	_ = s.Close()
	s.child.Kill()
}
