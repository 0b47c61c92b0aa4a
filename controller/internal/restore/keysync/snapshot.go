package keysync

import (
	"context"
	"iter"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// etcd streams its whole file much faster than it serves pages of keys. So a prefix is read only if it is small, or is
// a small share of that file.
const (
	smallPrefixBytes = 64 << 20
	maxPrefixBytes   = 512 << 20
	prefixShare      = 3 // a third
	// minKeyBytes is what a key counts for at least, because a page has few keys however small they are.
	minKeyBytes = 1 << 10
)

// prefixLimit returns the size up to which reading a prefix is faster than a snapshot of the whole database.
func prefixLimit(databaseBytes int64) int64 {
	return min(max(databaseBytes/prefixShare, smallPrefixBytes), maxPrefixBytes)
}

// ReadPrefix calls write with the keys below the request's prefix, all at one revision. The state has only its keys,
// its revision and its time. If that revision is compacted or the member fails, ReadPrefix starts over at a newer one.
//
// The error is terminal if a snapshot of the whole etcd would be faster. expectedBytes may show that early, or is 0.
func (r *Runner) ReadPrefix(
	ctx context.Context, req Request, expectedBytes int64, write func(artifact.ControlPlaneState) error,
) error {
	c := r.newConnection(req)
	defer c.close()

	return c.retry(ctx, always, func(space etcd.KeySpace) error {
		limit := prefixLimit(c.health.databaseBytes)
		if expectedBytes > limit {
			return prefixTooLarge(limit)
		}

		// The time comes first, so that the state has every write that precedes it.
		var state artifact.ControlPlaneState
		state.Time = time.Now().UTC()
		revision, err := space.Revision(ctx)
		if err != nil {
			return err
		}
		keys := prefixSpan([]byte(req.Prefix))
		state.Revision = revision
		state.Keys = unleasedKeys(readAhead{KeySpace: space}.RangeAt(ctx, keys.from, keys.to, revision), limit)
		return write(state)
	})
}

// unleasedKeys drops the keys with a lease, which no live restore writes. It fails once it has read more than limit.
func unleasedKeys(keys iter.Seq2[etcd.KeyValue, error], limit int64) iter.Seq2[artifact.Key, error] {
	return func(yield func(artifact.Key, error) bool) {
		var read int64
		for kv, err := range keys {
			read += int64(max(len(kv.Key)+len(kv.Value), minKeyBytes))
			if err == nil && read > limit {
				err = prefixTooLarge(limit)
			}
			if err != nil {
				yield(artifact.Key{}, err)
				return
			}

			key := artifact.Key{Key: kv.Key, Value: kv.Value, Created: kv.Created, Modified: kv.Revision, Version: kv.Version}
			if !kv.Leased && !yield(key, nil) {
				return
			}
		}
	}
}

func prefixTooLarge(limit int64) error {
	return fault.Terminalf(backupsv1alpha1.ReasonSnapshotFailed,
		"it has more than %s, so reading it alone would take longer", text.Size(limit))
}
