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
	// List returns the keys in the interval [from, to), without values. A nil bound is open. It is a local read and
	// needs no quorum. All calls read at the revision of the very first page. Each key is valid until the next one.
	//
	// An error ends the list. ErrCompacted means that the revision was compacted meanwhile.
	List(ctx context.Context, from, to []byte) iter.Seq2[[]byte, error]
	// Revision returns the revision of the list, or 0 before its first page.
	Revision() int64
	Close() error
}

// DialKeys implements Dialer.
func (d NetDialer) DialKeys(target Target) (Keys, error) {
	c, err := d.dial(target)
	if err != nil {
		return nil, err
	}
	return &keyLister{conn: c}, nil
}

// keyLister implements Keys.
type keyLister struct {
	*conn
	// revision is the revision at which all pages are read. It is 0 until the first page sets it.
	revision int64
}

func (l *keyLister) Revision() int64 {
	return l.revision
}

func (l *keyLister) List(ctx context.Context, from, to []byte) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for kv, err := range l.entries(ctx, from, to) {
			if !yield(kv.GetKey(), err) {
				return
			}
		}
	}
}

// entries returns the keys of List at l.revision, with their metadata but without their values.
func (l *keyLister) entries(ctx context.Context, from, to []byte) iter.Seq2[*mvccpb.KeyValue, error] {
	if from == nil {
		from = []byte(lowestKey)
	}
	if to == nil {
		to = openEnd
	}
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		request := &pb.RangeRequest{
			Key:          from,
			RangeEnd:     to,
			KeysOnly:     true,
			Serializable: true,
			Revision:     l.revision,
		}
		for page, err := range l.pages(ctx, request) {
			if errors.Is(err, rpctypes.ErrCompacted) {
				err = fmt.Errorf("%w: %d", ErrCompacted, l.revision)
			}
			if err != nil {
				yield(nil, l.wrapError("list of keys", err))
				return
			}

			// The following pages are read at the revision of the first page.
			l.revision = cmp.Or(l.revision, page.Header.Revision)
			request.Revision = l.revision

			for _, kv := range page.Kvs {
				if !yield(kv, nil) {
					return
				}
			}
		}
	}
}
