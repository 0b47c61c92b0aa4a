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

// Pruning describes what retention deletes from one change log. A base record ties a copy to the log, and the log's
// segments hold the changes after that copy.
type Pruning struct {
	Log Log
	// Records are the keys of the base records whose copies have expired.
	Records []string
	// Through is the lowest revision among the remaining bases, or math.MaxInt64 if no base remains. The segments that
	// end at or before this revision are no longer needed.
	Through int64
	// Only objects that were written earlier than Before may be deleted. A newer object may still be locked. It may
	// also still count towards the limit on what a namespace may add in a day.
	Before time.Time
}

// ExpiredLogs returns the parts of change logs that the given copies no longer need. It decides from names and times
// alone.
//
// A base record expires only if its copy is gone and is older than MaxAge. A copy that is missing for another reason
// may be written again, or may only be hidden.
func ExpiredLogs(bases []BaseEntry, copies []Entry, r Retention, now time.Time) []Pruning {
	if r.MaxAge <= 0 {
		return nil
	}
	copyExists := make(map[Name]bool, len(copies))
	for _, entry := range copies {
		copyExists[entry.Name] = true
	}
	writtenBefore := now.Add(-r.minStoredTime())

	var logsInOrder []Log
	pruningByLog := map[Log]*Pruning{}
	for _, base := range bases {
		pruning, seen := pruningByLog[base.Log]
		if !seen {
			pruning = &Pruning{Log: base.Log, Through: math.MaxInt64, Before: writtenBefore}
			pruningByLog[base.Log] = pruning
			logsInOrder = append(logsInOrder, base.Log)
		}

		copyExpired := !copyExists[base.Copy] && now.Sub(base.Copy.Time) > r.MaxAge
		storedLongEnough := base.Written.Before(writtenBefore)
		if copyExpired && storedLongEnough {
			pruning.Records = append(pruning.Records, base.Key)
		} else {
			pruning.Through = min(pruning.Through, base.Revision)
		}
	}

	var prunings []Pruning
	for _, log := range logsInOrder {
		if pruning := pruningByLog[log]; len(pruning.Records) > 0 {
			prunings = append(prunings, *pruning)
		}
	}
	return prunings
}

// Prune deletes the segments of a Pruning, and then its base records. The records are deleted last, because a later
// call needs them to find what an interrupted call has left.
//
// Prune deletes nothing and reports false if a segment is too recent, or if a record's copy still exists. It returns
// the same errors as Remove.
func (b Bucket) Prune(ctx context.Context, p Pruning) (done bool, err error) {
	copyExists, err := b.anyCopyExists(ctx, p.Records)
	if err != nil {
		return false, err
	}
	if copyExists {
		return false, nil
	}

	segmentKeys, newest, err := b.listSegmentsThrough(ctx, p.Log, p.Through)
	if err != nil {
		return false, err
	}
	if !newest.Written.Before(p.Before) {
		return false, nil
	}

	// Among the segments only the newest is checked, because its lock ends last.
	keysToCheck := p.Records
	if newest.Key != "" {
		keysToCheck = append([]string{newest.Key}, p.Records...)
	}
	if err := b.checkUnlocked(ctx, keysToCheck...); err != nil {
		return false, err
	}

	if err := b.purgeSegments(ctx, segmentKeys); err != nil {
		return false, err
	}
	if err := store.PurgeAll(ctx, b.Store, p.Records...); err != nil {
		// Hidden records are no longer listed, so the pruning is done in that case too.
		return isOnlyHidden(err), err
	}
	return true, nil
}

// anyCopyExists reports whether the copy of one of the base records exists. It asks for each copy by its key. A listing
// could miss a copy, and Prune would then delete that copy's change log.
func (b Bucket) anyCopyExists(ctx context.Context, recordKeys []string) (bool, error) {
	for _, key := range recordKeys {
		base, ok := b.parseBase(store.Listed{Key: key})
		if !ok {
			continue
		}
		exists, err := b.objectExists(ctx, b.ManifestKey(base.Copy))
		if err != nil {
			return false, err
		}
		if exists {
			return true, nil
		}
	}
	return false, nil
}

// listSegmentsThrough returns the keys of a log's segments that end at or before a revision. The result newest is the
// most recently written of these segments, or zero if there are none.
func (b Bucket) listSegmentsThrough(
	ctx context.Context, log Log, revision int64,
) (keys []string, newest SegmentEntry, _ error) {
	for segment, err := range b.ListSegments(ctx, log) {
		if err != nil {
			return nil, SegmentEntry{}, err
		}
		if segment.From > revision {
			break
		}
		if segment.To > revision {
			continue
		}

		keys = append(keys, segment.Key)
		if !segment.Written.Before(newest.Written) {
			newest = segment
		}
	}
	return keys, newest, nil
}

// purgeSegments deletes segments with all their versions. It is no error if a segment can only be hidden behind a
// delete marker. The base records can then only be hidden too, and Prune returns that error.
func (b Bucket) purgeSegments(ctx context.Context, keys []string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentDeletions)
	for _, key := range keys {
		group.Go(func() error {
			err := store.Purge(ctx, b.Store, key)
			if isOnlyHidden(err) {
				return nil
			}
			return err
		})
	}
	return group.Wait()
}

// isOnlyHidden reports whether a deletion has hidden an object, but could not delete its versions.
func isOnlyHidden(err error) bool { return errors.As(err, new(*store.HiddenError)) }
