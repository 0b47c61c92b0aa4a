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
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/offsite"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/verifier"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

// trimRetry is the interval for an expired base that a restore or a mirror still needs, or whose deletion has failed or timed out.
const trimRetry = 5 * time.Minute

// trim deletes the log of the expired bases whose notice has ended. It reports whether one of them has to wait.
func (r *Reconciler) trim(ctx context.Context, t *retention) (waiting bool, err error) {
	if !slices.ContainsFunc(t.bases, t.overdue) {
		return false, nil
	}
	var restores backupsv1alpha1.RestoreJobList
	if err := r.Reader.List(ctx, &restores, client.InNamespace(t.key.Namespace)); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}
	for _, l := range t.state.All() {
		from := t.keptFrom(l, restores.Items)
		if slices.ContainsFunc(t.bases, func(b recorded) bool { return b.LogID == l.ID() && b.Revision < from }) {
			err = errors.Join(err, r.trimLog(ctx, t, l, from))
		}
		stays := func(b recorded) bool { return b.LogID == l.ID() && b.Revision >= from && t.overdue(b) }
		waiting = waiting || slices.ContainsFunc(t.bases, stays)
	}
	return waiting, err
}

func (t *retention) overdue(b recorded) bool { return !b.Expires.IsZero() && !b.Expires.After(t.now) }

// keptFrom returns the revision from which a log is kept: that of its oldest base that has not expired, or that is still in use.
func (t *retention) keptFrom(l logstate.Log, restores []backupsv1alpha1.RestoreJob) int64 {
	from, advances := l.Head.Revision+1, false
	for i, b := range t.bases {
		if b.LogID != l.ID() {
			continue
		}
		advances = advances || t.expired(i)
		due := t.trimmed(b) || t.expired(i) && !offsite.HoldUntil(b.backup).After(t.now)
		if !due || !t.overdue(b) || t.mayBeRead(b, restores) {
			from = min(from, b.Revision)
		}
	}
	if !advances { // only an interrupted deletion may be left
		return min(from, t.state.Ledger.Trimmed[l.ID()])
	}
	return from
}

// mayBeRead reports whether a restore in progress may read the log of an expired base. One that began before the notice ended may have
// chosen any base, as an undelete does. A later one reads only the Backup that it names, which may be an import with a record in this log.
// The restore of a Kubernetes application never starts from an expired base, so descendants cannot keep the log from being deleted.
func (t *retention) mayBeRead(b recorded, restores []backupsv1alpha1.RestoreJob) bool {
	return slices.ContainsFunc(restores, func(j backupsv1alpha1.RestoreJob) bool {
		i := slices.IndexFunc(t.all, func(o backupsv1alpha1.Backup) bool { return o.Name == j.Spec.BackupRef.Name })
		if i < 0 || !deletionmark.RestoreInProgress(&j) {
			return false
		}
		named := t.all[i].Name == b.Backup || backupsv1alpha1.IsImported(&t.all[i])
		return j.CreationTimestamp.Time.Before(b.Expires) || named && !backupsv1alpha1.IsDelegateName(j.Name)
	})
}

// trimLog deletes what only the bases below a revision need. It saves that intent first, and removes their annotations last, so that the
// next attempt finishes an interrupted one even if the setting has changed.
func (r *Reconciler) trimLog(ctx context.Context, t *retention, l logstate.Log, from int64) error {
	storeCtx, cancel := context.WithTimeout(actionlog.WithCause(ctx, "changeLog.retention"), sweepTimeout)
	defer cancel()
	keys, err := logstate.TrustedKeys(ctx, r.Reader, r.Namespace)
	if err != nil {
		return err
	}
	if from > t.state.Ledger.Trimmed[l.ID()] {
		if err := r.confirmAnchor(storeCtx, t, keys); err != nil {
			return err
		}
		if err := r.updateLedger(ctx, t.key, func(s *logstate.State) bool { return noteTrimmed(s, l.ID(), from) }); err != nil {
			return err
		}
	}
	dir, err := r.Store.LogDirectory(storeCtx, t.key.Namespace, l.Source())
	if err == nil {
		err = changelog.Trim(storeCtx, dir, keys, l.ID(), from)
	}
	if err != nil {
		return fmt.Errorf("delete change log %s before revision %d: %w", l.ID(), from, err)
	}
	target := actionlog.S3Object(l.Destination.Bucket, l.Destination.Prefix+"changelog/"+l.ID()+"/")
	actionlog.Log(storeCtx, actionlog.Delete, target, fmt.Sprintf("deleted %s before revision %d", target, from))
	for i := range t.bases {
		if b := &t.bases[i]; b.LogID == l.ID() && b.Revision < from {
			if err := r.mark(ctx, b, nil); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	return nil
}

// noteTrimmed also forgets the logs whose heads are gone.
func noteTrimmed(s *logstate.State, logID string, revision int64) bool {
	trimmed := map[string]int64{}
	maps.Copy(trimmed, s.Ledger.Trimmed)
	trimmed[logID] = max(trimmed[logID], revision)
	maps.DeleteFunc(trimmed, func(id string, _ int64) bool {
		_, known := s.Log(id)
		return !known
	})
	s.Ledger.Trimmed = trimmed
	return true
}

// confirmAnchor checks the annotation of the base that takes over against its signed record, and that its snapshot still exists.
func (r *Reconciler) confirmAnchor(ctx context.Context, t *retention, keys changelog.Keys) error {
	anchor := t.bases[t.anchor]
	source, err := r.Sources.Source(ctx, anchor.backup)
	if err != nil {
		return err
	}
	dir, err := r.Store.LogDirectory(ctx, t.key.Namespace, source)
	if err != nil {
		return err
	}
	record, err := changelog.FindBase(ctx, dir, keys, t.key.Namespace, source.Checksum)
	if err == nil && (record.Application != t.key.Name || record.Revision != anchor.Revision || record.TakenBy.After(t.cutoff)) {
		err = fmt.Errorf("its annotation %s differs from its base record", backupsv1alpha1.AnnotationChangeLog)
	}
	if err == nil {
		err = r.Store.CheckExists(ctx, t.key.Namespace, source, verifier.StagedSnapshot{Key: source.Key, SizeBytes: source.SizeBytes})
	}
	if err != nil {
		return fmt.Errorf("the change log before Backup %q is kept: %w", anchor.Backup, err)
	}
	return nil
}
