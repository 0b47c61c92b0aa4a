package state

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/kamaji"
)

// readForChild reads the state of each deleted control plane of a child that may return. A question or a problem
// holds up only that control plane. The etcd's state becomes the newest of these, for its recovery document.
func (r Reader) readForChild(ctx context.Context, s *State) error {
	for _, c := range s.Records {
		snapshot, _ := lastIntact(s.snapshots, c.Listed)
		c.Deleted.Restorable = snapshot != nil
		if s.childHasOutlived(c) {
			c.Deleted.WithTenant = false
			c.Deleted.Intended = true
		}
		if !s.mayReturnAlone(c) {
			continue
		}

		own := s.ownState(snapshot, c.Deleted.Choice)
		if err := r.chooseOwn(ctx, s, c, own); err != nil {
			c.Obstacle = command.Explain(err)
			c.Options = own.Options
		}
		if s.VerdictOf(c) != Alone {
			continue
		}
		if s.Snapshot == nil || own.RecoveredTime().After(s.RecoveredTime()) {
			s.Snapshot = own.Snapshot
			s.Position = own.Position
			s.WhyNoLog = own.WhyNoLog
			s.Document = own.Document
			s.DocumentSource = own.DocumentSource
		}
	}
	return ctx.Err()
}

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

// chooseOwn moves the state of a child's control plane from its last intact snapshot to what the user has asked for.
func (r Reader) chooseOwn(ctx context.Context, s *State, c *Record, own *State) error {
	last, intact := lastIntact(s.snapshots, c.Listed)
	var err error
	if own.request.backupNamed() {
		err = own.chooseSnapshot()
	} else if own.request.To == "" {
		err = r.checkNoPredecessor(ctx, own, intact)
	}
	if err != nil {
		return err
	}

	if own.request.Target.Latest {
		err = r.advanceToDeletion(ctx, own, intact)
	} else if err = r.followLog(ctx, own); err == nil {
		err = own.checkNoNewerRefused(own.unusableAfter(last))
	}
	if err != nil {
		return err
	}
	if err := r.adopt(ctx, s, c, own); err != nil || c.Own != nil {
		return err
	}
	return errors.New("the chosen state lacks it: leave out --to and --backup")
}

// checkNoPredecessor refuses to guess between two deleted control planes of one name. The later one may be an empty
// replacement.
func (r Reader) checkNoPredecessor(ctx context.Context, s *State, cp backupstrategy.ManifestControlPlane) error {
	for _, loss := range s.losses() {
		if loss.ControlPlane != NameOf(cp).String() {
			continue
		}
		// After an error, the state is the last one that could be read.
		previous, _ := r.readLastState(ctx, s, listingOf(s.snapshots, loss))
		return fmt.Errorf("two control planes of this name were deleted, and the last may be an empty replacement. "+
			"To get the previous one back, as of %s, use %s. To get the last one back, use %s",
			FormatSecond(previous.RecoveredTime()),
			s.offer(UsePredecessor, previous.asChoice()), s.offer(UseSuccessor, Choice{To: ToLatest}))
	}
	return nil
}

// addUncopied adds the child's deleted control planes that only the cluster's own Backups have. They cannot return
// before the mirror has their keys.
func (r Reader) addUncopied(ctx context.Context, s *State) error {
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
	last, _ := lastIntact(s.snapshots, s.Records[0].Listed)
	if last == nil || !s.request.Target.Latest {
		return nil
	}
	next := s.nextUsable(last)
	stop := func(_ *importer.Item, revision changelog.Revision) bool {
		return next != nil && !revision.Received.Before(next.TakenAt)
	}
	logged := s.ownState(last, s.request.Choice)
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
