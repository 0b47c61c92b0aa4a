package workerjobs

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/scratch"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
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
	var disk syscall.Statfs_t
	if *limit > 0 && syscall.Statfs(*dir, &disk) == nil {
		block := int64(disk.Bsize) //nolint:unconvert // the type differs by platform
		*limit, env.Explain = limitOnNode(*limit, int64(disk.Blocks)*block, int64(disk.Bavail)*block)
	}
	if env.Scratch, err = scratch.New(*dir, *limit, 1); err != nil {
		return fmt.Errorf("--scratch-dir: %w", err)
	}
	listener, err := (&net.ListenConfig{KeepAliveConfig: keepAlive}).Listen(ctx, "tcp", *listen)
	if err != nil {
		return err
	}
	waiting, cancel := context.WithTimeoutCause(ctx, acceptLimit, fmt.Errorf("the controller did not connect within %s", acceptLimit))
	defer cancel()
	conn, err := accept(waiting, listener, config)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	return worker.Serve(ctx, conn, env)
}

// evictionPercent is the free share of a node's disk below which a kubelet with default settings evicts Pods.
const evictionPercent = 15

// limitOnNode keeps a worker from causing evictions. The scheduler counts requests and not files, and the kubelet would first evict the
// Pods without a request, such as etcd members. A node that is below the threshold already must have another one.
func limitOnNode(limit, capacity, free int64) (int64, func(error) error) {
	if spare := free - capacity/100*evictionPercent; spare > 0 {
		free = spare
	}
	if free >= limit {
		return limit, nil
	}
	return max(free, 1), func(err error) error {
		if fault.ReasonOf(err, "") != backupsv1alpha1.ReasonScratchTooSmall {
			return err
		}
		return unavailable("the worker's node has only %d MiB of disk space to spare. Free some, or give workers a volume with "+
			"scratch.volume of the controller's chart", free>>20)
	}
}
