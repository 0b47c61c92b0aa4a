package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Keys lists keys of one server.
type Keys interface {
	// List gives all keys at one revision, the server's own at the first page, without their values. The server answers for itself, so it works without
	// quorum. The error ends the list; ErrCompacted says that the revision was compacted meanwhile. A key is valid until the next one.
	List(ctx context.Context) iter.Seq2[[]byte, error]
	// Revision is that of the list; 0 before its first page.
	Revision() int64
	Close() error
}

// DialKeys implements KeyDialer.
func (d NetDialer) DialKeys(t Target) (Keys, error) {
	r, err := d.dial(t)
	if err != nil {
		return nil, err
	}
	return &keys{reader: r}, nil
}

type keys struct {
	*reader
	revision int64
}

func (k *keys) Revision() int64 { return k.revision }

func (k *keys) List(ctx context.Context) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for kv, err := range k.entries(ctx) {
			if !yield(kv.GetKey(), err) {
				return
			}
		}
	}
}

// entries returns all keys at k.revision without their values. If that is 0, it is set to the member's current revision.
func (k *keys) entries(ctx context.Context) iter.Seq2[*mvccpb.KeyValue, error] {
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		request := &pb.RangeRequest{Key: []byte{0}, RangeEnd: openEnd, KeysOnly: true, Serializable: true, Revision: k.revision}
		for page, err := range k.pages(ctx, request) {
			if errors.Is(err, rpctypes.ErrCompacted) {
				err = fmt.Errorf("%w: %d", ErrCompacted, k.revision)
			}
			if err != nil {
				yield(nil, k.wrap("list of keys", err))
				return
			}
			k.revision = cmp.Or(k.revision, page.Header.Revision)
			request.Revision = k.revision
			for _, kv := range page.Kvs {
				if !yield(kv, nil) {
					return
				}
			}
		}
	}
}
