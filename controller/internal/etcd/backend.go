package etcd

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// Backend maintains the database file of one member.
type Backend interface {
	// AwaitCompaction returns once the member has physically deleted all compacted revisions. It needs quorum. The revision must already
	// be compacted, as that of a staged snapshot is; a later one would be compacted by this call.
	AwaitCompaction(ctx context.Context, revision int64) error
	// Defragment releases the file's free pages. The member serves no requests meanwhile, and continues if the call is cancelled.
	Defragment(ctx context.Context) error
	Close() error
}

// DialBackend implements Dialer.
func (d NetDialer) DialBackend(t Target) (Backend, error) { return dialAs[Backend](d, t) }

// AwaitCompaction repeats the compaction. etcd rejects that, but for a physical compaction only after the earlier ones have finished.
func (r *conn) AwaitCompaction(ctx context.Context, revision int64) error {
	_, err := r.c.Compact(ctx, revision, clientv3.WithCompactPhysical())
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	return r.wrap("compaction", err)
}

// Defragment logs before the call, which often times out while the member continues.
func (r *conn) Defragment(ctx context.Context) error {
	r.logAction(ctx, actionlog.Defragment, "defragmenting")
	_, err := r.c.Defragment(ctx, r.endpoint)
	return r.wrap("defragmentation", err)
}
