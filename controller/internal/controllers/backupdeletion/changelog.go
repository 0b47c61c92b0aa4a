package backupdeletion

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
)

// pruneTimeout bounds one attempt to delete a base's segments. The next attempt continues where it ended.
const pruneTimeout = 5 * time.Minute

// ChangeLogs opens the change logs that are stored beside a snapshot.
type ChangeLogs interface {
	LogDirectory(ctx context.Context, namespace string, source location.Source) (changelog.Directory, error)
}

// siblings lists the metadata of all Backups of the same application, without a cache.
func (rc *reconcileContext) siblings(ctx context.Context) ([]metav1.PartialObjectMetadata, error) {
	application := client.ObjectKey{Namespace: rc.backup.Namespace, Name: rc.backup.Spec.ApplicationRef.Name}
	return changelogstate.Backups(ctx, rc.Uncached, application)
}

// neededByLog reports why the change log still needs the Backup, as a phrase for a message. It returns "" if the log
// does not need the Backup.
//
// The log needs a Backup that is about to be recorded as a base. It also needs a base until its audit, which checks
// that this base plus the log gives the next base.
func (rc *reconcileContext) neededByLog(ctx context.Context) (string, error) {
	now := rc.Now()
	if isAboutToBeRecorded(rc.backup, now) {
		return "the change log", nil
	}

	base, isBase := changelogstate.BaseOf(rc.backup)
	if !isBase {
		return "", nil
	}
	siblings, err := rc.siblings(ctx)
	if err != nil {
		return "", err
	}

	const auditUpTo = "the audit of the change log up to Backup %q"
	if next, awaits := changelogstate.AwaitsAudit(rc.backup, siblings, now); awaits {
		return fmt.Sprintf(auditUpTo, next.Backup), nil
	}
	// A recent Backup that is not recorded yet may become the next base, and will then be audited against this base.
	for _, unrecorded := range changelogstate.Unrecorded(base.LogID, rc.backup.Name, siblings, now) {
		if changelogstate.Undecided(&unrecorded, now) {
			return fmt.Sprintf(auditUpTo, unrecorded.Name), nil
		}
	}
	return "", nil
}

// isAboutToBeRecorded reports whether a Backup is recent, may become a base, and has had its revision read. The change
// log controller may be storing the Backup's base record in S3 right now.
func isAboutToBeRecorded(backup *backupsv1alpha1.Backup, now time.Time) bool {
	candidate, isCandidate := changelogstate.CandidateOf(backup)
	if !isCandidate {
		return false
	}
	revisionRead := candidate.Revision > 0
	recent := now.Sub(backup.CreationTimestamp.Time) < changelogstate.Patience
	return revisionRead && recent
}

// deleteFromChangeLog deletes the Backup's base record, and the segments that no other base needs. It looks for the
// record even if the Backup is not annotated as a base, because an imported Backup lacks that annotation.
func (rc *reconcileContext) deleteFromChangeLog(ctx context.Context) error {
	if rc.ChangeLogs == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()

	keys, err := changelogstate.TrustedKeys(ctx, rc.Uncached, rc.Namespace)
	if err != nil {
		return err
	}
	if len(keys) == 0 { // No change log was ever enabled.
		return nil
	}

	application := rc.backup.Spec.ApplicationRef.Name
	state, _, err := changelogstate.Get(ctx, rc.Uncached, rc.Namespace, rc.backup.Namespace, application)
	if err != nil {
		return err
	}
	siblings, err := rc.siblings(ctx)
	if err != nil {
		return err
	}
	dir, err := rc.ChangeLogs.LogDirectory(ctx, rc.backup.Namespace, rc.source)
	if err != nil {
		return err
	}

	// RemoveBase keeps the segments that remaining and future bases of the log may need.
	useOf := func(logID string) changelog.Use {
		l, known := state.Log(logID)
		unrecorded := changelogstate.Unrecorded(logID, rc.backup.Name, siblings, rc.Now())
		return changelog.Use{
			Open:      known && l.Cause == "",
			Pending:   len(unrecorded) > 0,
			KeepAfter: changelogstate.OldestRemainingBase(logID, rc.backup.Name, siblings).Revision,
		}
	}
	snapshot := path.Base(rc.source.Key)
	err = changelog.RemoveBase(ctx, dir, keys, rc.backup.Namespace, snapshot, rc.source.Checksum, useOf)

	// The credentials of an etcd without a change log may lack the permission to list the bucket. So a refusal is no
	// error, unless the Backup is annotated as a base or a candidate.
	_, annotated := rc.backup.Annotations[backupsv1alpha1.AnnotationChangeLog]
	if errors.Is(err, store.ErrForbidden) && !annotated {
		return nil
	}
	return err
}
