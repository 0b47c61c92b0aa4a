package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Upkeep looks after the database file of one server.
type Upkeep interface {
	// AwaitCompaction returns when the server has deleted all that it was to delete. The revision must be compacted already, as that of a prepared copy is:
	// a later one would be compacted by this. It needs quorum.
	AwaitCompaction(ctx context.Context, revision int64) error
	// Defragment gives the free pages of the file back. The server answers nobody meanwhile, and goes on where the caller does not wait.
	Defragment(ctx context.Context) error
	Close() error
}

// DialUpkeep implements UpkeepDialer.
func (d NetDialer) DialUpkeep(t Target) (Upkeep, error) {
	r, err := d.dial(t)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// AwaitCompaction asks for what is done already: etcd refuses it, but where the physical end is asked for, only when all compactions before have come to theirs.
func (r *reader) AwaitCompaction(ctx context.Context, revision int64) error {
	_, err := r.c.Compact(ctx, revision, clientv3.WithCompactPhysical())
	if err == nil || errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	return r.wrap("compaction", err)
}

func (r *reader) Defragment(ctx context.Context) error {
	if _, err := r.c.Defragment(ctx, r.endpoint); err != nil {
		return r.wrap("defragmentation", err)
	}
	return nil
}
