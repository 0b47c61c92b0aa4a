package changelogstate

import (
	"context"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/apis"
)

// Backups lists the metadata of an application's Backups. If the reader is a cache, the result shares its maps with
// that cache, and they must not be modified.
func Backups(
	ctx context.Context, from client.Reader, application client.ObjectKey,
) ([]metav1.PartialObjectMetadata, error) {
	if problems := validation.IsValidLabelValue(application.Name); len(problems) > 0 {
		return nil, nil // No etcd has such a name, and the label selector would be invalid.
	}

	list := apis.MetadataList(backupsv1alpha1.GroupVersion.WithKind("Backup"))
	err := from.List(ctx, list, client.InNamespace(application.Namespace), client.UnsafeDisableDeepCopy,
		client.MatchingLabels{backupsv1alpha1.LabelApplication: application.Name})
	if err != nil {
		return nil, fmt.Errorf("list the Backups of %s: %w", application, err)
	}
	return list.Items, nil
}

// AwaitsAudit reports whether the log between a base and the next base is still to be audited, and returns that next
// base. siblings are all Backups of the same application.
//
// The deletion of a base waits for this audit. To bound that wait, a base that is about to be deleted stops awaiting
// its audit once the next base is older than Patience.
func AwaitsAudit(
	backup metav1.Object, siblings []metav1.PartialObjectMetadata, now time.Time,
) (next Base, awaits bool) {
	base, isBase := BaseOf(backup)
	if !isBase || failedVerification(backup) {
		return Base{}, false
	}
	audited := base.Audit != ""
	expired := !base.Expires.IsZero()
	if audited || expired {
		return Base{}, false
	}

	next, found := nextBase(base, siblings)
	if !found {
		return Base{}, false
	}
	return next, Intact(backup) || now.Sub(next.Start) < Patience
}

// nextBase returns the oldest intact base that follows a base in the same log.
func nextBase(after Base, backups []metav1.PartialObjectMetadata) (next Base, found bool) {
	for i := range backups {
		base, isBase := BaseOf(&backups[i])
		if !isBase || !Intact(&backups[i]) {
			continue
		}
		follows := base.LogID == after.LogID && CompareBases(base, after) > 0
		if !follows {
			continue
		}
		if !found || CompareBases(base, next) < 0 {
			next = base
			found = true
		}
	}
	return next, found
}

// Unrecorded returns the Backups that would lose their segments if deletedBase were deleted from a log. Such a Backup
// may still become a base, but is not recorded as one yet. It is also older than every remaining base, so no base
// protects its segments. siblings are all Backups of the same application.
func Unrecorded(
	logID, deletedBase string, siblings []metav1.PartialObjectMetadata, now time.Time,
) []metav1.PartialObjectMetadata {
	keptFrom := OldestRemainingBase(logID, deletedBase, siblings).Start

	var unrecorded []metav1.PartialObjectMetadata
	for i := range siblings {
		backup := &siblings[i]
		if backup.Name == deletedBase {
			continue
		}
		_, isCandidate := CandidateOf(backup)
		mayBecomeBase := isCandidate || Undecided(backup, now)
		noBaseStays := keptFrom.IsZero()
		losesSegments := noBaseStays || backup.CreationTimestamp.Time.Before(keptFrom)
		if mayBecomeBase && losesSegments {
			unrecorded = append(unrecorded, *backup)
		}
	}
	return unrecorded
}

// OldestRemainingBase returns the oldest base of a log that stays, or the zero value if no base stays. All bases stay,
// except deletedBase and the bases that are marked for deletion.
func OldestRemainingBase(logID, deletedBase string, backups []metav1.PartialObjectMetadata) Base {
	var oldest Base
	for i := range backups {
		backup := &backups[i]
		base, isBase := BaseOf(backup)
		if !isBase || base.LogID != logID {
			continue
		}
		if backup.Name == deletedBase || backupsv1alpha1.ToRemove(backup) {
			continue
		}
		if oldest.Start.IsZero() || base.Start.Before(oldest.Start) {
			oldest = base
		}
	}
	return oldest
}
