package identities

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/identity"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=restorejobs,verbs=list
// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdclusters,verbs=get

// recheckHeld is how often expired data are looked at while something still needs them.
const recheckHeld = 10 * time.Minute

// expires reports whether a Backup of a deleted control plane is deleted at the date in its identity. Those are the
// last Backup, the runs of its Plans, the safety snapshots of successful restores, and the references to them.
func (cp *controlPlane) expires(backup *backupsv1alpha1.Backup) bool {
	if cp.deletion().ExpiresAt.IsZero() || retentionpolicy.IsPinned(backup) {
		return false
	}
	if isLastBackup(backup) {
		return true
	}
	kind := backupstrategy.KindOf(backup)
	if kind.IsReference() {
		source := cp.sourceOf(backup)
		return source != nil && cp.expires(source)
	}

	pinsIt := func(other *backupsv1alpha1.Backup) bool {
		return reference.SourceUID(other) == backup.UID && retentionpolicy.IsPinned(other)
	}
	hasOtherControlPlanes := len(backupstrategy.ControlPlanesIn(backup)) > 1
	if backupsv1alpha1.IsImported(backup) || hasOtherControlPlanes || slices.ContainsFunc(cp.references, pinsIt) {
		return false
	}
	if kind.IsSafety() {
		return spelling.IsTrue(backup.Annotations[backupsv1alpha1.AnnotationRestoreSucceeded])
	}
	isRun := kind == backupstrategy.Regular && retentionpolicy.IsRun(backup)
	return isRun && (backup.IsOfDefaultPlan() || slices.Contains(cp.identity.Retention.Plans, backup.Spec.PlanRef.Name))
}

// hasExpired reports whether the date and the notice period after it have passed.
func (cp *controlPlane) hasExpired() bool {
	announcedAt := cp.deletion().AnnouncedAt
	return !announcedAt.IsZero() && !cp.now.Before(announcedAt.Add(retentionpolicy.NoticePeriod))
}

// expire announces the expiry of a deleted control plane's data at their date, and marks its Backups after the notice
// period. It returns when to look again, or 0.
func (r *Reconciler) expire(ctx context.Context, cp *controlPlane) (time.Duration, error) {
	deletion := cp.deletion()
	expiring := slices.DeleteFunc(cp.snapshots(), func(backup *backupsv1alpha1.Backup) bool { return !cp.expires(backup) })
	if last := first(cp.references, isLastBackup); last != nil && cp.expires(last) {
		expiring = append(expiring, last)
	}
	switch {
	case len(expiring) == 0:
		return 0, nil
	case cp.now.Before(deletion.ExpiresAt):
		return deletion.ExpiresAt.Sub(cp.now), nil
	}

	if held, err := r.isHeld(ctx, cp); held || err != nil {
		return recheckHeld, err
	}
	switch {
	case deletion.AnnouncedAt.IsZero():
		return retentionpolicy.NoticePeriod, r.announce(ctx, cp, len(expiring))
	case !cp.hasExpired():
		return deletion.AnnouncedAt.Add(retentionpolicy.NoticePeriod).Sub(cp.now), nil
	}

	if err := r.releaseChangeLog(ctx, cp); err != nil {
		return 0, err
	}
	var errs []error
	const noSuccessor = ""
	for _, backup := range expiring {
		errs = append(errs, r.mark(ctx, backup, deletionmark.Marked(backupsv1alpha1.RemovedByExpiry, noSuccessor)))
	}
	return 0, errors.Join(errs...)
}

