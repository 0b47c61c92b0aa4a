package assessment

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
)

// placement identifies the data of one control plane in one etcd.
//
// The DataStore is part of the identity because Kamaji can migrate a control plane to another etcd. Backups of the
// target etcd list the control plane as soon as the copy starts. They record the previous DataStore until the copy is
// complete, so an incomplete copy does not match.
type placement struct {
	etcd         string
	controlPlane types.UID
	dataStore    string
}

func placementOf(etcd string, tcp *kamajiv1alpha1.TenantControlPlane) placement {
	return placement{etcd: etcd, controlPlane: tcp.UID, dataStore: DataStoreOf(tcp)}
}

// placementsIn returns the control planes whose data a Backup holds. The value for each says whether the control plane
// can be restored from that Backup.
func placementsIn(backup *backupsv1alpha1.Backup) map[placement]bool {
	if kind := backupstrategy.KindOf(backup); !kind.HoldsSnapshot() || kind == backupstrategy.FromFile {
		return nil
	}

	recorded := backupstrategy.ControlPlanesIn(backup)
	restorable := make(map[placement]bool, len(recorded))
	for _, plane := range recorded {
		if plane.Deleting {
			continue
		}
		place := placement{
			etcd:         backup.Spec.ApplicationRef.Name,
			controlPlane: types.UID(plane.UID),
			dataStore:    plane.DataStore,
		}
		restorable[place] = deletionmark.IsUsable(backup) && goodstate.Intact(plane)
	}
	return restorable
}

// IsSource reports whether a Backup is of the given etcd, and holds the data that a control plane has in that etcd.
func IsSource(backup *backupsv1alpha1.Backup, etcd string, tcp *kamajiv1alpha1.TenantControlPlane) bool {
	_, holds := placementsIn(backup)[placementOf(etcd, tcp)]
	return holds
}

// CanRestore reports whether a Backup is a usable source with a complete state of a control plane.
func CanRestore(backup *backupsv1alpha1.Backup, etcd string, tcp *kamajiv1alpha1.TenantControlPlane) bool {
	return placementsIn(backup)[placementOf(etcd, tcp)]
}

// Sources summarizes the sources of one control plane. A source is a Backup of an etcd that holds the control plane's
// data. The Backups of a Kubernetes application are references to such sources.
type Sources struct {
	// NewestGood is the source with the latest GoodAt, or nil.
	NewestGood   *reference.Source
	newestGoodAt time.Time

	all     []sourceState
	windows []protectionv1alpha1.Window
	// missingFromNewest means that the etcd has a newer Backup than NewestGood, and that this newer Backup lacks a
	// complete state of the control plane.
	missingFromNewest bool

	// bases is set only while the Backups are listed.
	bases []changelogstate.Base
}

// sourceState describes one source. One is kept for each Backup and control plane, so the struct must stay small.
type sourceState struct {
	uid     types.UID
	lineage string // It is empty if the Backup records no lineage.
	takenAt int64  // The unit is Unix seconds.
	goodAt  int64  // The unit is Unix milliseconds. It is 0 if the source is no good state.
}

func (s Sources) find(uid types.UID) (sourceState, bool) {
	for _, source := range s.all {
		if source.uid == uid {
			return source, true
		}
	}
	return sourceState{}, false
}

// Has reports whether the Backup with this UID is a source.
func (s Sources) Has(uid types.UID) bool {
	_, found := s.find(uid)
	return found
}

// GoodAt returns when the source with this UID was taken, or when the control plane was restored from it. It returns the
// zero time if that source is no good state of the control plane.
func (s Sources) GoodAt(uid types.UID) time.Time {
	source, _ := s.find(uid)
	if source.goodAt == 0 {
		return time.Time{}
	}
	return time.UnixMilli(source.goodAt)
}

// LineageOf returns the lineage that the source with this UID records, or "".
func (s Sources) LineageOf(uid types.UID) string {
	source, _ := s.find(uid)
	return source.lineage
}

