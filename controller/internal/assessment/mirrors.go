package assessment

import (
	"context"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

// findReadOnlyMirrors marks the etcds whose copies have stopped because all their mirrors are read-only. Such a mirror
// selects no Backup, so no Backup shows that it waits. The mirrors are listed only if the copies of an etcd have
// stopped.
func (l *loader) findReadOnlyMirrors(ctx context.Context) error {
	var stopped []*Etcd
	for _, e := range l.etcds {
		// A cluster that only rehearses a recovery has no Plans.
		if !e.backups.unselectedSince.IsZero() && len(e.Plans) > 0 {
			stopped = append(stopped, e)
		}
	}
	if len(stopped) == 0 {
		return nil
	}

	var mirrors []*mirrorv1alpha1.BackupMirror
	add := func(mirror *mirrorv1alpha1.BackupMirror) { mirrors = append(mirrors, mirror) }
	err := addAll(ctx, l, &mirrorv1alpha1.BackupMirrorList{}, add)
	// Tenants may not list BackupMirrors, so they get the controller's finding.
	useEvidence := apierrors.IsForbidden(err) && l.Evidence != nil
	if err != nil && !useEvidence {
		return err
	}

	for _, e := range stopped {
		if useEvidence {
			e.mirrorReadOnly = l.Evidence(client.ObjectKey{Namespace: e.Namespace, Name: e.Name}).MirrorReadOnly
		} else {
			e.mirrorReadOnly = e.backups.usesOnlyReadOnly(mirrors)
		}
		if e.mirrorReadOnly {
			e.Mirror = e.Mirror.DeepCopy() // The original belongs to the BackupCache.
			e.Mirror.LaggingSince = metav1.NewTime(e.backups.unselectedSince)
		}
	}
	return nil
}

// usesOnlyReadOnly reports whether the Backups name some of the mirrors, and all of those are read-only.
func (s *backupSummary) usesOnlyReadOnly(mirrors []*mirrorv1alpha1.BackupMirror) bool {
	usesAny := false
	for _, mirror := range mirrors {
		if !s.mirrorNames[mirror.Name] {
			continue
		}
		if !mirror.Spec.ReadOnly {
			return false
		}
		usesAny = true
	}
	return usesAny
}

// firstUnselectedAfterCopy returns the value of s.unselectedSince. s.mirror must not be nil.
func (s *backupSummary) firstUnselectedAfterCopy() time.Time {
	slices.SortFunc(s.unselected, time.Time.Compare)
	newestCopy := s.mirror.NewestCopy
	for _, takenAt := range s.unselected {
		if newestCopy == nil || takenAt.After(newestCopy.TakenAt.Time) {
			return takenAt
		}
	}
	return time.Time{}
}

// HasReadOnlyMirror reports whether a stored assessment has the problem MirrorReadOnly.
func HasReadOnlyMirror(stored protectionv1alpha1.Assessment) bool {
	return slices.ContainsFunc(stored.Attention, func(p problem) bool {
		return p.Reason == protectionv1alpha1.ProblemMirrorReadOnly
	})
}
