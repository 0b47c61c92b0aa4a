package changelogs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// Trimming deletes the oldest part of a change log, once changeLog.retention no longer covers it.
//
// The anchor is the newest good base from before the retention period. Every moment of that period can be restored from
// the anchor or from a newer base, so the bases before the anchor expire. retentionState has a diagram.

// trimRetry is the requeue interval while a restore or a mirror still needs the log of an expired base, or after its
// deletion has failed or timed out.
const trimRetry = 5 * time.Minute

// trim deletes the parts of the logs that only expired bases need, once the notice period of these bases has ended.
// waiting is true if some of these parts have to stay for now, so that the caller must try again.
func (r *Reconciler) trim(ctx context.Context, rs *retentionState) (waiting bool, err error) {
	if !slices.ContainsFunc(rs.bases, rs.noticeEnded) {
		return false, nil
	}

	var restores backupsv1alpha1.RestoreJobList
	if err := r.Uncached.List(ctx, &restores, client.InNamespace(rs.key.Namespace)); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}

	var errs []error
	for _, l := range rs.state.All() {
		keptFrom := rs.keptFrom(l, restores.Items)
		basesToDrop, kept := rs.splitBases(l.ID(), keptFrom)
		if len(basesToDrop) > 0 {
			errs = append(errs, r.trimLog(ctx, rs, l, keptFrom, basesToDrop))
		}
		if slices.ContainsFunc(kept, rs.noticeEnded) {
			waiting = true
		}
	}
	return waiting, errors.Join(errs...)
}

// noticeEnded reports whether a base is annotated as expired, and its notice period has ended.
func (rs *retentionState) noticeEnded(base baseBackup) bool {
	return !base.Expires.IsZero() && !base.Expires.After(rs.now)
}

// splitBases divides the bases of one log into the bases below a revision, and the others.
func (rs *retentionState) splitBases(logID string, revision int64) (below, others []baseBackup) {
	for _, base := range rs.bases {
		if base.LogID != logID {
			continue
		}
		if base.Revision < revision {
			below = append(below, base)
		} else {
			others = append(others, base)
		}
	}
	return below, others
}

// keptFrom returns the revision from which a log is kept. That is the lowest revision among the bases whose log must
// stay. If there is no such base, it is the revision after the head, so that nothing is kept.
func (rs *retentionState) keptFrom(l changelogstate.Log, restores []backupsv1alpha1.RestoreJob) int64 {
	keptFrom := l.Head.Revision + 1
	hasExpiredBase := false
	for i, base := range rs.bases {
		if base.LogID != l.ID() {
			continue
		}
		if rs.expired(i) {
			hasExpiredBase = true
		}
		if !rs.canTrim(i, restores) {
			keptFrom = min(keptFrom, base.Revision)
		}
	}

	// A new deletion begins only if the log has an expired base. Otherwise trimming only finishes an interrupted
	// deletion, up to the revision that the ledger has for it.
	if !hasExpiredBase {
		return min(keptFrom, rs.state.Ledger.Trimmed[l.ID()])
	}
	return keptFrom
}

// canTrim reports whether the log of the base at an index may be deleted now.
func (rs *retentionState) canTrim(index int, restores []backupsv1alpha1.RestoreJob) bool {
	base := rs.bases[index]
	if !rs.noticeEnded(base) {
		return false
	}
	for i := range restores {
		if rs.restoreMayRead(&restores[i], base) {
			return false
		}
	}

	// A deletion that has begun is finished, whatever the settings are now.
	if rs.trimmingBegun(base) {
		return true
	}
	return rs.expired(index)
}

// restoreMayRead reports whether a restore is in progress, and may read the log of an expired base.
func (rs *retentionState) restoreMayRead(job *backupsv1alpha1.RestoreJob, base baseBackup) bool {
	source := rs.backupNamed(job.Spec.BackupRef.Name)
	restoresThisEtcd := source != nil
	if !restoresThisEtcd || !deletionmark.RestoreInProgress(job) {
		return false
	}

	// A restore that began before the notice period ended may have chosen any base, as an undelete does.
	if job.CreationTimestamp.Time.Before(base.Expires) {
		return true
	}

	// The restore of a Kubernetes application never starts from an expired base. So a child tenant cannot use restores
	// to keep the log of its parent's etcd from being deleted.
	if backupsv1alpha1.IsDelegateName(job.Name) {
		return false
	}

	// Any other restore reads only the Backup that it names. An imported Backup is not annotated as a base, but may
	// have a base record in this log.
	return source.Name == base.Backup || backupsv1alpha1.IsImported(source)
}

// backupNamed returns one of the etcd's Backups, or nil if the etcd has no Backup of that name.
func (rs *retentionState) backupNamed(name string) *backupsv1alpha1.Backup {
	for i := range rs.allBackups {
		if rs.allBackups[i].Name == name {
			return &rs.allBackups[i]
		}
	}
	return nil
}

