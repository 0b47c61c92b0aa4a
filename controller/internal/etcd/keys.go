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

// Keys lists the keys of one member.
type Keys interface {
	// List returns all keys, without values, at the revision of the first page. It is a local read and needs no quorum. An error ends
	// the list; ErrCompacted means that the revision was compacted meanwhile. Each key is valid until the next iteration.
	List(ctx context.Context) iter.Seq2[[]byte, error]
	// Revision returns the revision of the list, or 0 before its first page.
	Revision() int64
	Close() error
}

// DialKeys implements Dialer.
func (d NetDialer) DialKeys(t Target) (Keys, error) {
	r, err := d.dial(t)
	if err != nil {
		return nil, err
	}
	return &keys{conn: r}, nil
}

type keys struct {
	*conn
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