// SourceIndex has the Sources of all control planes on the etcds of one namespace.
type SourceIndex struct {
	sources map[placement]*Sources
}

// IndexSources summarizes the Backups that eachBackup visits. They must be of one namespace, and ordered by name.
func IndexSources(eachBackup func(visit func(*backupsv1alpha1.Backup)) error) (*SourceIndex, error) {
	index := &SourceIndex{sources: map[placement]*Sources{}}
	newestOfEtcd := map[string]time.Time{}
	err := eachBackup(func(backup *backupsv1alpha1.Backup) {
		index.add(backup)
		etcd := backup.Spec.ApplicationRef.Name
		if isRegularBackup(backup) && backup.Spec.TakenAt.After(newestOfEtcd[etcd]) {
			newestOfEtcd[etcd] = backup.Spec.TakenAt.Time
		}
	})
	if err != nil {
		return nil, err
	}

	for place, sources := range index.sources {
		sources.conclude(newestOfEtcd[place.etcd])
	}
	return index, nil
}

// isRegularBackup reports whether a Backup holds a usable snapshot of the whole etcd, and was taken for all control planes.
func isRegularBackup(backup *backupsv1alpha1.Backup) bool {
	followsRestore := len(backupstrategy.FollowsRestoreOf(backup)) > 0
	return backupstrategy.KindOf(backup) == backupstrategy.Regular && deletionmark.IsUsable(backup) && !followsRestore
}

// add makes a Backup a source of each control plane whose data it holds.
func (index *SourceIndex) add(backup *backupsv1alpha1.Backup) {
	for place, restorable := range placementsIn(backup) {
		if index.sources[place] == nil {
			index.sources[place] = &Sources{}
		}
		index.sources[place].add(backup, place.controlPlane, restorable)
	}
}

func (s *Sources) add(backup *backupsv1alpha1.Backup, controlPlane types.UID, restorable bool) {
	s.all = append(s.all, sourceState{
		uid:     backup.UID,
		lineage: backupstrategy.RecordedLineage(backup),
		takenAt: backup.Spec.TakenAt.Unix(),
	})
	if !restorable {
		return
	}

	// A restore of the application starts only from a restorable source, so only restorable sources count as bases for
	// its windows.
	if base, offered := offeredBase(backup); offered {
		s.bases = append(s.bases, base)
	}

	state := goodstate.Dated(backup).AsRestored(string(controlPlane))
	// The run after a neighbor's restore may have damage that this control plane's own restore has yet to repair.
	restored := backupstrategy.FollowsRestoreOf(backup)
	takenForOthers := len(restored) > 0 && !restored.Covers(string(controlPlane)) && !state.Restored
	if state.Flaw != "" || takenForOthers {
		return
	}
	s.all[len(s.all)-1].goodAt = state.Time.UnixMilli()
	if !state.Time.Before(s.newestGoodAt) {
		s.NewestGood, s.newestGoodAt = new(reference.SourceOf(backup)), state.Time
	}
}

// conclude completes the summary after all Backups have been added. newestOfEtcd is when the newest regular Backup of
// the control plane's etcd was taken.
func (s *Sources) conclude(newestOfEtcd time.Time) {
	s.missingFromNewest = s.NewestGood != nil && newestOfEtcd.After(s.newestGoodAt)

	s.windows = windowsOf(s.bases)
	for i, window := range s.windows {
		// The API stores whole seconds. With a fraction, a new verdict would never equal the stored verdict.
		s.windows[i].End = window.End.Rfc3339Copy()
	}
	s.bases = nil
}

// Of returns the Sources of a control plane on an etcd.
func (index *SourceIndex) Of(etcd string, tcp *kamajiv1alpha1.TenantControlPlane) Sources {
	if sources := index.sources[placementOf(etcd, tcp)]; sources != nil {
		return *sources
	}
	return Sources{}
}
