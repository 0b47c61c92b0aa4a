package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// diff prints what would change if the snapshot in the file thenPath were restored over the one in nowPath.
func diff(ctx context.Context, out io.Writer, nowPath, thenPath string, o keyspace.Options) error {
	now, err := openSnapshot(ctx, nowPath, o)
	if err != nil {
		return err
	}
	defer func() { _ = now.Close() }()

	then, err := openSnapshot(ctx, thenPath, o)
	if err != nil {
		return err
	}
	defer func() { _ = then.Close() }()

	// Range(nil, nil) yields all keys of a snapshot.
	tally := &keyspace.Tally{}
	for change, err := range keyspace.Compare(then.Range(nil, nil), now.Range(nil, nil), keyspace.SameValue) {
		if err != nil {
			return err
		}
		prefix, rest := splitPrefix(change.Key, o.Prefix)
		// The runtime state of a running control plane is not data, so it does not count as a difference.
		if !keyspace.OfServers(rest) {
			tally.Add(prefix, rest, change.Verdict)
		}
	}
	return printTable(out, tally)
}

// openSnapshot checks the checksum of a snapshot file, if it has one, and opens the file.
func openSnapshot(ctx context.Context, path string, o keyspace.Options) (*keyspace.Snapshot, error) {
	sums, err := artifact.HashFile(ctx, path)
	if err != nil {
		return nil, err
	}
	if err := sums.Check(artifact.Record{AllowBare: true}); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	o.DatabaseBytes = sums.DatabaseSize()
	return keyspace.Open(ctx, path, o)
}

// splitPrefix splits a key after the API server's prefix. If a prefix is given, the key must start with it. Otherwise
// the prefix is the key's first path segment, such as "/registry/".
func splitPrefix(key []byte, prefix string) (string, []byte) {
	if prefix != "" {
		return prefix, key[len(prefix):]
	}
	if !bytes.HasPrefix(key, []byte("/")) {
		return "", key
	}
	end := bytes.IndexByte(key[1:], '/')
	if end < 0 {
		return "/", key[1:]
	}
	length := end + len("//") // The prefix includes both slashes.
	return string(key[:length]), key[length:]
}

func printTable(out io.Writer, t *keyspace.Tally) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	cell := func(s string) string { return cmp.Or(text.Escape(s), "-") }
	row := func(prefix, resource, namespace string, c keyspace.Counts) {
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\n",
			cell(prefix), cell(resource), cell(namespace), c.Vanish, c.Appear, c.Change)
	}
	fmt.Fprintln(w, "PREFIX\tRESOURCE\tNAMESPACE\tVANISH\tAPPEAR\tCHANGE")
	for _, g := range t.Groups() {
		row(g.Prefix, g.Resource, g.Namespace, g.Counts)
	}
	if t.Rest.Sum() > 0 {
		row("", "others", "", t.Rest)
	}
	row("", "all", "", t.Counts)
	return w.Flush()
}
