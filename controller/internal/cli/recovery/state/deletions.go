package state

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/moment"
)

// splitSnapshots returns the intact snapshots of the chosen lineage in two lists: those up to the recovered state, and
// those after it. Both are sorted newest first.
func (s *State) splitSnapshots() (until, after []*importer.Item) {
	recoveredTime := s.RecoveredTime()
	for _, snapshot := range slices.Backward(s.snapshots) {
		if snapshot.Outcome == importer.Refused || snapshot.Lineage != s.Snapshot.Lineage {
			continue
		}
		if snapshot.TakenAt.After(recoveredTime) {
			after = append(after, snapshot)
		} else {
			until = append(until, snapshot)
		}
	}
	return until, after
}

// chooseGoodState compares snapshots with goodstate.Choose. That finds the flawed snapshots, and the control planes
// that are lost or half restored. snapshotOfState maps the states in the result back to the snapshots.
func chooseGoodState(snapshots []*importer.Item) goodstate.Choice {
	states := make([]goodstate.State, len(snapshots))
	for i, snapshot := range snapshots {
		states[i] = snapshot.State()
	}
	return goodstate.Choose(states)
}

// snapshotOfState returns the snapshot that a state describes. It must be one of the snapshots.
func snapshotOfState(snapshots []*importer.Item, state goodstate.State) *importer.Item {
	index := slices.IndexFunc(snapshots, func(snapshot *importer.Item) bool { return snapshot.Key == state.Name })
	return snapshots[index]
}

// checkRecoveredState warns of what the recovered state lacks, compared with other snapshots. It refuses the etcd if a
// control plane was deleted before that state, because that deletion may be the disaster itself. The user can accept
// the deletion with --to or --backup. The refusal names the last moment before the deletion, if the change log reaches
// it.
func (r Reader) checkRecoveredState(ctx context.Context, s *State) error {
	if s.OfEarlierRun() {
		return nil
	}
	until, after := s.splitSnapshots()
	s.warnOfNewer(after)
	s.warnOfHalfRestored(until)

	// until is never empty, because it has the restored snapshot.
	lastSnapshot := until[0]
	noControlPlaneLeft := len(lastSnapshot.State().ControlPlanes) == 0
	accepted := s.acceptsDeletions(noControlPlaneLeft)

	// A control plane that an earlier recovery has left out looks deleted too.
	losses := slices.DeleteFunc(s.losses(until), func(l loss) bool {
		namespace, _, _ := strings.Cut(l.controlPlane, "/")
		return slices.Contains(r.Exclude, namespace)
	})
	for i, l := range losses {
		switch {
		case l.seenInLog():
			losses[i].lastIntact = s.Position.momentBefore(l.deletedAt)
		case !accepted && !l.wasHalfRestored(until):
			// The last snapshot with the control plane may be much older than the deletion. The log can offer a later
			// state.
			losses[i].lastIntact = r.searchLastIntact(ctx, s, l, until)
		}
	}

	// The first loss in this order gives the advice in the refusal. If several control planes were deleted after the
	// same snapshot, the earliest deletion comes first, because only the time before it has all of them.
	slices.SortStableFunc(losses, func(a, b loss) int {
		return cmp.Or(
			b.lastSnapshot.TakenAt.Compare(a.lastSnapshot.TakenAt),
			a.lastIntact.Compare(b.lastIntact),
		)
	})

	var refusal error
	for _, l := range losses {
		// A control plane that exists again only gets a warning.
		needsDecision := !accepted && !l.recreated
		if needsDecision && refusal == nil {
			refusal = fmt.Errorf("%s. To accept the deletion, use %s",
				l.describe(s.offer(UndoDeletion, l.lastState())),
				s.offer(AcceptDeletion, s.acceptingChoice(noControlPlaneLeft)))
		} else {
			s.Warnf("%s", l.describe(s.spell(l.lastState())))
		}
	}
	return refusal
}

// acceptsDeletions reports whether the flags accept a state that lacks deleted control planes.
func (s *State) acceptsDeletions(noControlPlaneLeft bool) bool {
	if s.request.backupNamed() {
		return true
	}
	if s.request.To == ToSnapshot {
		// Users also pass this value to get around a damaged log. So it does not accept the loss of everything.
		return !noControlPlaneLeft
	}
	return s.request.To != ""
}

// acceptingChoice returns the choice that recovers the planned state, and accepts its deletions.
func (s *State) acceptingChoice(noControlPlaneLeft bool) Choice {
	switch {
	case s.Position != nil:
		return Choice{To: ToLatest}
	case noControlPlaneLeft:
		return Choice{Backup: s.Snapshot.Backup}
	}
	return Choice{To: ToSnapshot}
}

// warnOfNewer warns if the user wants the newest state, but a newer snapshot was passed over because of a flaw. after
// has the snapshots after the recovered state, newest first.
func (s *State) warnOfNewer(after []*importer.Item) {
	wantsNewest := !s.request.backupNamed() && s.request.Target.Time.IsZero()
	passedOver := len(chooseGoodState(after).PassedOver) > 0
	if wantsNewest && passedOver {
		newest := after[0]
		s.Warnf("Backup %s of %s is newer, but it is %s. To recover that one, use %s",
			newest.Backup, moment.Format(newest.TakenAt), newest.State().Flaw.Describe(),
			s.spell(Choice{Backup: newest.Backup}))
	}
}

// warnOfHalfRestored names the last complete state of each control plane that is half restored in the recovered state.
func (s *State) warnOfHalfRestored(snapshots []*importer.Item) {
	for _, fallback := range chooseGoodState(snapshots).HalfRestored {
		complete := snapshotOfState(snapshots, fallback.Last)
		s.Warnf("control plane %[1]s is half restored in this state. "+
			"Its last complete state is Backup %[2]s of %[3]s: "+
			"import that afterwards and restore only this control plane, or recover all of them with %[4]s",
			fallback.ControlPlane, complete.Backup, moment.Format(complete.TakenAt),
			s.spell(Choice{Backup: complete.Backup}))
	}
}
