package etcd

import (
	"context"
	"errors"
	"io"
)

// Snapshots copies the database of one server.
type Snapshots interface {
	// Snapshot writes the database as that server has it, and etcd's sha256 behind it. It needs no quorum.
	Snapshot(ctx context.Context, to io.Writer) error
	Close() error
}

// DialSnapshot implements SnapshotDialer.
func (d NetDialer) DialSnapshot(t Target) (Snapshots, error) {
	r, err := d.dial(t)
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (r *reader) Snapshot(ctx context.Context, to io.Writer) error {
	from, err := r.c.Snapshot(ctx)
	if err != nil {
		return r.wrap("snapshot", err)
	}
	if _, err = io.Copy(to, from); err != nil {
		err = r.wrap("snapshot", err)
	}
	return errors.Join(err, from.Close())
}
