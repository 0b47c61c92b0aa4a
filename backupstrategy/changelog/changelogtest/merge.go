package changelogtest

import (
	"cmp"
	"context"
	"errors"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
)

// Merge replaces runs of small segments up to the head with larger segments, and deletes the segments that another
// segment contains. It returns the number of segments that it deleted.
//
// It takes all steps of a Merger from the beginning of the log, with one request at a time. It skips a damaged run,
// merges the others, and then reports the damage. If the bucket would only hide a replaced segment behind a delete
// marker, Merge stops without an error.
func Merge(
	ctx context.Context, d changelog.Directory, s *changelog.Signer, keys changelog.Keys, h changelog.Head,
) (removed int, err error) {
	const oneRequestAtATime = 1
	// A run has at most FullBytes, and a step reserves at most half of the Merger's memory.
	merger := changelog.NewMerger(2*changelog.FullBytes, oneRequestAtATime)
	progress := changelog.Progress{More: true}
	var firstDamage error

	for progress.More {
		progress, err = merger.Step(ctx, d, s, keys, h, progress)
		if err == nil {
			continue
		}
		if !progress.Skipped {
			return progress.Removed, err
		}
		// A segment that is gone is not damage: another Merge, or RemoveBase, has deleted it first.
		if !errors.Is(err, store.ErrNotFound) {
			firstDamage = cmp.Or(firstDamage, err)
		}
	}
	return progress.Removed, firstDamage
}
