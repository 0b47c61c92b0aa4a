package workerjobs

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"math"
	"net"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

// acceptLimit is how long a worker waits for the controller to connect. It ends a worker whose controller is gone.
const acceptLimit = startLimit + time.Minute

// workspacesPerWorker is how many workspaces the scratch folder of a Job holds at once. A Job runs a single worker.
const workspacesPerWorker = 1

// programFlags are the flags of Command. job.go sets them, and parseFlags describes them.
type programFlags struct {
	keyFile           string
	publicKeyFile     string
	listenAddress     string
	clientKey         string
	scratchDir        string
	scratchLimit      int64
	testRestoreMemory int64
}

func parseFlags(args []string) (programFlags, error) {
	var flags programFlags
	fs := flag.NewFlagSet("etcd-controller "+Command, flag.ExitOnError)
	fs.StringVar(&flags.keyFile, "key-file", "", "`file` with the worker's private key")
	fs.StringVar(&flags.publicKeyFile, "public-key-file", "",
		"create the key, write its public part to this `file`, and exit")
	fs.StringVar(&flags.listenAddress, "listen", "", "`address` to listen on")
	fs.StringVar(&flags.clientKey, "client-key", "", "the Ed25519 public `key` of the only client, in hex")
	fs.StringVar(&flags.scratchDir, "scratch-dir", "", "`directory` in which the snapshot is unpacked")
	fs.Int64Var(&flags.scratchLimit, "scratch-limit", 0,
		"maximum `bytes` in --scratch-dir, which is on the node's disk; 0 means that it is a volume of its own")
	fs.Int64Var(&flags.testRestoreMemory, "test-restore-memory", 0,
		"maximum `bytes` of memory for the etcd of a test restore; 0 sets no limit")

	err := fs.Parse(args)
	return flags, err
}

// Run runs Command with its arguments. In the init container, it creates the worker's TLS key. Otherwise it waits for
// the controller to connect, and serves the tasks of that one connection.
func Run(ctx context.Context, args []string, tools artifact.Tools) error {
	flags, err := parseFlags(args)
	if err != nil {
		return err
	}

	if flags.keyFile != "" && flags.publicKeyFile != "" {
		return podtls.CreateKey(flags.keyFile, flags.publicKeyFile)
	}
	required := []string{flags.keyFile, flags.listenAddress, flags.clientKey, flags.scratchDir}
	if slices.Contains(required, "") {
		return errors.New(Command + " needs --key-file, --listen, --client-key and --scratch-dir. " +
			"The controller runs it in its worker Jobs")
	}
	return runWorker(ctx, flags, tools)
}

// runWorker serves the controller until the connection or the context ends, or until the node's disk is too full.
func runWorker(ctx context.Context, flags programFlags, tools artifact.Tools) error {
	config, err := podtls.ServerConfig(flags.keyFile, flags.clientKey)
	if err != nil {
		return err
	}
	folder, err := scratch.New(flags.scratchDir, flags.scratchLimit, workspacesPerWorker)
	if err != nil {
		return fmt.Errorf("--scratch-dir: %w", err)
	}
	env := worker.Environment{Scratch: folder, Tools: tools, TestRestoreMemory: flags.testRestoreMemory}

	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)

	// A worker with a volume of its own cannot fill the node's disk, so it needs no guard and announces no limit.
	spareBytes := int64(math.MaxInt64)
	if usesNodeDisk := flags.scratchLimit > 0; usesNodeDisk {
		guard := diskGuard{read: diskOf(flags.scratchDir), limit: flags.scratchLimit, end: end}
		spareBytes = guard.start(ctx)
		env.OnError = guard.taskFailed
	}

	conn, err := awaitController(ctx, flags.listenAddress, config, spareBytes)
	if err != nil {
		return err
	}
	// Closing the connection is the only way to interrupt a read or a write.
	stopWatching := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stopWatching()
	defer func() { _ = conn.Close() }()

	// If the context has ended, its cause, such as a full disk, explains more than the error of Serve does.
	serveErr := worker.Serve(ctx, conn, env)
	return cmp.Or(context.Cause(ctx), serveErr)
}

// awaitController listens until the controller has connected, for at most acceptLimit. It tells the controller how many
// bytes the worker may write to its disk.
func awaitController(ctx context.Context, address string, config *tls.Config, spareBytes int64) (net.Conn, error) {
	listenConfig := net.ListenConfig{KeepAliveConfig: keepAlive}
	listener, err := listenConfig.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	errTooLate := fmt.Errorf("the controller did not connect within %s", acceptLimit)
	ctx, cancel := context.WithTimeoutCause(ctx, acceptLimit, errTooLate)
	defer cancel()
	return accept(ctx, listener, config, spareBytes)
}
