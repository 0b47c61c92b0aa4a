package state

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
)

// loss is a control plane that was deleted before the recovered state. Kamaji has deleted its data with it.
type loss struct {
	// controlPlane is its namespace/name. If no snapshot lists it, this is a phrase that names its schema.
	controlPlane string
	// recreated means that the recovered state has a new control plane of the same name.
	recreated bool
	// lastSnapshot is the control plane's newest good snapshot.
	lastSnapshot *importer.Item
	// deletedAt is the time of the deletion. It is set only if that is in the recovered part of the change log.
	deletedAt time.Time
	// lastIntact is the last moment before the deletion. It is set only if the change log is known to reach it.
	lastIntact time.Time
}

// seenInLog reports whether the deletion is in the recovered part of the change log.
func (l loss) seenInLog() bool {
	return !l.deletedAt.IsZero()
}

// losses returns the control planes that were deleted before the recovered state. The snapshots are those up to that
// state, newest first.
func (s *State) losses(snapshots []*importer.Item) []loss {
	var losses []loss
	// Lost has the control planes that the snapshots show as deleted, and whose deletion may be an accident.
	lostInSnapshots := chooseGoodState(snapshots).Lost

	// First come the control planes of the restored snapshot that the change log deletes.
	for _, cp := range s.Snapshot.ControlPlanes {
		deletedAt := s.changeOf(cp.DataStoreSchema).deleted
		if deletedAt.IsZero() || cp.Deleting {
			continue
		}
		l := loss{controlPlane: NameOf(cp).String(), lastSnapshot: s.Snapshot, deletedAt: deletedAt}

		// A later snapshot may show the same deletion, which must not be reported twice.
		if i := indexOfLost(lostInSnapshots, cp); i >= 0 {
			l.recreated = lostInSnapshots[i].Recreated
			lostInSnapshots = slices.Delete(lostInSnapshots, i, i+1)
		}
		losses = append(losses, l)
	}

	// Then come the deletions that only the snapshots show.
	for _, lost := range lostInSnapshots {
		if lost.Recovered {
			continue
		}
		losses = append(losses, loss{
			controlPlane: lost.ControlPlane,
			recreated:    lost.Recreated,
			lastSnapshot: snapshotOfState(snapshots, lost.Last),
		})
	}
	return append(losses, s.unlistedLosses(losses)...)
}

// indexOfLost returns the index of a control plane among the lost ones, or -1. It compares the UID too, because a
// predecessor of the same name may also have been lost.
func indexOfLost(lost []goodstate.Loss, cp backupstrategy.ManifestControlPlane) int {
	name := NameOf(cp).String()
	return slices.IndexFunc(lost, func(l goodstate.Loss) bool {
		return l.ControlPlane == name && l.Last.ControlPlanes[name] == cp.UID
	})
}

// unlistedLosses returns the control planes that the change log both creates and deletes. The restored snapshot is
// older, so it does not list them. Those that are already in known are left out.
func (s *State) unlistedLosses(known []loss) []loss {
	if s.Position == nil {
		return nil
	}

	knownSchemas := map[string]bool{}
	for _, cp := range s.Snapshot.ControlPlanes {
		knownSchemas[cp.DataStoreSchema] = true
	}
	for _, l := range known {
		if l.lastSnapshot.TakenAt.After(s.Snapshot.TakenAt) {
			knownSchemas[l.schema()] = true
		}
	}

	var losses []loss
	for _, schema := range slices.Sorted(maps.Keys(s.Position.changes)) {
		deletedAt := s.Position.changes[schema].deleted
		if deletedAt.IsZero() || knownSchemas[schema] {
			continue
		}
		losses = append(losses, loss{
			controlPlane: fmt.Sprintf("with the schema %.80q", schema),
			lastSnapshot: s.Snapshot,
			deletedAt:    deletedAt,
		})
	}
	return losses
}

// lastState returns the newest state that has the control plane.
func (l loss) lastState() Choice {
	if l.lastIntact.IsZero() {
		return Choice{Backup: l.lastSnapshot.Backup}
	}
	return Choice{To: moment.Format(l.lastIntact), Target: changelog.Target{Time: l.lastIntact}}
}

// describe says when the control plane was deleted, and which flag gets it back.
func (l loss) describe(remedy string) string {
	when := fmt.Sprintf("or moved after Backup %s of %s", l.lastSnapshot.Backup, moment.Format(l.lastSnapshot.TakenAt))
	if l.seenInLog() {
		when = "at " + FormatSecond(l.deletedAt)
	}
	if l.recreated {
		return fmt.Sprintf("control plane %s was deleted %s, and this state has a new one of that name. "+
			"To get the previous one back, use %s", l.controlPlane, when, remedy)
	}
	return fmt.Sprintf("control plane %s was deleted %s, so this state lacks its data. To get that back, use %s",
		l.controlPlane, when, remedy)
}

