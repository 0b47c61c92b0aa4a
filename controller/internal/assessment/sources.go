package assessment

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
)

// placement identifies the data of one control plane in one etcd.
//
// The DataStore is part of it because of migrations. Backups of the target etcd list a control plane as soon as Kamaji starts to copy
// its keys, but record the previous DataStore until the copy is complete.
type placement struct {
	etcd         string
	controlPlane types.UID
	dataStore    string
}

func placementOf(etcd string, p *kamajiv1alpha1.TenantControlPlane) placement {
	return placement{etcd: etcd, controlPlane: p.UID, dataStore: DataStoreOf(p)}
}

// placementsIn returns the control planes whose data a Backup holds, and whether each can be restored from it.
func placementsIn(b *backupsv1alpha1.Backup) map[placement]bool {
	if !backupstrategy.HoldsSnapshot(b) {
		return nil
	}
	listed, _ := backupstrategy.ControlPlanesOf(b)
	restorable := make(map[placement]bool, len(listed))
	for _, p := range listed {
		if p.Deleting {
			continue
		}
		at := placement{etcd: b.Spec.ApplicationRef.Name, controlPlane: types.UID(p.UID), dataStore: p.DataStore}
		restorable[at] = deletionmark.IsUsable(b) && !p.HalfRestored
	}
	return restorable
}

// IsSource reports whether a Backup is of an etcd, and holds the data that a control plane has there.
func IsSource(b *backupsv1alpha1.Backup, etcd string, p *kamajiv1alpha1.TenantControlPlane) bool {
	_, holds := placementsIn(b)[placementOf(etcd, p)]
	return holds
}

// CanRestore reports whether a Backup is a usable source with a complete state of a control plane.
func CanRestore(b *backupsv1alpha1.Backup, etcd string, p *kamajiv1alpha1.TenantControlPlane) bool {
	return placementsIn(b)[placementOf(etcd, p)]
}

// SourceBackup is what a reference needs to know of its source.
type SourceBackup struct {
	UID          types.UID
	TakenAt      time.Time
	Verification string
	Strategy     corev1.TypedLocalObjectReference
}

// Sources summarizes the Backups that hold the data of one control plane.
type Sources struct {
	// NewestGood is the newest one that can be restored and is not a safety snapshot, or nil.
	NewestGood *SourceBackup

	all     []sourceState
	windows []protectionv1alpha1.Window
	// passedOver means that the etcd has a Backup after NewestGood that lacks a complete state of the control plane.
	passedOver bool

	bases []logstate.Base // only while the Backups are listed
}

// sourceState is kept for each Backup and control plane, so it must stay small.
type sourceState struct {
	uid        types.UID
	lineage    string // empty if the Backup records none
	takenAt    int64  // Unix seconds
	restorable bool
}

func (s Sources) find(uid types.UID) (sourceState, bool) {
	i := slices.IndexFunc(s.all, func(source sourceState) bool { return source.uid == uid })
	if i < 0 {
		return sourceState{}, false
	}
	return s.all[i], true
}

// Has reports whether the Backup with this UID is a source.
func (s Sources) Has(uid types.UID) bool {
	_, found := s.find(uid)
	return found
}

// RestorableAt returns when the source with this UID was taken, or the zero time if the control plane cannot be restored from it.
func (s Sources) RestorableAt(uid types.UID) time.Time {
	source, _ := s.find(uid)
	if !source.restorable {
		return time.Time{}
	}
	return time.Unix(source.takenAt, 0)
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
	err := eachBackup(func(b *backupsv1alpha1.Backup) {
		for at, restorable := range placementsIn(b) {
			if index.sources[at] == nil {
				index.sources[at] = &Sources{}
			}
			index.sources[at].add(b, restorable)
		}
		etcd := b.Spec.ApplicationRef.Name
		isRegular := backupstrategy.HoldsSnapshot(b) && deletionmark.IsUsable(b) && backupstrategy.SafetyFor(b) == ""
		if isRegular && b.Spec.TakenAt.After(newestOfEtcd[etcd]) {
			newestOfEtcd[etcd] = b.Spec.TakenAt.Time
		}
	})
	if err != nil {
		return nil, err
	}
	for at, s := range index.sources {
		s.passedOver = s.NewestGood != nil && newestOfEtcd[at.etcd].After(s.NewestGood.TakenAt)
		s.windows = windowsOf(s.bases)
		for i, w := range s.windows {
			s.windows[i].End = w.End.Rfc3339Copy() // as the API stores it, so that a stored verdict compares equal
		}
		s.bases = nil
	}
	return index, nil
}

func (s *Sources) add(b *backupsv1alpha1.Backup, restorable bool) {
	s.all = append(s.all, sourceState{
		uid:        b.UID,
		lineage:    backupstrategy.RecordedLineage(b),
		takenAt:    b.Spec.TakenAt.Unix(),
		restorable: restorable,
	})
	if !restorable {
		return
	}
	// A restore of the application starts only from these bases, so they alone make its windows.
	if base, offered := logstate.OfferedBase(b); offered {
		s.bases = append(s.bases, base)
	}
	isNewest := s.NewestGood == nil || !b.Spec.TakenAt.Time.Before(s.NewestGood.TakenAt)
	if isNewest && backupstrategy.SafetyFor(b) == "" {
		s.NewestGood = new(DescribeSource(b))
	}
}

// DescribeSource returns what a reference needs to know of a Backup.
func DescribeSource(b *backupsv1alpha1.Backup) SourceBackup {
	return SourceBackup{
		UID:          b.UID,
		TakenAt:      b.Spec.TakenAt.Time,
		Verification: b.Labels[backupsv1alpha1.LabelProof],
		Strategy:     b.Spec.StrategyRef,
	}
}

// Of returns the Sources of a control plane on an etcd.
func (index *SourceIndex) Of(etcd string, p *kamajiv1alpha1.TenantControlPlane) Sources {
	if s := index.sources[placementOf(etcd, p)]; s != nil {
		return *s
	}
	return Sources{}
}
