package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Baseline describes the keys at one revision.
type Baseline struct {
	Revision int64
	// UnleasedKeys is the number of keys without a lease, or nil if that is unknown.
	UnleasedKeys *int64
}

// historyTimeout bounds one read of the history.
const historyTimeout = 10 * time.Second

// History detects writes to a cluster.
type History interface {
	// WrittenSince returns 0 if no client has written or deleted a key since the baseline. Otherwise it returns a
	// revision after the baseline: the write happened at or before that revision. It needs quorum.
	//
	// Keys that expired with their lease do not count, because they expire even while all clients are stopped.
	// ErrCompacted means that the history is gone, and that the baseline has no key count to compare with.
	WrittenSince(ctx context.Context, since Baseline) (int64, error)
	Close() error
}

// DialHistory implements Dialer.
func (d NetDialer) DialHistory(target Target) (History, error) {
	return dialAs[History](d, target)
}

// WrittenSince reads the history. If the history is compacted, it compares the current keys with the baseline instead.
func (c *conn) WrittenSince(ctx context.Context, since Baseline) (int64, error) {
	writtenAt, err := c.firstWriteAfter(ctx, since.Revision)
	if errors.Is(err, ErrCompacted) && since.UnleasedKeys != nil {
		return c.compareWithBaseline(ctx, since)
	}
	return writtenAt, err
}

// compareWithBaseline answers WrittenSince from the current keys. The baseline must have a key count.
func (c *conn) compareWithBaseline(ctx context.Context, baseline Baseline) (int64, error) {
	current := &keyLister{conn: c}
	var unleasedKeys int64
	for kv, err := range current.entries(ctx, nil, nil) {
		if err != nil {
			return 0, err
		}
		if kv.ModRevision > baseline.Revision {
			return kv.ModRevision, nil
		}
		if kv.Lease == 0 {
			unleasedKeys++
		}
	}

	// No key was created or changed, so an equal count means that no key without a lease was deleted.
	if unleasedKeys != *baseline.UnleasedKeys {
		return current.revision, nil
	}

	// A client may have written during the comparison.
	return c.firstWriteAfter(ctx, current.revision)
}

// firstWriteAfter returns the revision of a client's first write after the given revision, or 0 if there is none.
func (c *conn) firstWriteAfter(ctx context.Context, revision int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()

	current, err := c.Revision(ctx)
	if err != nil {
		return 0, err
	}
	if current <= revision {
		return 0, nil
	}

	writtenAt, err := c.scanHistory(ctx, revision, current)
	if status.Code(err) == codes.ResourceExhausted {
		// A response of the watch was larger than pageBytes. Such a history is treated like a compacted history.
		err = ErrCompacted
	}
	return writtenAt, c.wrapError("read of the history", err)
}

// scanHistory returns the revision of a client's first write after afterRevision. It returns 0 if it reaches
// untilRevision without finding a write. The scan cannot miss untilRevision, because each revision has at least one
// event. The deletion of a key with a lease counts as an expiry, and not as a write.
//
// It uses the gRPC API directly, because only there can the size of a watch response be limited.
func (c *conn) scanHistory(ctx context.Context, afterRevision, untilRevision int64) (int64, error) {
	stream, err := pb.NewWatchClient(c.client.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(pageBytes))
	if err != nil {
		return 0, err
	}
	create := &pb.WatchCreateRequest{
		Key:           []byte(lowestKey),
		RangeEnd:      openEnd,
		StartRevision: afterRevision + 1,
		PrevKv:        true,
	}
	request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
	if err := stream.Send(request); err != nil {
		return 0, err
	}

	reached := afterRevision
	for reached < untilRevision {
		response, err := stream.Recv()
		if err != nil {
			return 0, err
		}
		if response.CompactRevision > 0 {
			return 0, ErrCompacted
		}
		if response.Canceled {
			return 0, fmt.Errorf("the watch was cancelled: %s", response.CancelReason)
		}

		for _, event := range response.Events {
			reached = event.Kv.ModRevision
			deleted := event.Type == clientv3.EventTypeDelete
			if deleted && event.PrevKv == nil {
				// The history was compacted at exactly this revision, so it is unknown whether the key had a lease.
				return 0, ErrCompacted
			}
			leaseExpired := deleted && event.PrevKv.Lease != 0
			if !leaseExpired {
				return reached, nil
			}
		}
	}
	return 0, nil
}
