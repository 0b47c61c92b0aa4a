package state

import (
	"context"
	"errors"
	"slices"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/importer"
)

// baseSearch applies changelogstate.ChooseBase to the snapshots in the source. A signed record in the store confirms each
// base. Reading that record takes a request, so the search reads it only for the snapshots that ChooseBase proposes.
type baseSearch struct {
	rules changelogstate.Rules
	// snapshots are the snapshots that are bases, or may be. Each is named by its key.
	snapshots []changelogstate.Snapshot
	// items has the snapshots in the source, by key.
	items map[string]*importer.Item
	// confirmed has the snapshots whose base records were verified, by key.
	confirmed map[string]logBase
}

// newBaseSearch returns a search among the older snapshots of the same lineage as newest. It leaves out newest itself,
// and the snapshots that the import refuses.
func newBaseSearch(all []*importer.Item, newest *importer.Item) *baseSearch {
	search := &baseSearch{
		rules: changelogstate.Rules{
			Lineage:        newest.Lineage,
			TryUnconfirmed: true,
			// A new cluster has no record of earlier live restores. From an earlier base, the restore would not know
			// that a control plane is half restored, and would let it start.
			KeepFlawed: true,
			OrOldest:   true,
		},
		items:     map[string]*importer.Item{},
		confirmed: map[string]logBase{},
	}

	for _, item := range all {
		isOlder := item != newest && !item.TakenAt.After(newest.TakenAt)
		if !isOlder || item.Outcome == importer.Refused {
			continue
		}
		search.items[item.Key] = item
		search.snapshots = append(search.snapshots, changelogstate.Snapshot{
			Backup: item.Key, Revision: item.Revision(), Start: item.TakenAt,
			Unconfirmed: true,
			Lineage:     item.Lineage,
			State:       item.State(),
		})
	}
	return search
}

// run returns the base for a target, or errNoBase if no snapshot is a base. baseOf reads a snapshot's base record.
// Each round confirms or drops the proposed snapshot, and chooses again, until the choice is a confirmed base.
func (b *baseSearch) run(
	ctx context.Context, target changelog.Target, baseOf func(context.Context, *importer.Item) (logBase, error),
) (logBase, error) {
	for {
		chosen, err := changelogstate.ChooseBase(b.snapshots, target, b.rules)
		if err != nil {
			// With the rule OrOldest, the choice fails only if no snapshot is left.
			return logBase{}, errNoBase
		}
		key := chosen.Backup
		if !chosen.Unconfirmed {
			return b.confirmed[key], nil
		}

		item := b.items[key]
		b.snapshots = slices.DeleteFunc(b.snapshots, func(s changelogstate.Snapshot) bool { return s.Backup == key })
		base, err := baseOf(ctx, item)
		if errors.Is(err, changelog.ErrNoLog) {
			continue
		}
		if err != nil {
			return logBase{}, err
		}
		b.confirm(base)
	}
}

// confirm adds a snapshot whose base record has been verified. The record does not say where the log ends, so the base
// counts as reaching any later time.
func (b *baseSearch) confirm(base logBase) {
	item := base.snapshot
	record := base.log.Base
	b.confirmed[item.Key] = base
	b.snapshots = append(b.snapshots, changelogstate.Snapshot{
		Backup: item.Key, LogID: record.LogID, Revision: record.Revision, Start: record.TakenBy,
		Lineage: item.Lineage,
		State:   item.State(),
	})
}
