package targets

import (
	"context"

	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/undelete"
)

const partlyReadWarning = "a part of the change log near the deletion could not be read, so the deletion may have " +
	"taken more objects than this report shows. If some are missing, choose an earlier recovery target"

// joinAcrossBases looks for the rest of a deletion in the neighboring periods. A deletion can have many steps, as when
// a Namespace loses its objects one by one, and a base may have been taken between two of them. deletionIn finds the
// deletion again in the history of the joined periods.
func (s *deletionSearch) joinAcrossBases(
	ctx context.Context, p period, found candidate, deletionIn func(*undelete.History) *undelete.Deletion,
) (candidate, error) {
	wider, hasNeighbors := p.widened(found.deletion.Reach())
	if !hasNeighbors {
		return found, nil
	}

	history, widerSource, err := s.readHistory(ctx, wider)
	if isUnusableLog(err) || fault.ClassOf(err) == fault.Terminal {
		found.partlyRead = true
		return found, nil
	}
	if err != nil {
		return candidate{}, err
	}

	// A newer period may have another deletion, which the search has already rejected.
	joined := deletionIn(history)
	if joined == nil || joined.FoundAt().After(found.deletion.FoundAt()) {
		return found, nil
	}

	// The report suggests further restores from the candidate's Backup, so that Backup must be older than the whole
	// deletion. If the deletion began before this period, the candidate switches to the older Backup.
	base, _ := changelogstate.BaseOf(p.backup) // Only the period of a base has a deletion.
	if !joined.IsReachableFrom(base.Revision, base.Start) {
		return candidateBefore(joined, wider.backup, widerSource), nil
	}
	return candidateBefore(joined, found.backup, found.source), nil
}

// readHistory reads the change log of a period, and also returns the source of the period's Backup.
func (s *deletionSearch) readHistory(ctx context.Context, p period) (*undelete.History, location.Source, error) {
	source, err := s.SourceOf(ctx, p.backup)
	if err != nil {
		return nil, location.Source{}, err
	}

	history := s.object.History(p.start)
	_, err = s.readLog(ctx, source, p.end, history.Add)
	return history, source, err
}
