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
	// AwaitCompaction returns once the member has physically deleted all compacted revisions. It needs quorum. The
	// revision must already be compacted, as it is in a snapshot that was prepared for a restore. Otherwise this call
	// compacts it.
	AwaitCompaction(ctx context.Context, revision int64) error
	// Defragment releases the file's free pages. The member serves no requests meanwhile, and continues if the call is
	// cancelled.
	Defragment(ctx context.Context) error
	Close() error
}

// DialBackend implements Dialer.
func (d NetDialer) DialBackend(target Target) (Backend, error) {
	return dialAs[Backend](d, target)
}

// AwaitCompaction requests the same compaction again, as a physical compaction. etcd answers such a request only after
// the earlier compactions have finished. Its answer to a repeat is ErrCompacted, so that error means success.
func (c *conn) AwaitCompaction(ctx context.Context, revision int64) error {
	_, err := c.client.Compact(ctx, revision, clientv3.WithCompactPhysical())
	if errors.Is(err, rpctypes.ErrCompacted) {
		return nil
	}
	return c.wrapError("compaction", err)
}

// Defragment logs the action before the call, because the call often times out while the member continues.
func (c *conn) Defragment(ctx context.Context) error {
	c.logAction(ctx, actionlog.Defragment, "defragmenting")
	_, err := c.client.Defragment(ctx, c.endpoint)
	return c.wrapError("defragmentation", err)
}
