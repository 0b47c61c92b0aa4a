package etcd

import (
	"context"
	"errors"
	"iter"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// KeySpace reads and writes the keys of a cluster through one member. It needs quorum.
type KeySpace interface {
	// Range returns the keys from ≤ key < to in order, with their values: etcd 3.7.0 omits the lease in a keys-only read.
	// Each page is read at the current revision, because an older one may be compacted at any time. Yielded keys and values stay valid.
	Range(ctx context.Context, from, to []byte) iter.Seq2[KeyValue, error]
	// Write applies all changes in one transaction and returns its revision. After an error the transaction may or may not have been
	// applied, unless NotApplied says so. It can no longer be applied once its first key has been written again.
	Write(ctx context.Context, writes []Write) (revision int64, err error)
	Close() error
}

// KeyValue is a live key.
type KeyValue struct {
	Key, Value   []byte
	Leased       bool
	Revision     int64 // of the last write to the key
	ReadRevision int64 // the cluster's revision when the key was read
}

// Write puts a value, or deletes the key.
type Write struct {
	Key, Value []byte
	Delete     bool
	// CreateOnly skips the transaction, with revision 0, if the key exists. It applies only to the first write of a transaction.
	CreateOnly bool
	// IfRevision fails the transaction with ErrModified unless the key was last written at this revision. 0 means that it does not exist.
	IfRevision *int64
}

// The default limits of a transaction: --max-txn-ops and --max-request-bytes.
const (
	MaxWrites     = 128
	MaxWriteBytes = 3 << 19
)

// ErrModified means that a key has changed since it was read.
var ErrModified = errors.New("a key was modified by another client")

type notAppliedError struct{ error }

func (e notAppliedError) Unwrap() error { return e.error }

// NotApplied reports whether an error of KeySpace.Write is certain to have changed no key.
func NotApplied(err error) bool { return errors.As(err, &notAppliedError{}) }

// DialKeySpace opens a connection to read and write keys.
func (d NetDialer) DialKeySpace(t Target) (KeySpace, error) { return dialAs[KeySpace](d, t) }

func (r *conn) Range(ctx context.Context, from, to []byte) iter.Seq2[KeyValue, error] {
	return func(yield func(KeyValue, error) bool) {
		for page, err := range r.pages(clientv3.WithRequireLeader(ctx), &pb.RangeRequest{Key: from, RangeEnd: to}) {
			if err != nil {
				yield(KeyValue{}, r.wrap("read of keys", err))
				return
			}
			for _, kv := range page.Kvs {
				item := KeyValue{Key: kv.Key, Value: kv.Value, Leased: kv.Lease != 0, Revision: kv.ModRevision, ReadRevision: page.Header.Revision}
				if !yield(item, nil) {
					return
				}
			}
		}
	}
}

// Write makes the transaction conditional on the revision of its first key. A member that was frozen with the request in its queue then
// cannot apply it after another member has taken over.
func (r *conn) Write(ctx context.Context, writes []Write) (int64, error) {
	ctx = clientv3.WithRequireLeader(ctx)
	ops := make([]clientv3.Op, 0, len(writes))
	var conditions []clientv3.Cmp
	for _, w := range writes {
		if w.IfRevision != nil {
			conditions = append(conditions, hasRevision(w.Key, *w.IfRevision))
		}
		if w.Delete {
			ops = append(ops, clientv3.OpDelete(string(w.Key)))
		} else {
			ops = append(ops, clientv3.OpPut(string(w.Key), string(w.Value)))
		}
	}
	for {
		before, err := r.modRevision(ctx, writes[0].Key)
		if err != nil {
			return 0, r.wrap("write", notAppliedError{err})
		}
		if writes[0].CreateOnly && before != 0 {
			return 0, nil
		}
		done, err := r.commit(ctx, writes[0], before, conditions, ops)
		switch {
		case err != nil && r.rejected(ctx, err, writes[0].Key, before):
			return 0, r.wrap("write", notAppliedError{err})
		case err != nil:
			return 0, r.wrap("write", err)
		case done.Succeeded:
			return done.Header.Revision, nil
		case len(conditions) > 0:
			return 0, notAppliedError{ErrModified}
		}
	}
}

func hasRevision(key []byte, revision int64) clientv3.Cmp {
	return clientv3.Compare(clientv3.ModRevision(string(key)), "=", revision)
}

func (r *conn) commit(
	ctx context.Context, first Write, revision int64, conditions []clientv3.Cmp, ops []clientv3.Op,
) (*clientv3.TxnResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if 2*len(first.Key)+len(first.Value)+guardOverhead <= MaxWriteBytes { // the condition repeats the key, which must not exceed the limit
		conditions = append(conditions, hasRevision(first.Key, revision))
	}
	done, err := r.c.Txn(ctx).If(conditions...).Then(ops...).Commit()
	if err != nil {
		return nil, callError(ctx, err)
	}
	return done, nil
}

// guardOverhead is an upper bound of what a transaction of one write takes beside its keys and value.
const guardOverhead = 256

// modRevision returns the revision that last wrote a key, or 0 if the key does not exist.
func (r *conn) modRevision(ctx context.Context, key []byte) (int64, error) {
	page, err := r.page(ctx, &pb.RangeRequest{Key: key, KeysOnly: true, Limit: 1})
	if err != nil || len(page.Kvs) == 0 {
		return 0, err
	}
	return page.Kvs[0].ModRevision, nil
}

// rejected reports whether etcd refused a transaction without applying it.
func (r *conn) rejected(ctx context.Context, err error, key []byte, before int64) bool {
	if errors.Is(err, rpctypes.ErrNoSpace) { // etcd also returns this for the transaction that it applied beyond the quota
		after, err := r.modRevision(ctx, key)
		return err == nil && after == before
	}
	return errors.Is(err, rpctypes.ErrCorrupt) || errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrRequestTooLarge)
}
