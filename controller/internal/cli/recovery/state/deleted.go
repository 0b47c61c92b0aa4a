package state

import (
	"context"
	"fmt"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
)

// ChooseDeleted returns the state for one deleted control plane, whose etcd still runs. Unless the request names a time
// or a Backup, that is its last state before the deletion. snapshots are all of the etcd's, oldest first.
func (r Reader) ChooseDeleted(
	ctx context.Context, request Request, snapshots []*importer.Item, cp backupstrategy.ManifestControlPlane,
) (State, error) {
	snapshot, intact := findLastIntact(snapshots, cp)
	if snapshot == nil {
		return State{}, fmt.Errorf("no snapshot has all the data of control plane %s", NameOf(cp))
	}
	s := State{request: request, chosen: request.Choice, snapshots: snapshots, Snapshot: snapshot}
	if intact.UID != cp.UID {
		s.Warnf("the last control plane %s is half restored in all its snapshots, so its predecessor returns",
			NameOf(cp))
	}
	err := r.chooseForDeleted(ctx, &s, intact)

	s.Stored = slices.DeleteFunc(s.Stored, func(other ControlPlane) bool { return NameOf(other.Listed) != NameOf(cp) })
	s.Unnamed = nil
	s.snapshots = nil
	if err == nil && len(s.Stored) == 0 {
		err = fmt.Errorf("the chosen state lacks control plane %s: leave out --to and --backup", NameOf(cp))
	}
	return s, err
}

func (r Reader) chooseForDeleted(ctx context.Context, s *State, cp backupstrategy.ManifestControlPlane) error {
	if err := r.checkNoPredecessor(ctx, s, cp); err != nil {
		return err
	}
	if s.request.backupNamed() {
		if err := r.chooseSnapshot(ctx, s); err != nil {
			return err
		}
	}
	choose := r.choosePosition
	if s.request.Target.Latest {
		choose = func(ctx context.Context, s *State) error { return r.chooseLastPosition(ctx, s, cp) }
	}
	if err := choose(ctx, s); err != nil {
		return err
	}
	return r.readDocuments(ctx, s)
}

// checkNoPredecessor refuses to guess between two deleted control planes of one name. The later one may be an empty
// replacement.
func (r Reader) checkNoPredecessor(ctx context.Context, s *State, cp backupstrategy.ManifestControlPlane) error {
	if s.request.To != "" || s.request.backupNamed() {
		return nil
	}
	until, _ := s.splitSnapshots()
	for _, l := range s.losses(until) {
		if l.controlPlane != NameOf(cp).String() {
			continue
		}
		if !l.wasHalfRestored(until) {
			l.lastIntact = r.searchLastIntact(ctx, s, l, until)
		}
		return fmt.Errorf("%s. To get the new one back, use %s",
			l.describe(s.offer(UsePredecessor, l.lastState())), s.offer(UseSuccessor, Choice{To: ToLatest}))
	}
	return nil
}

// findLastIntact returns the last snapshot with all data of a control plane, and its entry there. If an unfinished
// recovery has created the control plane, these are of its predecessor.
func findLastIntact(
	snapshots []*importer.Item, cp backupstrategy.ManifestControlPlane,
) (*importer.Item, backupstrategy.ManifestControlPlane) {
	reached := false
	for _, snapshot := range slices.Backward(snapshots) {
		reached = reached || listsControlPlane(snapshot, cp)
		if !reached || !snapshot.Usable() {
			continue
		}
		for _, listed := range snapshot.ControlPlanes {
			if NameOf(listed) == NameOf(cp) && !listed.Deleting && !listed.HalfRestored {
				return snapshot, listed
			}
		}
	}
	return nil, cp
}

// chooseLastPosition advances from a control plane's last good snapshot to the last revision before its deletion.
func (r Reader) chooseLastPosition(ctx context.Context, s *State, cp backupstrategy.ManifestControlPlane) error {
	l := loss{controlPlane: NameOf(cp).String(), lastSnapshot: s.Snapshot}
	newestFirst := slices.Clone(s.snapshots)
	slices.Reverse(newestFirst)
	if l.wasHalfRestored(newestFirst) {
		s.WhyNoLog = "the control plane was half restored afterwards"
		return nil
	}

	// "latest" means the control plane's last state, with or without a log.
	s.request.To = ""
	base, err := r.findBase(ctx, s, s.Snapshot, s.request.Target)
	if err != nil {
		return s.handleUnusableLog(err)
	}
	missingSince := l.missingSince(newestFirst)
	found, err := l.findInLog(ctx, base.log, missingSince)
	if err != nil {
		return s.handleUnusableLog(err)
	}

	target := changelog.Target{Revision: found.lastRevision}
	if !found.reached {
		target = s.request.Target
	}
	p, err := r.readLog(ctx, s, base, target)
	if err == nil {
		err = p.auditErr
	}
	if err != nil {
		return s.handleUnusableLog(err)
	}
	arrivedMeanwhile := p.Recorded > found.lastRevision
	mirrorIsBehind := arrivedMeanwhile || !p.missedThrough.IsZero()
	if !found.reached && mirrorIsBehind {
		return fmt.Errorf("the mirror's change log has not reached the deletion yet: "+
			"run this command again in a few minutes. To give up the later writes, use %s",
			s.spell(Choice{To: moment.Format(found.at)}))
	}

	if base.snapshot == s.Snapshot || p.Time.After(s.Snapshot.TakenAt) {
		s.Snapshot = base.snapshot
		s.Position = p
	}
	return nil
}