// releaseChangeLog lets the change log expire, although some of its bases stay. A pin on the last Backup keeps the log.
func (r *Reconciler) releaseChangeLog(ctx context.Context, cp *controlPlane) error {
	if last := first(cp.references, isLastBackup); last != nil && retentionpolicy.IsPinned(last) {
		return nil
	}
	released := map[string]any{backupsv1alpha1.AnnotationLogExpired: "true"}
	var errs []error
	for _, backup := range cp.snapshots() {
		_, isBase := changelogstate.BaseOf(backup)
		deleted, _ := backupsv1alpha1.DeletedOf(backup)
		keepsLog := isBase && !cp.expires(backup) && !deleted.LogExpired
		if keepsLog && !backupsv1alpha1.IsImported(backup) {
			errs = append(errs, deletionmark.Patch(ctx, r.Client, client.ObjectKeyFromObject(backup), backup.ResourceVersion, released))
		}
	}
	return errors.Join(errs...)
}

// isNeededBySuccessor reports whether a successor waits for the data, or has received them and has no Backup of them.
// If such a successor is deleted too, they stay for identity.MinimumKeep after their return.
func (cp *controlPlane) isNeededBySuccessor() bool {
	if cp.current.Annotations[backupsv1alpha1.AnnotationAwaitsDataOf] == string(cp.uid) {
		return true
	}
	deletion := cp.deletion()
	if deletion.ReturnedAs == "" {
		return false
	}
	successor := cp.controlPlane(deletion.ReturnedAs)
	hasData := func(source *backupsv1alpha1.Backup) bool {
		return successor.isGood(source) && source.Spec.TakenAt.After(deletion.ReturnedAt)
	}
	returnedRecently := cp.now.Before(deletion.ReturnedAt.Add(identity.MinimumKeep))
	mayNeedThem := successor.exists() || returnedRecently
	return mayNeedThem && !slices.ContainsFunc(successor.sources, hasData)
}

// isHeld reports whether the control plane or its etcd's data still exist, or a successor, a restore or a mirror needs
// a Backup.
func (r *Reconciler) isHeld(ctx context.Context, cp *controlPlane) (bool, error) {
	cluster, err := lineage.RunningCluster(ctx, r.Uncached, cp.Namespace, cp.etcd().Name)
	if err != nil {
		return false, err
	}
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := r.Uncached.List(ctx, jobs, client.InNamespace(cp.Namespace)); err != nil {
		return false, fmt.Errorf("list RestoreJobs: %w", err)
	}

	for _, source := range cp.sources {
		lineageRuns := cluster != nil && lineage.OfBackup(source, cluster) == lineage.OfCluster(cluster)
		if lineageRuns || mirroring.HoldUntil(source).After(cp.now) {
			return true, nil
		}
	}
	for i := range jobs.Items {
		job := &jobs.Items[i]
		mustBeRepeated := status.ReadyReason(job.Status.Conditions) == backupsv1alpha1.ReasonWriteUnfinished
		isUsed := func(backup *backupsv1alpha1.Backup) bool { return deletionmark.RestoreUses(job, backup) }
		usesBackup := slices.ContainsFunc(cp.references, isUsed) || slices.ContainsFunc(cp.sources, isUsed)
		unfinished := deletionmark.RestoreInProgress(job) || mustBeRepeated
		if usesBackup && unfinished {
			return true, nil
		}
	}
	return cp.exists() || cp.isNeededBySuccessor(), nil
}

// announce starts the notice period, with a warning on the newest reference.
func (r *Reconciler) announce(ctx context.Context, cp *controlPlane, count int) error {
	if len(cp.references) > 0 {
		newest := cmp.Or(first(cp.references, isLastBackup), cp.references[0])
		r.Events.Eventf(newest, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonAnnounced, "Expire",
			"application %q was deleted at %s, and its data have expired: %s will be deleted at %s. "+
				"To get the data back, restore this Backup before then. "+
				"To keep it longer, ask an administrator to annotate it with %s=false",
			cp.Name, text.Time(cp.identity.DeletedAt()), text.Count(count, "Backup"),
			text.Time(cp.now.Add(retentionpolicy.NoticePeriod)), backupsv1alpha1.AnnotationRemove)
	}
	cp.identity.Deletion.AnnouncedAt = cp.now
	return identity.Write(ctx, r.Client, cp.identity)
}
