package etcd

import (
	"context"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	// CatchUpEntries is the number of Raft entries that a member keeps in memory for slow followers, whatever their size.
	// A follower that is further behind needs a copy of the whole database.
	CatchUpEntries = 5000
	// compactionEntries is the interval at which etcd 3.6 and later drop older entries from memory. etcd 3.5 does that
	// only when it takes a Raft snapshot.
	compactionEntries = 100

	// These are the defaults of --snapshot-count.
	defaultSnapshotCount   = 10_000
	defaultSnapshotCount35 = 100_000
	// maxSnapshotCount limits the padding. With a higher count, a restore would not end in time.
	maxSnapshotCount = 100_000

	// paddingInFlight lets etcd commit many entries with one disk write, and still leaves a short queue for other clients.
	paddingInFlight = 100
)

// PaddingEntries returns how many Raft entries must follow a write, so that a member neither keeps the write in memory
// nor reads it from its WAL at the next start. A snapshotCount of 0 stands for the default of that version.
func PaddingEntries(version string, snapshotCount int64) int {
	is35 := strings.HasPrefix(version, "3.5.")
	count := int(min(snapshotCount, maxSnapshotCount))
	switch {
	case count <= 0 && is35:
		count = defaultSnapshotCount35
	case count <= 0:
		count = defaultSnapshotCount
	}

	// A member acts only once an interval is exceeded, and it applies entries in batches.
	const margin = 2 * paddingInFlight
	if is35 {
		return count + CatchUpEntries + margin
	}
	return max(count, CatchUpEntries+compactionEntries) + margin
}

// Pad deletes the range from a key up to the same key, which is always empty. Unlike a put or a transaction, a deletion
// is accepted under the alarm NOSPACE.
func (c *conn) Pad(ctx context.Context, key string, entries int) error {
	group, groupCtx := errgroup.WithContext(clientv3.WithRequireLeader(ctx))
	group.SetLimit(paddingInFlight)
	for range entries {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(groupCtx, callTimeout)
			defer cancel()
			if _, err := c.client.Delete(ctx, key, clientv3.WithRange(key)); err != nil {
				return callError(ctx, err)
			}
			return nil
		})
	}
	return c.wrapError("padding of the Raft log", group.Wait())
}
