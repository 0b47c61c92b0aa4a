package mirror

import (
	"context"
	"errors"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// concurrentDeletions is the number of segments that are deleted at once.
const concurrentDeletions = 8

// Pruning is what retention deletes of one change log.
type Pruning struct {
	Log Log
	// Records are the keys of the base records whose copies have expired.
	Records []string
	// Through is the lowest revision of the remaining bases. They need no segment that ends at or before it.
	Through int64
	// Before is when an object must have been written, to be neither locked nor counted for the daily limit.
	Before time.Time
}

// ExpiredLogs returns what the given copies no longer need, from names and times alone. A base record expires only if its copy is gone and
// is older than MaxAge: a copy that is missing for another reason may be written again, or be merely hidden.
func ExpiredLogs(bases []BaseEntry, copies []Entry, r Retention, now time.Time) []Pruning {
	if r.MaxAge <= 0 {
		return nil
	}
	exists := make(map[Name]bool, len(copies))
	for _, e := range copies {
		exists[e.Name] = true
	}
	before := now.Add(-max(day, r.Lock))
	var logs []Log
	expired, needed := map[Log][]string{}, map[Log]int64{}
	for _, e := range bases {
		if _, seen := needed[e.Log]; !seen {
			logs, needed[e.Log] = append(logs, e.Log), math.MaxInt64
		}
		if !exists[e.Copy] && now.Sub(e.Copy.Time) > r.MaxAge && e.Written.Before(before) {
			expired[e.Log] = append(expired[e.Log], e.Key)
		} else {
			needed[e.Log] = min(needed[e.Log], e.Revision)
		}
	}
	var result []Pruning
	for _, l := range logs {
		if len(expired[l]) > 0 {
			result = append(result, Pruning{Log: l, Records: expired[l], Through: needed[l], Before: before})
		}
	}
	return result
}

// Prune deletes segments, and then the base records, which are how a later call finds what is left. It deletes nothing, and reports false,
// while one of the segments is too recent, or the copy of a record exists. Its errors are those of Remove.
func (b Bucket) Prune(ctx context.Context, p Pruning) (done bool, err error) {
	if gone, err := b.copiesGone(ctx, p.Records); !gone {
		return false, err
	}
	var keys []string
	var newest SegmentEntry
	for s, err := range b.ListSegments(ctx, p.Log) {
		if err != nil {
			return false, err
		}
		if s.From > p.Through {
			break
		}
		if s.To > p.Through {
			continue
		}
		if keys = append(keys, s.Key); !s.Written.Before(newest.Written) {
			newest = s
		}
	}
	if !newest.Written.Before(p.Before) {
		return false, nil
	}
	lastLocked := p.Records
	if newest.Key != "" {
		lastLocked = append([]string{newest.Key}, lastLocked...)
	}
	if err := b.checkUnlocked(ctx, lastLocked...); err != nil {
		return false, err
	}
	if err := b.purgeSegments(ctx, keys); err != nil {
		return false, err
	}
	err = store.PurgeAll(ctx, b.Store, p.Records...)
	return err == nil || errors.As(err, new(*store.HiddenError)), err
}

// copiesGone asks for the copy of each base record by its key, so that an incomplete listing cannot cost a copy its change log.
func (b Bucket) copiesGone(ctx context.Context, records []string) (bool, error) {
	for _, key := range records {
		if base, ok := b.parseBase(store.Listed{Key: key}); ok {
			if _, err := b.Store.Head(ctx, b.ManifestKey(base.Copy)); !errors.Is(err, store.ErrNotFound) {
				return false, err
			}
		}
	}
	return true, nil
}

// purgeSegments accepts that a segment can only be hidden. The base record then shows the same.
func (b Bucket) purgeSegments(ctx context.Context, keys []string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentDeletions)
	for _, key := range keys {
		group.Go(func() error {
			if err := store.Purge(ctx, b.Store, key); !errors.As(err, new(*store.HiddenError)) {
				return err
			}
			return nil
		})
	}
	return group.Wait()
}
