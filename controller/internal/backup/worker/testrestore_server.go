package worker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"path/filepath"
	"runtime"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const (
	loopback = "127.0.0.1"
	// outputLimit is how many bytes of etcd's output an error quotes.
	outputLimit = 1024
)

// server is a running etcd.
type server struct {
	target etcd.Target
	output *artifact.OutputTail
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // read after ended is closed
}

// startEtcd runs etcd on the data in dir. It accepts only the generated certificate, which authenticates as root.
func startEtcd(ctx context.Context, binary, dir string, limit memoryLimit) (*server, error) {
	client, err := freePort(ctx)
	if err != nil {
		return nil, err
	}
	peer, err := freePort(ctx)
	if err != nil {
		return nil, err
	}
	cert, key := filepath.Join(dir, "etcd.crt"), filepath.Join(dir, "etcd.key")
	config, err := writeCertificate(cert, key)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	s := &server{target: etcd.Target{Host: loopback, Port: client, TLS: config}, cancel: cancel, ended: make(chan struct{})}
	s.output = &artifact.OutputTail{Limit: outputLimit}
	address := fmt.Sprintf("https://%s:%d", loopback, client)
	cmd := exec.CommandContext(ctx, binary,
		"--name=default", "--data-dir="+filepath.Join(dir, dataName), "--listen-client-urls="+address, "--advertise-client-urls="+address,
		fmt.Sprintf("--listen-peer-urls=http://%s:%d", loopback, peer),
		"--initial-advertise-peer-urls=http://localhost:2380", "--initial-cluster=default=http://localhost:2380",
		"--client-cert-auth", "--trusted-ca-file="+cert, "--cert-file="+cert, "--key-file="+key,
		"--enable-grpc-gateway=false", "--quota-backend-bytes=17179869184", "--unsafe-no-fsync", "--log-level=error",
	)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, s.output, s.output
	cmd.Env = []string{"HOME=" + dir, "PATH=", "GOGC=50"}
	if limit.bytes > 0 {
		cmd.Env = append(cmd.Env, fmt.Sprintf("GOMEMLIMIT=%d", limit.bytes/4*3)) // collect garbage before the limit is reached
	}
	cmd.SysProcAttr = artifact.ChildAttributes()
	go func() {
		defer close(s.ended)
		runtime.LockOSThread() // the kernel ties Pdeathsig to the thread that forked
		defer runtime.UnlockOSThread()
		if s.err = cmd.Start(); s.err == nil {
			go limit.enforce(ctx, cmd.Process.Pid)
			s.err = cmd.Wait()
		}
	}()
	return s, nil
}

func (s *server) stop() {
	s.cancel()
	<-s.ended
}

// failure explains why etcd has exited. Its own exit points to damaged data, but a kill or a failure to execute does not.
func (s *server) failure() error {
	if exit, ok := errors.AsType[*exec.ExitError](s.err); ok && exit.Exited() {
		return fault.Terminalf(backupsv1alpha1.ReasonBootstrapFailed, "etcd does not start from the snapshot: %w: %q", s.err, s.output)
	}
	return fmt.Errorf("the etcd of the test restore was terminated: %w: %q", s.err, s.output)
}

func freePort(ctx context.Context) (int, error) {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", loopback+":0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = l.Close() }()
	address, err := netip.ParseAddrPort(l.Addr().String())
	return int(address.Port()), err
}
