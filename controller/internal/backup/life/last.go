package life

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
)

// The last whole state of a deleted control plane is found in two steps. The lists in the snapshots give the last one
// that has all its data. The change log may then lead from there to the moment before the deletion.

// Last is the last snapshot with all data of a control plane.
type Last struct {
	State goodstate.State
	// Entry is the control plane in that snapshot's list.
	Entry backupstrategy.ManifestControlPlane
	// Backup is set only by LastWholeBackup.
	Backup *backupsv1alpha1.Backup
	// HalfRestoredLater means that the control plane is half restored in a later snapshot. The moment before its
	// deletion is then no state to go back to.
	HalfRestoredLater bool
}

// LastWhole returns the newest state without a flaw that has all data of a matching control plane. The states may be in
// any order.
func LastWhole(states []goodstate.State, matches func(backupstrategy.ManifestControlPlane) bool) (Last, bool) {
	state, entry, found := goodstate.LastIntact(states, matches)
	if !found {
		return Last{}, false
	}
	isHalfRestoredLater := func(other goodstate.State) bool {
		return other.Time.After(state.Time) && IsHalfRestoredIn(other.Listed(), OfEntry(entry))
	}
	return Last{State: state, Entry: entry, HalfRestoredLater: slices.ContainsFunc(states, isHalfRestoredLater)}, true
}

// LastWholeBackup is LastWhole for the usable ones among some Backups.
func LastWholeBackup(
	backups []*backupsv1alpha1.Backup, matches func(backupstrategy.ManifestControlPlane) bool,
) (Last, bool) {
	var states []goodstate.State
	byName := map[string]*backupsv1alpha1.Backup{}
	for _, backup := range backups {
		if deletionmark.IsUsable(backup) {
			states = append(states, goodstate.OfBackup(backup))
			byName[backup.Name] = backup
		}
	}
	last, found := LastWhole(states, matches)
	if found {
		last.Backup = byName[last.State.Name]
	}
	return last, found
}

// IsHalfRestoredIn reports whether a snapshot lists a control plane as half restored. A successor that waits for its
// data does not count.
func IsHalfRestoredIn(listed backupstrategy.ControlPlanes, plane Identity) bool {
	return slices.ContainsFunc(listed, func(entry backupstrategy.ManifestControlPlane) bool {
		other := OfEntry(entry)
		return entry.HalfRestored && other.Name == plane.Name && !other.Succeeds(plane)
	})
}

// DeletionSearch returns the search for the control plane's deletion, in a log that is read from this snapshot on.
func (l Last) DeletionSearch() *DeletionSearch {
	return &DeletionSearch{Schema: l.Entry.DataStoreSchema}
}

// DeletionSearch finds the deletion that has ended a control plane's life in a change log. That is the first one after
// its last whole snapshot. Any later deletion is of a successor that no Backup has, and which may be empty.
type DeletionSearch struct {
	Schema backupstrategy.Schema
	// TakenAt and Revision describe the last whole snapshot, if the log is read from another one. Revision may be unknown.
	TakenAt  time.Time
	Revision int64

	wipes changelogstate.Wipes
}

// Observe records the next revision of the log.
func (s *DeletionSearch) Observe(revision changelog.Revision) { s.wipes.Observe(revision) }

// Deletion returns the deletion, or nil if the log has shown none so far.
func (s *DeletionSearch) Deletion() *changelogstate.Deletion {
	for _, deletion := range s.wipes.Deletions(s.Schema) {
		if deletion.Follows(s.TakenAt, s.Revision) {
			return &deletion
		}
	}
	return nil
}

// Decided reports whether the rest of the log cannot change the Deletion. Only later revisions tell a deletion from the
// wipe with which a restore begins.
func (s *DeletionSearch) Decided() bool {
	return s.Deletion() != nil && s.wipes.Rewrite(s.Schema) == nil
}

// Newest returns the last deletion that the log has shown, even if a later snapshot is whole again, or nil.
func (s *DeletionSearch) Newest() *changelogstate.Deletion {
	deletions := s.wipes.Deletions(s.Schema)
	if len(deletions) == 0 {
		return nil
	}
	return new(deletions[len(deletions)-1])
}
