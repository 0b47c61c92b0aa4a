package state

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/life"
)

// lastIntact returns the last snapshot with all data of a control plane and its entry there, or nil. If an unfinished
// recovery has created the control plane, these are of its predecessor. snapshots are sorted oldest first.
func lastIntact(
	snapshots []*importer.Item, cp backupstrategy.ManifestControlPlane,
) (*importer.Item, backupstrategy.ManifestControlPlane) {
	for len(snapshots) > 0 && !listsControlPlane(snapshots[len(snapshots)-1], cp) {
		snapshots = snapshots[:len(snapshots)-1]
	}
	readable := filterSnapshots(snapshots, (*importer.Item).Usable)
	last, found := life.LastWhole(statesOf(readable), func(other backupstrategy.ManifestControlPlane) bool {
		return NameOf(other) == NameOf(cp)
	})
	if !found {
		return nil, cp
	}
	return snapshotOfState(readable, last.State), last.Entry
}

// ownState starts the state of one control plane at its last intact snapshot, which is nil if there is none.
func (s *State) ownState(cp backupstrategy.ManifestControlPlane, choice Choice) *State {
	own := &State{request: s.request, snapshots: s.snapshots, logs: s.logs, lineageChosen: s.lineageChosen}
	own.request.EarlierJob = nil
	own.request.Choice = choice
	own.request.Scoped = true
	own.controlPlane = new(NameOf(cp))
	own.Snapshot, _ = lastIntact(s.snapshots, cp)
	return own
}

// advanceOwn moves the state of one control plane from its last intact snapshot to what the user has asked for. After
// an error, the state is the last one that could be read.
func (r Reader) advanceOwn(ctx context.Context, own *State, cp backupstrategy.ManifestControlPlane) error {
	last, intact := lastIntact(own.snapshots, cp)
	if own.request.backupNamed() {
		if err := own.chooseSnapshot(); err != nil {
			return err
		}
	}
	if own.request.Target.Latest {
		return r.advanceToDeletion(ctx, own, intact)
	}
	if err := r.followLog(ctx, own); err != nil {
		return err
	}
	return own.checkNoNewerRefused(own.unusableAfter(last))
}

// advanceToDeletion moves a state from a control plane's last intact snapshot to the last revision before its deletion.
func (r Reader) advanceToDeletion(ctx context.Context, s *State, cp backupstrategy.ManifestControlPlane) error {
	snapshot := s.Snapshot
	later := s.snapshots[slices.Index(s.snapshots, snapshot)+1:]
	isHalfRestoredIn := func(other *importer.Item) bool { return life.IsHalfRestoredIn(other.ControlPlanes, life.OfEntry(cp)) }
	if slices.ContainsFunc(later, isHalfRestoredIn) {
		s.WhyNoLog = "the control plane was half restored afterwards"
		return nil
	}

	teardown, err := r.readTeardown(ctx, s, cp)
	if err != nil {
		return err
	}

	// The control plane is known to be gone by the next good snapshot, or else by now.
	goneBy := time.Now()
	next := s.nextUsable(snapshot)
	if next != nil {
		goneBy = next.TakenAt
	}
	isPastEnd := func(revision changelog.Revision) bool { return next != nil && !revision.Received.Before(goneBy) }

	var found *changelogstate.Deletion
	// Only later revisions tell a deletion from a restore's wipe. So the first reading continues until they do, and if
	// there is a deletion, a second one stops before it.
	readToDeletion := func(attempt *State) logReading {
		search := &life.DeletionSearch{Schema: cp.DataStoreSchema}
		stopWhenDecided := func(base *importer.Item, revision changelog.Revision) bool {
			search.TakenAt, search.Revision = positionInLog(snapshot, base)
			search.Observe(revision)
			found = search.Deletion()
			return search.Decided() || isPastEnd(revision)
		}
		reading := r.readToTarget(ctx, attempt, stopWhenDecided)
		if found == nil {
			return reading
		}
		return r.readToTeardown(ctx, attempt, teardown, found)
	}

	err = r.awaitMirror(ctx, s, func(attempt *State) error {
		if err := r.readHeads(ctx, attempt); err != nil {
			return err
		}
		if err := attempt.advance(readToDeletion(attempt)); err != nil {
			return err
		}
		// No log can lead beyond an old snapshot whose segments have expired.
		noLogLeft := attempt.Position == nil && next != nil
		if found != nil || noLogLeft {
			return nil
		}
		return attempt.checkReaches(goneBy)
	})
	s.deletion = found
	if err != nil || found != nil {
		return err
	}
	return s.checkNoNewerRefused(s.unusableAfter(snapshot))
}

// unusableAfter returns the snapshots between a control plane's last intact one and the next good one. Any unreadable
// snapshot among them may have later data of it.
func (s *State) unusableAfter(last *importer.Item) []*importer.Item {
	later := s.snapshots[slices.Index(s.snapshots, last)+1:]
	if next := slices.IndexFunc(later, (*importer.Item).Usable); next >= 0 {
		return later[:next]
	}
	return later
}

// nextUsable returns the first good snapshot after one, or nil.
func (s *State) nextUsable(last *importer.Item) *importer.Item {
	next := slices.Index(s.snapshots, last) + 1 + len(s.unusableAfter(last))
	if next == len(s.snapshots) {
		return nil
	}
	return s.snapshots[next]
}

// checkReaches returns a behindError unless the state has all that the change logs have or will get up to a time.
func (s *State) checkReaches(at time.Time) error {
	p := s.Position
	if p == nil {
		return s.checkReachesHeads(at)
	}
	if p.stopped || !p.Time.Before(at) {
		return nil
	}
	if log, known := s.logs.Log(p.LogID); known && s.continuesIn(log) {
		// The writer may not have stored the last changes yet.
		return &behindError{through: at, mayCatchUp: true}
	}
	return s.checkReachesHeads(at)
}

// adopt gives a deleted control plane its own state, and the entry and the documents of that time.
func (r Reader) adopt(ctx context.Context, s *State, c *Record, own *State) error {
	until, after := own.splitSnapshots()
	last := own.lastSnapshotWithList(until)
	if own.request.Target.Latest {
		// Later snapshots may list it as being deleted or half restored.
		last, _ = lastIntact(s.snapshots, c.Listed)
	}
	own.addListed(last)
	if !own.request.Target.Latest {
		own.addCreated(last, after)
	}
	inState := own.record(c.Name())
	if inState == nil || inState.Deleted != nil {
		return errors.New("the chosen state lacks it: leave out --to, --backup and --state")
	}
	own.Records = []*Record{inState}
	if err := r.readDocuments(ctx, own); err != nil {
		return err
	}

	if inState.Listed.UID != c.Listed.UID && own.request.Target.Latest {
		own.Warnf("the last control plane %s is half restored in all its snapshots, so its predecessor returns", c.Name())
	}
	c.Own = own
	c.Listed = inState.Listed
	c.Document = inState.Document
	c.describedBy = inState.describedBy
	c.LoggedVersion = inState.LoggedVersion
	if own.deletion != nil {
		lastWrite := own.changeOf(c.Listed.DataStoreSchema).written
		earlier := c.Deleted.logged
		byRestore := earlier != nil && earlier.byRestore && earlier.Revision == own.deletion.Revision
		c.Deleted.logged = &loggedDeletion{Deletion: *own.deletion, lastWrite: lastWrite, byRestore: byRestore}
	}
	for _, warning := range own.Warnings {
		s.Warnf("%s", warning)
	}
	return nil
}
