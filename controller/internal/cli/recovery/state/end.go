package state

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// initialRevision is the revision of an etcd before its first write.
const initialRevision = 1

// End is the newest good state that the source has of an etcd.
type End struct {
	Time    time.Time
	lineage string
	// revision is 0 if it is not recorded.
	revision int64
	// logErr is set if a change log could not be read, so that the true end may be later.
	logErr error
}

// holds reports whether the end is known to have the data of a revision.
func (e End) holds(lineage string, revision int64) bool {
	return revision > 0 && e.revision == revision && e.lineage == lineage
}

// supersedes reports whether e is the newer end. An etcd that was never written to supersedes none that was.
func (e End) supersedes(other End) bool {
	written := e.revision != initialRevision
	otherWritten := other.revision != initialRevision
	if written != otherWritten && !other.Time.IsZero() {
		return written
	}
	return e.Time.After(other.Time)
}

// newestOfEachLineage takes snapshots from the oldest to the newest. It returns usable ones, newest first.
func newestOfEachLineage(snapshots []*importer.Item) []*importer.Item {
	var newest []*importer.Item
	seen := map[string]bool{}
	for _, snapshot := range slices.Backward(snapshots) {
		if snapshot.Usable() && !seen[snapshot.Lineage] {
			seen[snapshot.Lineage] = true
			newest = append(newest, snapshot)
		}
	}
	return newest
}

// findEnd returns the end of some snapshots and their change logs, over all lineages.
func (r Reader) findEnd(ctx context.Context, snapshots []*importer.Item) End {
	var end End
	var logErr error
	for _, newest := range newestOfEachLineage(snapshots) {
		candidate := r.endOfLineage(ctx, snapshots, newest)
		logErr = cmp.Or(logErr, candidate.logErr)
		if candidate.supersedes(end) {
			end = candidate
		}
	}
	end.logErr = logErr
	return end
}

// endOfLineage downloads at most the last segment of the lineage's change log.
func (r Reader) endOfLineage(ctx context.Context, snapshots []*importer.Item, newest *importer.Item) End {
	end := End{Time: newest.TakenAt, lineage: newest.Lineage, revision: newest.Revision()}
	base, err := r.findBase(ctx, &State{snapshots: snapshots, Snapshot: newest}, newest, changelog.Target{Latest: true})
	if errors.Is(err, changelog.ErrNoLog) || errors.Is(err, errLogIsOlder) {
		return end
	}

	var point changelog.Point
	if err == nil {
		point, err = base.log.End(ctx)
	}
	end.logErr = err
	if err == nil && point.Time.After(end.Time) {
		end.Time = point.Time
		end.revision = point.Revision
	}
	return end
}

// readEmptyLineages finds the lineages whose newest snapshot is empty, and whose data are only in a change log.
func (r Reader) readEmptyLineages(ctx context.Context, s *State) error {
	for _, newest := range newestOfEachLineage(s.snapshots) {
		if !newest.NeverWritten() {
			continue
		}
		if end := r.endOfLineage(ctx, s.snapshots, newest); end.revision != initialRevision || end.logErr != nil {
			s.writtenInLog = append(s.writtenInLog, newest)
		}
	}
	return ctx.Err()
}

func (r Reader) readLastSegment(ctx context.Context, s *State) (err error) {
	if s.mayBeEmptyByMistake() {
		s.lastSegment, err = lastSegmentRevision(ctx, r.Source.ChangeLog(s.Snapshot))
	}
	return err
}

// noteEnd sets the end for a new restore. Usually the log has just been read up to there.
func (r Reader) noteEnd(ctx context.Context, s *State) error {
	if s.OfEarlierRun() {
		return nil
	}
	wantsEnd := s.request.Target.Latest && !s.request.backupNamed()
	if wantsEnd && s.Position != nil && len(newestOfEachLineage(s.snapshots)) == 1 {
		s.End = End{Time: s.RecoveredTime(), lineage: s.Snapshot.Lineage, revision: s.Revision()}
	} else {
		s.End = r.findEnd(ctx, s.snapshots)
	}
	return ctx.Err()
}

// SourceIsNewer reports whether the source has data from after the state.
func (s *State) SourceIsNewer() bool {
	reachedKnownEnd := s.note().Newest && !s.note().SourceEnd.IsZero()
	if reachedKnownEnd && s.Outdated.IsZero() {
		// The job names only the last recorded revision. The log can end later without having more data.
		return false
	}
	return s.End.Time.After(s.RecoveredTime()) && !s.End.holds(s.Snapshot.Lineage, s.Revision())
}
