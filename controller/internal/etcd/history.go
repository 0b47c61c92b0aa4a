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
	// UnleasedKeys is the number of keys without a lease; nil if unknown.
	UnleasedKeys *int64
}

// historyTimeout bounds one read of the history.
const historyTimeout = 10 * time.Second

// History detects writes to a cluster.
type History interface {
	// WrittenSince returns a revision after the baseline at or before which a client wrote or deleted a key; 0 if none did.
	// Keys that expired with their lease do not count, as that happens while all clients are stopped. It needs quorum.
	// ErrCompacted means that the history is gone and the baseline has no key count to compare with.
	WrittenSince(ctx context.Context, since Baseline) (int64, error)
	Close() error
}

// DialHistory implements Dialer.
func (d NetDialer) DialHistory(t Target) (History, error) { return dialAs[History](d, t) }

// WrittenSince reads the history. If that is compacted, it compares the current keys with the baseline.
func (r *conn) WrittenSince(ctx context.Context, since Baseline) (int64, error) {
	at, err := r.firstWrite(ctx, since.Revision)
	if !errors.Is(err, ErrCompacted) || since.UnleasedKeys == nil {
		return at, err
	}
	current, unleased := &keys{conn: r}, int64(0)
	for kv, err := range current.entries(ctx) {
		if err != nil {
			return 0, err
		}
		if kv.ModRevision > since.Revision {
			return kv.ModRevision, nil
		}
		if kv.Lease == 0 {
			unleased++
		}
	}
	// No key was created or changed, so an equal count means that no key without a lease was deleted.
	if unleased != *since.UnleasedKeys {
		return current.revision, nil
	}
	return r.firstWrite(ctx, current.revision) // writes made during the comparison
}

// firstWrite reads the events after a revision, up to the current one. Each revision has at least one event.
func (r *conn) firstWrite(ctx context.Context, revision int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	now, err := r.c.Get(ctx, "\x00", clientv3.WithCountOnly())
	if err != nil {
		return 0, r.wrap("read of the revision", err)
	}
	if now.Header.Revision <= revision {
		return 0, nil
	}
	at, err := r.scanHistory(ctx, revision, now.Header.Revision)
	if status.Code(err) == codes.ResourceExhausted { // treat a history larger than one page as unavailable
		err = ErrCompacted
	}
	return at, r.wrap("read of the history", err)
}

// scanHistory uses the gRPC API directly, because only there can the size of a watch response be limited.
func (r *conn) scanHistory(ctx context.Context, after, until int64) (int64, error) {
	stream, err := pb.NewWatchClient(r.c.ActiveConnection()).Watch(ctx, grpc.MaxCallRecvMsgSize(pageBytes))
	if err != nil {
		return 0, err
	}
	create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: openEnd, StartRevision: after + 1, PrevKv: true}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}); err != nil {
		return 0, err
	}
	for after < until {
		response, err := stream.Recv()
		switch {
		case err != nil:
			return 0, err
		case response.CompactRevision > 0:
			return 0, ErrCompacted
		case response.Canceled:
			return 0, fmt.Errorf("the watch was cancelled: %s", response.CancelReason)
		}
		for _, e := range response.Events {
			switch after = e.Kv.ModRevision; {
			case e.Type == clientv3.EventTypeDelete && e.PrevKv == nil: // compacted at exactly this revision
				return 0, ErrCompacted
			case e.Type != clientv3.EventTypeDelete || e.PrevKv.Lease == 0:
				return after, nil
			}
		}
	}
	return 0, nil
}
