package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// diff prints what would change if the snapshot then were restored over the snapshot now.
func diff(ctx context.Context, out io.Writer, now, then string, o keyspace.Options) error {
	var sides [2]*keyspace.Snapshot
	for i, path := range []string{now, then} {
		sums, err := artifact.HashFile(ctx, path)
		if err != nil {
			return err
		}
		if err := sums.Check(artifact.Record{AllowBare: true}); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		o.DatabaseBytes = sums.DatabaseSize()
		if sides[i], err = keyspace.Open(ctx, path, o); err != nil {
			return err
		}
		defer func() { _ = sides[i].Close() }()
	}
	tally := &keyspace.Tally{}
	for c, err := range keyspace.Compare(sides[1].Range(nil, nil), sides[0].Range(nil, nil), keyspace.SameValue) {
		if err != nil {
			return err
		}
		prefix, rest := splitPrefix(c.Key, o.Prefix)
		if !keyspace.OfServers(rest) {
			tally.Add(prefix, rest, c.Verdict)
		}
	}
	return table(out, tally)
}

// splitPrefix splits a key after the API server's prefix: the given one, or else the first path segment.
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
	return string(key[:end+2]), key[end+2:]
}

func table(out io.Writer, t *keyspace.Tally) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	row := func(prefix, resource, namespace string, c keyspace.Counts) {
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\n", printable(prefix), printable(resource), printable(namespace), c.Vanish, c.Appear, c.Change)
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

// printable escapes control characters, so that keys cannot affect the terminal.
func printable(s string) string {
	if s == "" {
		return "-"
	}
	return strings.Trim(fmt.Sprintf("%+q", s), `"`)
}
