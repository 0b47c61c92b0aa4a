package workerjobs

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/worker"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/podtls"
)

// acceptLimit ends a worker whose controller is gone.
const acceptLimit = startLimit + time.Minute

// Run runs Command with its arguments. It serves the tasks of one connection.
func Run(ctx context.Context, args []string, tools artifact.Tools) error {
	env := worker.Environment{Tools: tools}
	fs := flag.NewFlagSet("etcd-controller "+Command, flag.ExitOnError)
	keyFile := fs.String("key-file", "", "`file` with the worker's private key")
	publicKeyFile := fs.String("public-key-file", "", "create the key, write its public part to this `file`, and exit")
	listen := fs.String("listen", "", "`address` to listen on")
	clientKey := fs.String("client-key", "", "the Ed25519 public `key` of the only client, in hex")
	dir := fs.String("scratch-dir", "", "`directory` in which the snapshot is unpacked")
	limit := fs.Int64("scratch-limit", 0, "maximum `bytes` in --scratch-dir, which is on the node's disk; 0 means that it is a volume of its own")
	fs.Int64Var(&env.TestRestoreMemory, "test-restore-memory", 0, "maximum `bytes` of memory for the etcd of a test restore; 0 sets no limit")
	switch err := fs.Parse(args); {
	case err != nil:
		return err
	case *keyFile != "" && *publicKeyFile != "":
		return podtls.CreateKey(*keyFile, *publicKeyFile)
	case *keyFile == "" || *listen == "" || *dir == "" || *clientKey == "":
		return errors.New(Command + " needs --key-file, --listen, --client-key and --scratch-dir. The controller runs it in its worker Jobs")
	}
	config, err := podtls.ServerConfig(*keyFile, *clientKey)
	if err != nil {
		return err
	}
	if env.Scratch, err = scratch.New(*dir, *limit, 1); err != nil {
		return fmt.Errorf("--scratch-dir: %w", err)
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	spare := int64(math.MaxInt64)
	if *limit > 0 {
		guard := diskGuard{read: diskOf(*dir), limit: *limit, end: end}
		spare, env.OnError = guard.start(ctx), guard.taskFailed
	}
	listener, err := (&net.ListenConfig{KeepAliveConfig: keepAlive}).Listen(ctx, "tcp", *listen)
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeoutCause(ctx, acceptLimit, fmt.Errorf("the controller did not connect within %s", acceptLimit))
	defer cancel()
	conn, err := accept(waiting, listener, config, spare)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	err = worker.Serve(ctx, conn, env)
	return cmp.Or(context.Cause(ctx), err)
}
