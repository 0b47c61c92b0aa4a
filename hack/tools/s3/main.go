// Command s3 is versitygw with its file-system back end alone: the same server, without the clients of other clouds that the whole command links.
// It takes those of versitygw's flags that the local environment gives.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"

	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/embedgw"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "versitygw:", err)
		os.Exit(1)
	}
}

// run reads `--port HOST:PORT --region R --health PATH [--iam-dir USERS] posix --sidecar META [--versioning-dir VERSIONS] DATA`.
// The limits are versitygw's defaults.
func run(args []string) error {
	c := embedgw.Config{
		RootUserAccess: os.Getenv("ROOT_ACCESS_KEY_ID"), RootUserSecret: os.Getenv("ROOT_SECRET_ACCESS_KEY"),
		MaxConnections: 250000, MaxRequests: 100000, MultipartMaxParts: 10000,
		IAMCacheDisable: true, // without a prune interval, the cache of accounts would use a whole core
	}
	server := flag.NewFlagSet("versitygw", flag.ContinueOnError)
	port := server.String("port", "127.0.0.1:7070", "address to listen on")
	server.StringVar(&c.Region, "region", "us-east-1", "region that clients sign for")
	server.StringVar(&c.HealthPath, "health", "", "path that answers 200 without credentials")
	server.StringVar(&c.IAMDir, "iam-dir", "", "folder with the users.json of further accounts")
	if err := server.Parse(args); err != nil {
		return err
	}
	if server.Arg(0) != "posix" {
		return errors.New("only the back end posix is built in")
	}
	files := flag.NewFlagSet("versitygw posix", flag.ContinueOnError)
	sidecar := files.String("sidecar", "", "folder for the metadata of objects")
	versions := files.String("versioning-dir", "", "folder for former versions of objects; empty: buckets keep none")
	if err := files.Parse(server.Args()[1:]); err != nil {
		return err
	}
	if *sidecar == "" || files.NArg() != 1 {
		return errors.New("usage: versitygw [flags] posix --sidecar META [--versioning-dir VERSIONS] DATA")
	}
	store, err := meta.NewSideCar(*sidecar)
	if err != nil {
		return err
	}
	o := posix.PosixOpts{SideCarDir: *sidecar, VersioningDir: *versions, Concurrency: 5000, IOBufferSize: 1 << 20, CopyObjectThreshold: 5 << 30}
	o.SetNewDirPerm(0o755)
	o.SetNewFilePerm(0o644)
	data, err := posix.New(files.Arg(0), store, o)
	if err != nil {
		return err
	}
	c.Ports = []string{*port}
	return embedgw.RunVersityGW(context.Background(), data, &c)
}
