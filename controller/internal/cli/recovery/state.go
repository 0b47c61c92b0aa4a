package recovery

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
func (t *tenant) splitSnapshots() (until, after []*importer.Item) {
	recoveredTime := t.recoveredTime()
	for _, snapshot := range slices.Backward(t.snapshots) {
		if snapshot.Outcome == importer.Refused || snapshot.Lineage != t.snapshot.Lineage {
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
func (s *session) checkRecoveredState(ctx context.Context, t *tenant) error {
	if t.resumed() {
		return nil
	}
	until, after := t.splitSnapshots()
	s.warnOfNewer(t, after)
	t.warnOfHalfRestored(until)

	// until is never empty, because it has the restored snapshot.
	lastSnapshot := until[0]
	noControlPlaneLeft := len(lastSnapshot.State().ControlPlanes) == 0
	accepted := s.acceptsDeletions(noControlPlaneLeft)

	// A control plane that an earlier recovery has left out looks deleted too.
	losses := slices.DeleteFunc(t.losses(until), func(l loss) bool {
		namespace, _, _ := strings.Cut(l.controlPlane, "/")
		return slices.Contains(s.exclude, namespace)
	})
	for i, l := range losses {
		switch {
		case l.seenInLog():
			losses[i].lastIntact = t.position.momentBefore(l.deletedAt)
		case !accepted && !l.wasHalfRestored(until):
			// The last snapshot with the control plane may be much older than the deletion. The log can offer a later
			// state.
			losses[i].lastIntact = s.searchLastIntact(ctx, t, l, until)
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
			refusal = fmt.Errorf("%s. To accept the deletion, use %s", l.describe(), t.acceptFlag(noControlPlaneLeft))
		} else {
			t.warnf("%s", l.describe())
		}
	}
	return refusal
}

// acceptsDeletions reports whether the flags accept a state that lacks deleted control planes.
func (s *session) acceptsDeletions(noControlPlaneLeft bool) bool {
	if s.backupNamed() {
		return true
	}
	if s.to == toSnapshot {
		// Users also pass this value to get around a damaged log. So it does not accept the loss of everything.
		return !noControlPlaneLeft
	}
	return s.to != ""
}

// acceptFlag returns the flag that recovers the planned state, and accepts its deletions.
func (t *tenant) acceptFlag(noControlPlaneLeft bool) string {
	switch {
	case t.position != nil:
		return "--to " + toLatest
	case noControlPlaneLeft:
		return "--backup " + t.snapshot.Backup
	}
	return "--to " + toSnapshot
}

// warnOfNewer warns if the user wants the newest state, but a newer snapshot was passed over because of a flaw. after
// has the snapshots after the recovered state, newest first.
func (s *session) warnOfNewer(t *tenant, after []*importer.Item) {
	wantsNewest := !s.backupNamed() && s.target.Time.IsZero()
	passedOver := len(chooseGoodState(after).PassedOver) > 0
	if wantsNewest && passedOver {
		newest := after[0]
		t.warnf("Backup %[1]s of %[2]s is newer, but it is %[3]s. To recover that one, use --backup %[1]s",
			newest.Backup, moment.Format(newest.TakenAt), newest.State().Flaw.Describe())
	}
}

// warnOfHalfRestored names the last complete state of each control plane that is half restored in the recovered state.
func (t *tenant) warnOfHalfRestored(snapshots []*importer.Item) {
	for _, fallback := range chooseGoodState(snapshots).HalfRestored {
		complete := snapshotOfState(snapshots, fallback.Last)
		t.warnf("control plane %[1]s is half restored in this state. "+
			"Its last complete state is Backup %[2]s of %[3]s: "+
			"import that afterwards and restore only this control plane, or recover all of them with --backup %[2]s",
			fallback.ControlPlane, complete.Backup, moment.Format(complete.TakenAt))
	}
}
