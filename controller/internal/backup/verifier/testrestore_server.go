package verifier

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

const loopback = "127.0.0.1"

// server is a running etcd.
type server struct {
	target etcd.Target
	output *tail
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
	config, files, err := certificates(dir)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	s := &server{target: etcd.Target{Host: loopback, Port: client, TLS: config}, output: &tail{}, cancel: cancel, ended: make(chan struct{})}
	address := fmt.Sprintf("https://%s:%d", loopback, client)
	cmd := exec.CommandContext(ctx, binary,
		"--name=default", "--data-dir="+filepath.Join(dir, dataName), "--listen-client-urls="+address, "--advertise-client-urls="+address,
		fmt.Sprintf("--listen-peer-urls=http://%s:%d", loopback, peer),
		"--initial-advertise-peer-urls=http://localhost:2380", "--initial-cluster=default=http://localhost:2380",
		"--client-cert-auth", "--trusted-ca-file="+files.ca, "--cert-file="+files.cert, "--key-file="+files.key,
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
	exit := (*exec.ExitError)(nil)
	if errors.As(s.err, &exit) && exit.Exited() {
		return fault.Terminalf(backupsv1alpha1.ReasonBootstrapFailed, "etcd does not start from the snapshot: %w: %s", s.err, s.output)
	}
	return fmt.Errorf("the etcd of the test restore was terminated: %w: %s", s.err, s.output)
}

func freePort(ctx context.Context) (int, error) {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", loopback+":0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = l.Close() }()
	address, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		return 0, os.ErrInvalid
	}
	return address.Port, nil
}

// tail keeps the last bytes of etcd's output.
type tail struct {
	mu   sync.Mutex
	data []byte
}

const tailSize = 1024

// Write implements io.Writer.
func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, b...)
	if extra := len(t.data) - tailSize; extra > 0 {
		t.data = append(t.data[:0], t.data[extra:]...)
	}
	return len(b), nil
}

// String returns the kept output, quoted.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return fmt.Sprintf("%q", t.data)
}
