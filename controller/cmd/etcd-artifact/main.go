// Command etcd-artifact verifies and compares snapshot files. It needs no cluster.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/version"
)

const usage = `usage: etcd-artifact inspect [--checksum sha256:HEX] [--bare] [--spill DIR] FILE
       etcd-artifact diff [--prefix /PREFIX/] [--spill DIR] NOW THEN
       etcd-artifact version

inspect verifies a snapshot: its size, its sha256, etcd's own sha256, and every page and entry
of the database. It prints versions, revisions, live keys by prefix, authentication state, alarms
and members as JSON. If the file is damaged, it reports the byte offset and exits with status 1.

diff counts the objects that would vanish, appear or change if snapshot THEN were restored over
snapshot NOW, by resource and namespace. It ignores keys with a lease, such as events, and keys
that belong to running servers.

  --checksum sha256:HEX  expected checksum of the file, as in status.artifact of its Backup
  --bare                 accept a file without etcd's trailing sha256, such as a copied member database
  --prefix /PREFIX/      compare only the keys below this prefix, such as /registry/
  --spill DIR            directory for temporary files (default: the system's temporary directory)
`

var (
	errUsage  = errors.New(strings.TrimSpace(usage))
	errPrefix = errors.New("--prefix must begin and end with a slash, such as /registry/: otherwise /a would " +
		"also match /ab")
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "etcd-artifact:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) == 0 {
		return errUsage
	}
	flags := flag.NewFlagSet("etcd-artifact", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	spill := flags.String("spill", os.TempDir(), "")

	switch args[0] {
	case "inspect":
		record := artifact.Record{}
		flags.StringVar(&record.Checksum, "checksum", "", "")
		flags.BoolVar(&record.AllowBare, "bare", false, "")
		if err := flags.Parse(args[1:]); err != nil {
			return errUsage
		}
		if flags.NArg() != 1 {
			return errUsage
		}
		return inspect(ctx, out, flags.Arg(0), record, *spill)
	case "version", "--version":
		_, err := fmt.Fprintln(out, "etcd-artifact", version.String())
		return err
	case "diff":
		prefix := flags.String("prefix", "", "")
		if err := flags.Parse(args[1:]); err != nil {
			return errUsage
		}
		if flags.NArg() != 2 {
			return errUsage
		}
		if *prefix != "" && !isValidPrefix(*prefix) {
			return errPrefix
		}
		return diff(ctx, out, flags.Arg(0), flags.Arg(1), keyspace.Options{SpillDir: *spill, Prefix: *prefix})
	}
	return errUsage
}

// isValidPrefix reports whether a prefix has at least one character between a leading and a trailing slash.
func isValidPrefix(prefix string) bool {
	enclosed := strings.HasPrefix(prefix, "/") && strings.HasSuffix(prefix, "/")
	return enclosed && len(prefix) > len("//")
}

func inspect(ctx context.Context, out io.Writer, path string, record artifact.Record, spill string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()

	description, err := artifact.Describe(ctx, f, record, spill)
	if err != nil {
		return err
	}
	printer := json.NewEncoder(out)
	printer.SetIndent("", "  ")
	return printer.Encode(description)
}