// schema returns the control plane's schema according to its last snapshot, or "".
func (l loss) schema() string {
	for _, cp := range l.lastSnapshot.ControlPlanes {
		if NameOf(cp).String() == l.controlPlane {
			return cp.DataStoreSchema
		}
	}
	return ""
}

// laterSnapshots returns the snapshots after the control plane's last good one. Both lists are sorted newest first.
func (l loss) laterSnapshots(snapshots []*importer.Item) []*importer.Item {
	return snapshots[:slices.Index(snapshots, l.lastSnapshot)]
}

// missingSince returns the time of the first usable snapshot that lacks the control plane, or zero.
func (l loss) missingSince(snapshots []*importer.Item) time.Time {
	for _, snapshot := range slices.Backward(l.laterSnapshots(snapshots)) {
		if snapshot.Usable() {
			return snapshot.TakenAt
		}
	}
	return time.Time{}
}

// wasHalfRestored reports whether the control plane is half restored in a snapshot after its last good one. The moment
// before its deletion is then no state to go back to. A successor that waits for its data does not count.
func (l loss) wasHalfRestored(snapshots []*importer.Item) bool {
	uid := l.lastSnapshot.State().ControlPlanes[l.controlPlane]
	for _, snapshot := range l.laterSnapshots(snapshots) {
		later := snapshot.State()
		isSuccessor := uid != "" && later.ControlPlanes[l.controlPlane] != uid
		if !isSuccessor && slices.Contains(later.HalfRestored, l.controlPlane) {
			return true
		}
	}
	return false
}

// secondBefore returns a whole second that is at least one second before a time.
func secondBefore(at time.Time) time.Time {
	return at.Add(-time.Second).Truncate(time.Second)
}

// momentBefore returns a time for --to that is just before an event in the log. It is zero if the event came so soon
// after the base that the log does not reach such a time.
func (p *Position) momentBefore(event time.Time) time.Time {
	before := secondBefore(event)
	if logStart := p.Log.Base.TakenBy; before.Before(logStart) {
		return time.Time{}
	}
	return before
}

// errStopReading ends the reading of a change log early. It is not a failure.
var errStopReading = errors.New("found")

// searchLastIntact reads the log after a control plane's last snapshot, to find the last moment before its deletion.
// The result is zero if the log cannot be read, or does not reach beyond that snapshot.
func (r Reader) searchLastIntact(ctx context.Context, s *State, l loss, snapshots []*importer.Item) time.Time {
	latest := changelog.Target{Latest: true}
	base, err := r.findBase(ctx, s, l.lastSnapshot, latest)
	if err != nil {
		return time.Time{}
	}

	missingSince := l.missingSince(snapshots)
	found, err := l.findInLog(ctx, base.log, missingSince)
	if err != nil {
		return time.Time{}
	}

	lastIntact := secondBefore(missingSince)
	if found.reached {
		lastIntact = secondBefore(found.at)
	} else if found.at.Before(lastIntact) {
		lastIntact = found.at.Truncate(time.Second)
	}
	if lastIntact.Before(base.log.Base.TakenBy) || lastIntact.Before(l.lastSnapshot.TakenAt) {
		return time.Time{}
	}
	return lastIntact
}

// deletion is where a change log shows that a control plane is gone.
type deletion struct {
	// reached is false if the log ends earlier. at is then the end of the log.
	reached bool
	at      time.Time
	// lastRevision is the last recorded revision that has the control plane.
	lastRevision int64
}

// findInLog reads a log up to the deletion. If missingSince is set, the control plane is known to be gone by then.
func (l loss) findInLog(ctx context.Context, log changelog.Log, missingSince time.Time) (deletion, error) {
	found := deletion{lastRevision: log.Base.Revision}
	schema := l.schema()
	changes := changesBySchema{}
	end, err := log.Read(ctx, changelog.Target{Latest: true}, func(revision changelog.Revision) error {
		changes.addRevision(revision)
		switch {
		case !missingSince.IsZero() && !revision.Received.Before(missingSince):
			found.at = missingSince
		case changes[schema].deleted.After(l.lastSnapshot.TakenAt):
			found.at = revision.Received
		default:
			found.lastRevision = revision.Number
			return nil
		}
		return errStopReading
	})
	found.reached = errors.Is(err, errStopReading)
	if found.reached {
		return found, nil
	}
	found.at = end.Time
	return found, err
}