// trimLog deletes the base records of a log below the revision keptFrom, and the segments that only these bases need.
// basesToDrop lists the bases below that revision. Their Backups stay, but lose the annotation that makes them bases.
//
// Before a new deletion, trimLog checks that the anchor can replace these bases, and saves the intent in the ledger. It
// removes the annotations last. So the next attempt finishes an interrupted deletion, even if the settings have changed
// in between.
func (r *Reconciler) trimLog(
	ctx context.Context, rs *retentionState, l changelogstate.Log, keptFrom int64, basesToDrop []baseBackup,
) error {
	storeCtx, cancel := context.WithTimeout(actionlog.WithCause(ctx, "changeLog.retention"), deletionTimeout)
	defer cancel()

	keys, err := changelogstate.TrustedKeys(ctx, r.Uncached, r.Namespace)
	if err != nil {
		return err
	}

	intentSaved := keptFrom <= rs.state.Ledger.Trimmed[l.ID()]
	if !intentSaved {
		if err := r.checkBasesOwnLog(ctx, rs.key.Namespace, l, basesToDrop); err != nil {
			return err
		}
		needsAnchor := slices.ContainsFunc(basesToDrop, func(base baseBackup) bool { return !rs.expiredWithApplication(base) })
		if needsAnchor {
			if err := r.confirmAnchor(storeCtx, rs, keys); err != nil {
				return err
			}
		}
		if err := r.saveIntentToTrim(ctx, rs.key, l.ID(), keptFrom); err != nil {
			return err
		}
	}

	if err := r.trimInStore(storeCtx, rs.key.Namespace, keys, l, keptFrom); err != nil {
		return fmt.Errorf("delete change log %s before revision %d: %w", l.ID(), keptFrom, err)
	}

	for i := range basesToDrop {
		if err := r.removeBaseAnnotation(ctx, &basesToDrop[i]); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}

// checkBasesOwnLog fails unless the bases are in the folder of a log in a private store. The state may still have the
// logs of an earlier namespace of this name, and an annotation alone must not have the store's key delete them.
func (r *Reconciler) checkBasesOwnLog(ctx context.Context, namespace string, l changelogstate.Log, bases []baseBackup) error {
	l, err := r.atCurrentAddress(ctx, namespace, l)
	if err != nil || !l.Destination.Private {
		return err
	}
	for _, base := range bases {
		source, err := r.Sources.Source(ctx, base.backup)
		if err != nil {
			return err
		}
		if !inSameFolder(source, l.Source()) {
			return fmt.Errorf("change log %s is kept, because Backup %q names it but is in another folder", l.ID(), base.Backup)
		}
	}
	return nil
}

// confirmAnchor checks in the store that the anchor can take over from the older bases. The anchor's snapshot must
// still exist. Its annotation must match the signed base record, because a tenant can write the annotation.
func (r *Reconciler) confirmAnchor(ctx context.Context, rs *retentionState, keys changelog.Keys) error {
	if rs.anchor == noAnchor {
		return errors.New("the change log is kept, because no base can take over")
	}
	anchor := rs.bases[rs.anchor]
	source, err := r.Sources.Source(ctx, anchor.backup)
	if err != nil {
		return err
	}
	dir, err := r.Store.LogDirectory(ctx, rs.key.Namespace, source)
	if err != nil {
		return err
	}

	logIsKept := func(cause error) error {
		return fmt.Errorf("the change log before Backup %q is kept: %w", anchor.Backup, cause)
	}

	record, err := changelog.FindBase(ctx, dir, keys, rs.key.Namespace, source.Checksum)
	if err != nil {
		return logIsKept(err)
	}
	sameBase := record.Application == rs.key.Name && record.Revision == anchor.Revision
	// The anchor was chosen because its annotation gives a time at or before the cutoff. The record must confirm that.
	// TakenBy is the latest time at which the snapshot can have been taken.
	takenAfterCutoff := record.TakenBy.After(rs.cutoff)
	if !sameBase || takenAfterCutoff {
		return logIsKept(fmt.Errorf("its annotation %s differs from its base record",
			backupsv1alpha1.AnnotationChangeLog))
	}

	snapshot := snapshotinfo.StagedSnapshot{Key: source.Key, SizeBytes: source.SizeBytes}
	if err := r.Store.CheckExists(ctx, rs.key.Namespace, source, snapshot); err != nil {
		return logIsKept(err)
	}
	return nil
}

// saveIntentToTrim notes in the ledger that the bases of a log below a revision have expired for good. It also drops
// the entries of the logs whose heads are gone.
func (r *Reconciler) saveIntentToTrim(ctx context.Context, key client.ObjectKey, logID string, revision int64) error {
	return r.updateLedger(ctx, key, func(state *changelogstate.State) bool {
		trimmed := map[string]int64{}
		maps.Copy(trimmed, state.Ledger.Trimmed)
		trimmed[logID] = max(trimmed[logID], revision)
		maps.DeleteFunc(trimmed, func(id string, _ int64) bool { return !hasHead(state, id) })
		state.Ledger.Trimmed = trimmed
		return true
	})
}

// trimInStore deletes the base records and segments from S3, and logs the deletion.
func (r *Reconciler) trimInStore(
	ctx context.Context, namespace string, keys changelog.Keys, l changelogstate.Log, keptFrom int64,
) error {
	dir, err := r.openDirectory(ctx, namespace, l)
	if err != nil {
		return err
	}
	if err := changelog.Trim(ctx, dir, keys, l.ID(), keptFrom); err != nil {
		return err
	}

	folder := folderOf(l)
	actionlog.Log(ctx, actionlog.Delete, folder, fmt.Sprintf("deleted %s before revision %d", folder, keptFrom))
	return nil
}
