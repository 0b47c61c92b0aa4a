package recovery

import (
	"cmp"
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

// history returns the intact snapshots of the chosen lineage, newest first: those up to the recovered state, and the later ones.
func (t *tenant) history() (until, after []*importer.Item) {
	at := t.item.TakenAt
	if t.position != nil && t.position.Time.After(at) {
		at = t.position.Time
	}
	for _, i := range slices.Backward(t.items) {
		switch {
		case i.Outcome == importer.Refused || i.Lineage != t.item.Lineage:
		case i.TakenAt.After(at):
			after = append(after, i)
		default:
			until = append(until, i)
		}
	}
	return until, after
}

// changeOf returns what the change log shows of a schema, between its base and the recovered state.
func (t *tenant) changeOf(schema string) change {
	if t.position == nil {
		return change{}
	}
	return t.position.changes[schema]
}

func judge(items []*importer.Item) goodstate.Choice {
	states := make([]goodstate.State, len(items))
	for n, i := range items {
		states[n] = i.State()
	}
	return goodstate.Choose(states)
}

// loss is a control plane that was deleted before the recovered state.
type loss struct {
	controlPlane string
	recreated    bool
	// last is its newest good snapshot.
	last *importer.Item
	// at is the time of the deletion, if that is in the part of the change log that is recovered.
	at time.Time
	// intact is the last moment before the deletion, if the change log is known to reach that.
	intact time.Time
}

// losses returns what the change log deletes, and then what the snapshots have lost earlier.
func (t *tenant) losses(snapshots []*importer.Item) (all []loss) {
	lost := judge(snapshots).Lost
	for _, p := range t.item.ControlPlanes {
		if at := t.changeOf(p.DataStoreSchema).deleted; !at.IsZero() && !p.Deleting {
			l := loss{controlPlane: nameOf(p).String(), last: t.item, at: at}
			same := func(other goodstate.Loss) bool { // and not a predecessor of that name
				return other.ControlPlane == l.controlPlane && other.Last.ControlPlanes[l.controlPlane] == p.UID
			}
			if n := slices.IndexFunc(lost, same); n >= 0 {
				l.recreated = lost[n].Recreated
				lost = slices.Delete(lost, n, n+1)
			}
			all = append(all, l)
		}
	}
	for _, l := range lost {
		last := snapshots[slices.IndexFunc(snapshots, func(i *importer.Item) bool { return i.Key == l.Last.Name })]
		all = append(all, loss{controlPlane: l.ControlPlane, recreated: l.Recreated, last: last})
	}
	return append(all, t.unlistedLosses(all)...)
}

// unlistedLosses returns the control planes that the change log both creates and deletes, unless they are known already.
func (t *tenant) unlistedLosses(known []loss) (all []loss) {
	if t.position == nil {
		return nil
	}
	for _, schema := range slices.Sorted(maps.Keys(t.position.changes)) {
		at := t.position.changes[schema].deleted
		inBase := slices.ContainsFunc(t.item.ControlPlanes, func(p backupstrategy.ManifestControlPlane) bool { return p.DataStoreSchema == schema })
		reported := slices.ContainsFunc(known, func(l loss) bool {
			return l.last.TakenAt.After(t.item.TakenAt) && l.schema() == schema
		})
		if !at.IsZero() && !inBase && !reported {
			all = append(all, loss{controlPlane: fmt.Sprintf("with the schema %.80q", schema), last: t.item, at: at})
		}
	}
	return all
}

// checkState says how the recovered state differs from the newest good one. It does not guess whether the deletion of a control plane is
// the disaster or was intended: only --to or --backup accepts it.
func (s *session) checkState(ctx context.Context, t *tenant) error {
	if t.resumed() {
		return nil
	}
	until, after := t.history()
	s.warnOfNewer(t, after)
	t.warnOfHalfRestored(until)
	// "snapshot" is also the way around a damaged log, so it does not accept an etcd without any control plane.
	emptied := len(until[0].State().ControlPlanes) == 0
	accept := "--to " + toLatest
	if t.position == nil && emptied {
		accept = "--backup " + t.item.Backup
	} else if t.position == nil {
		accept = "--to " + toSnapshot
	}
	accepted := s.backup != "" || s.to != "" && (s.to != toSnapshot || !emptied)
	losses := t.losses(until)
	for n, l := range losses {
		if !l.at.IsZero() && !secondBefore(l.at).Before(t.position.base.TakenBy) {
			losses[n].intact = secondBefore(l.at)
		} else if l.at.IsZero() && !accepted && !l.wasHalfRestored(until) {
			// The last snapshot may be from the minute of the control plane's creation.
			losses[n].intact = s.searchLog(ctx, t, l, until)
		}
	}
	// Of the control planes that were deleted after the same snapshot, only the time before the first deletion has all.
	slices.SortStableFunc(losses, func(a, b loss) int {
		return cmp.Or(b.last.TakenAt.Compare(a.last.TakenAt), a.intact.Compare(b.intact))
	})
	var refusal error
	for _, l := range losses {
		if accepted || l.recreated || refusal != nil {
			t.warnf("%s", l.describe())
			continue
		}
		refusal = fmt.Errorf("%s. To accept the deletion, use %s", l.describe(), accept)
	}
	return refusal
}

// warnOfNewer names the newest snapshot, if the flags ask for the newest state and that one was passed over.
func (s *session) warnOfNewer(t *tenant, after []*importer.Item) {
	if len(judge(after).PassedOver) > 0 && s.backup == "" && s.target.Time.IsZero() {
		t.warnf("Backup %[1]s of %[2]s is newer, but it is %[3]s. To recover that one, use --backup %[1]s",
			after[0].Backup, moment.Format(after[0].TakenAt), after[0].State().Flaw.Describe())
	}
}

// warnOfHalfRestored names the last complete state of each control plane that is half restored in the recovered one.
func (t *tenant) warnOfHalfRestored(snapshots []*importer.Item) {
	for _, fallback := range judge(snapshots).HalfRestored {
		last := snapshots[slices.IndexFunc(snapshots, func(i *importer.Item) bool { return i.Key == fallback.Last.Name })]
		t.warnf("control plane %[1]s is half restored in this state. Its last complete state is Backup %[2]s of %[3]s: "+
			"import that afterwards and restore only this control plane, or recover all of them with --backup %[2]s",
			fallback.ControlPlane, last.Backup, moment.Format(last.TakenAt))
	}
}

func (l loss) describe() string {
	flag := "--backup " + l.last.Backup
	if !l.intact.IsZero() {
		flag = "--to " + moment.Format(l.intact)
	}
	when := fmt.Sprintf("or moved after Backup %s of %s", l.last.Backup, moment.Format(l.last.TakenAt))
	if !l.at.IsZero() {
		when = "at " + moment.Format(l.at.Truncate(time.Second))
	}
	if l.recreated {
		return fmt.Sprintf("control plane %s was deleted %s, and this state has a new one of that name. To get the previous one back, use %s",
			l.controlPlane, when, flag)
	}
	return fmt.Sprintf("control plane %s was deleted %s, so this state lacks its data. To get that back, use %s", l.controlPlane, when, flag)
}

func secondBefore(at time.Time) time.Time { return at.Add(-time.Second).Truncate(time.Second) }

func (l loss) schema() string {
	for _, p := range l.last.ControlPlanes {
		if nameOf(p).String() == l.controlPlane {
			return p.DataStoreSchema
		}
	}
	return ""
}

// end returns the time of the first snapshot that lacks the control plane.
func (l loss) end(snapshots []*importer.Item) (end time.Time) {
	for _, i := range snapshots[:slices.Index(snapshots, l.last)] {
		if i.Usable() {
			end = i.TakenAt
		}
	}
	return end
}

// wasHalfRestored reports whether the control plane is half restored in a snapshot after its last good one. The moment
// before its deletion is then no state to go back to.
func (l loss) wasHalfRestored(snapshots []*importer.Item) bool {
	return slices.ContainsFunc(snapshots[:slices.Index(snapshots, l.last)], func(i *importer.Item) bool {
		return slices.Contains(i.State().HalfRestored, l.controlPlane)
	})
}

var errFound = errors.New("found")

// searchLog returns the last moment before a deletion whose time is not known yet. It is zero if the change log does not
// reach beyond the control plane's last snapshot.
func (s *session) searchLog(ctx context.Context, t *tenant, l loss, snapshots []*importer.Item) time.Time {
	latest := changelog.Target{Latest: true}
	item, base, err := s.findBase(ctx, t, l.last, latest)
	if err != nil {
		return time.Time{}
	}
	schema, end := l.schema(), l.end(snapshots)
	seen := changes{}
	point, err := changelog.Read(ctx, s.source.ChangeLog(item), s.keys, item.Namespace, base, nil, latest, func(r changelog.Revision) error {
		if err := seen.record(r); err != nil || r.Received.Before(end) && !seen[schema].deleted.After(l.last.TakenAt) {
			return err
		}
		end = slices.MinFunc([]time.Time{end, r.Received}, time.Time.Compare)
		return errFound
	})
	at := secondBefore(end)
	if err == nil && point.Time.Before(at) {
		at = point.Time.Truncate(time.Second)
	}
	if err != nil && !errors.Is(err, errFound) || at.Before(base.TakenBy) || at.Before(l.last.TakenAt) {
		return time.Time{}
	}
	return at
}
