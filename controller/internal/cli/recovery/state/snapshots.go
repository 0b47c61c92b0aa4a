package state

import (
	"context"
	"fmt"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// needsOlderSnapshots reports whether it is worth listing more than the newest snapshots of an etcd.
func (s *State) needsOlderSnapshots() bool {
	if s.OfEarlierRun() || s.request.backupNamed() {
		// The earlier run or the user may have chosen a snapshot that is not the newest.
		return true
	}
	// Snapshots without a manifest are slow to inspect, and have neither control planes nor a change log.
	return slices.ContainsFunc(s.snapshots, func(snapshot *importer.Item) bool { return snapshot.Manifest })
}

// addOlderSnapshots lists all snapshots of an etcd, because the older ones reveal deleted control planes. With "--to
// latest" or "--to snapshot", the user accepts deletions, so a failure to list is only a warning. A resumed recovery
// always needs the list, because the earlier run may have chosen an older snapshot.
func (r Reader) addOlderSnapshots(ctx context.Context, s *State) error {
	if !s.needsOlderSnapshots() {
		return nil
	}
	all, err := r.listAllSnapshots(ctx, s)
	if err == nil {
		s.snapshots = all
		return nil
	}

	interrupted := ctx.Err() != nil
	if s.OfEarlierRun() || s.request.backupNamed() || interrupted {
		return err
	}
	acceptsDeletions := s.request.To == ToSnapshot || s.request.To == ToLatest
	if !acceptsDeletions {
		return fmt.Errorf("%w. To skip the older snapshots, use %s or %s",
			err, s.spell(Choice{To: ToLatest}), s.offer(WithoutLog, Choice{To: ToSnapshot}))
	}
	s.Warnf("older snapshots were not checked for deleted control planes: %v", err)
	return nil
}

// ListNamespace lists all snapshots of a namespace, oldest first.
func (r Reader) ListNamespace(ctx context.Context, namespace string) ([]*importer.Item, error) {
	// The inventory is copied, because several etcds are planned at once.
	inventory := *r.Source
	const noLimit = 0
	inventory.Newest = noLimit
	inventory.Namespace = namespace
	return inventory.Find(ctx)
}

// listAllSnapshots lists the snapshots of an etcd, oldest first.
func (r Reader) listAllSnapshots(ctx context.Context, s *State) ([]*importer.Item, error) {
	snapshots, err := r.ListNamespace(ctx, s.request.Etcd.Namespace)
	if err != nil {
		return nil, err
	}

	ofOtherEtcd := func(snapshot *importer.Item) bool { return snapshot.Application != s.request.Etcd.Name }
	return slices.DeleteFunc(snapshots, ofOtherEtcd), nil
}
