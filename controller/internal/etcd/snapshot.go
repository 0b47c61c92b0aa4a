package etcd

import (
	"context"
	"errors"
	"io"
)

// Snapshots copies the database of one member.
type Snapshots interface {
	// Snapshot writes the member's database, followed by etcd's SHA-256 checksum. It needs no quorum.
	Snapshot(ctx context.Context, to io.Writer) error
	Close() error
}

// DialSnapshot implements Dialer.
func (d NetDialer) DialSnapshot(t Target) (Snapshots, error) { return dialAs[Snapshots](d, t) }

func (r *conn) Snapshot(ctx context.Context, to io.Writer) error {
	from, err := r.c.Snapshot(ctx)
	if err != nil {
		return r.wrap("snapshot", err)
	}
	if _, err = io.Copy(to, from); err != nil {
		err = r.wrap("snapshot", err)
	}
	return errors.Join(err, from.Close())
}
