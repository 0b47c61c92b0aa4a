package state

import (
	"context"
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// childHasOutlived reports whether a Backup that the mirror lacks shows a control plane's deletion, and still has
// another control plane of the child.
func (s *State) childHasOutlived(c *Record) bool {
	for _, snapshot := range s.snapshots {
		isLater := snapshot.InCluster && snapshot.TakenAt.After(c.ListedAt)
		if !isLater || listsControlPlane(snapshot, c.Listed) {
			continue
		}
		isListed := func(other *Record) bool { return listsControlPlane(snapshot, other.Listed) }
		if slices.ContainsFunc(s.Records, isListed) {
			return true
		}
	}
	return false
}

// addUncopied adds the child's deleted control planes that only the cluster's own Backups have. They cannot return
// before the mirror has their keys.
func (r Reader) addUncopied(ctx context.Context, s *State) error {
	if !s.request.ForChild {
		return nil
	}
	// The first record is of the last copy that has the child.
	last := s.Records[0]
	for _, snapshot := range s.snapshots {
		if !snapshot.InCluster || !snapshot.TakenAt.After(last.ListedAt) {
			continue
		}
		for _, cp := range snapshot.ControlPlanes {
			if cp.Namespace != last.Listed.Namespace || s.record(NameOf(cp)) != nil {
				continue
			}
			exists, err := GetIfExists(ctx, r.Client, NameOf(cp), kamaji.WholeControlPlane())
			if err != nil {
				return err
			}
			if exists {
				continue
			}
			c := &Record{Listed: cp, ListedAt: snapshot.TakenAt, Deleted: &Deleted{}}
			c.Obstacle = "the mirror has no copy with its keys. " +
				"Repeat this command once it has Backup " + snapshot.Backup
			s.Records = append(s.Records, c)
		}
	}
	return nil
}

// addUnlisted adds the control planes that only the change log has, between the child's last snapshot and the next. The
// log does not show their namespace, so each may have been the child's.
func (r Reader) addUnlisted(ctx context.Context, s *State) error {
	logged := s.ownState(s.Records[0].Listed, s.request.Choice)
	last := logged.Snapshot
	if !s.request.ForChild || last == nil || !s.request.Target.Latest {
		return nil
	}
	next := s.nextUsable(last)
	stop := func(_ *importer.Item, revision changelog.Revision) bool {
		return next != nil && !revision.Received.Before(next.TakenAt)
	}
	if err := logged.advance(r.readToTarget(ctx, logged, stop)); err != nil {
		s.Warnf("it was not searched for control planes that are newer than Backup %s: %v",
			last.Backup, withoutOffer(err))
	}
	if logged.Position == nil {
		return ctx.Err()
	}

	for _, schema := range slices.Sorted(maps.Keys(logged.Position.changes)) {
		change := logged.changeOf(schema)
		existedSince := Later(change.created, change.lastDeleted()).After(last.TakenAt)
		if !existedSince || listsSchema(schema, s.snapshots...) {
			continue
		}
		c := s.newUnnamed(schema, last)
		c.Deleted = &Deleted{}
		c.Obstacle = "only the change log has it, without its keys, its spec and its namespace. " +
			"It no longer exists, and may have been this tenant's"
		s.Records = append(s.Records, c)
	}
	return nil
}
