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

// etcdProcess is the temporary etcd of a test restore.
type etcdProcess struct {
	target etcd.Target
	output *artifact.OutputTail
	cancel context.CancelFunc
	ended  chan struct{}
	err    error // read after ended is closed
}

// startEtcd runs etcd on the data in dir. That etcd accepts only a certificate that is generated for it. The
// certificate authenticates as root, so the data can be read even if the snapshot has authentication enabled.
func startEtcd(ctx context.Context, binary, dir string, limit memoryLimit) (*etcdProcess, error) {
	clientPort, err := freePort(ctx)
	if err != nil {
		return nil, err
	}
	peerPort, err := freePort(ctx)
	if err != nil {
		return nil, err
	}
	certFile := filepath.Join(dir, "etcd.crt")
	keyFile := filepath.Join(dir, "etcd.key")
	clientTLS, err := writeCertificate(certFile, keyFile)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithCancel(ctx)
	p := &etcdProcess{
		target: etcd.Target{Host: loopback, Port: clientPort, TLS: clientTLS},
		output: &artifact.OutputTail{Limit: outputLimit},
		cancel: cancel,
		ended:  make(chan struct{}),
	}

	clientURL := fmt.Sprintf("https://%s:%d", loopback, clientPort)
	cmd := exec.CommandContext(ctx, binary,
		"--name=default",
		"--data-dir="+filepath.Join(dir, dataDirName),
		"--listen-client-urls="+clientURL,
		"--advertise-client-urls="+clientURL,
		fmt.Sprintf("--listen-peer-urls=http://%s:%d", loopback, peerPort),
		"--initial-advertise-peer-urls=http://localhost:2380",
		"--initial-cluster=default=http://localhost:2380",
		"--client-cert-auth",
		"--trusted-ca-file="+certFile,
		"--cert-file="+certFile,
		"--key-file="+keyFile,
		"--enable-grpc-gateway=false",
		"--quota-backend-bytes=17179869184", // 16 GiB
		"--unsafe-no-fsync",
		"--log-level=error",
	)
	cmd.Dir = dir
	cmd.Stdout = p.output
	cmd.Stderr = p.output
	cmd.Env = []string{"HOME=" + dir, "PATH=", "GOGC=50"}
	if limit.bytes > 0 {
		// With a soft limit of three quarters, etcd collects its garbage before it reaches the hard limit.
		cmd.Env = append(cmd.Env, fmt.Sprintf("GOMEMLIMIT=%d", limit.bytes/4*3))
	}
	cmd.SysProcAttr = artifact.ChildAttributes()

	go p.run(ctx, cmd, limit)
	return p, nil
}

// run starts the command, and waits until it has exited.
func (p *etcdProcess) run(ctx context.Context, cmd *exec.Cmd, limit memoryLimit) {
	defer close(p.ended)
	// The kernel sends Pdeathsig to the child when the thread that forked it ends, so that thread has to stay alive.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	if err := cmd.Start(); err != nil {
		p.err = err
		return
	}
	go limit.enforce(ctx, cmd.Process.Pid)
	p.err = cmd.Wait()
}

// stop kills etcd, and waits until it has exited.
func (p *etcdProcess) stop() {
	p.cancel()
	<-p.ended
}

// exitError explains why etcd has ended. An etcd that exits with an error of its own points to damaged data. An etcd
// that was killed or could not be executed does not.
func (p *etcdProcess) exitError() error {
	if exit, ok := errors.AsType[*exec.ExitError](p.err); ok && exit.Exited() {
		return fault.Terminalf(backupsv1alpha1.ReasonBootstrapFailed,
			"etcd does not start from the snapshot: %w: %q", p.err, p.output)
	}
	return fmt.Errorf("the etcd of the test restore was terminated: %w: %q", p.err, p.output)
}

// freePort returns a port on loopback that is unused at the moment.
func freePort(ctx context.Context) (int, error) {
	var config net.ListenConfig
	listener, err := config.Listen(ctx, "tcp", loopback+":0")
	if err != nil {
		return 0, err
	}
	defer func() { _ = listener.Close() }()

	address, err := netip.ParseAddrPort(listener.Addr().String())
	return int(address.Port()), err
}
