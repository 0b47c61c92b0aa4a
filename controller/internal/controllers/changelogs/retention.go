package changelogs

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// noAnchor is the value of retentionState.anchor if no base can take over from the older bases.
const noAnchor = -1

// retentionState is what changeLog.retention decides from, for one etcd. The decision leads to deletions, so everything
// but the Plans is read without a cache.
//
// Every moment since the cutoff must stay restorable. The anchor is the newest good base at or before the cutoff. All
// these moments can be restored from the anchor or from a newer base, so the older bases expire:
//
//	bases    1         2         3                   4         5
//	time  ───●─────────●─────────●─────────┬─────────●─────────●────► now
//	      expired   expired    anchor    cutoff   retained  retained
//
// An expired base loses its part of the log after a notice period. Its Backup is not deleted.
type retentionState struct {
	*observedEtcd
	// scope tells which Backups are exempt from retention.
	scope retentionpolicy.Scope
	// cutoff is the oldest moment that must stay restorable. It is zero if no Plan sets changeLog.retention.
	cutoff time.Time
	// allBackups are the Backups of the etcd, whether or not they are bases.
	allBackups []backupsv1alpha1.Backup
	// bases are ordered from the oldest to the newest.
	bases []baseBackup
	// anchor is the index of the anchor in bases, or noAnchor.
	anchor int
}

// baseBackup is a base and its Backup.
type baseBackup struct {
	changelogstate.Base
	backup *backupsv1alpha1.Backup
}

// applyRetention is the reconciler of the controller change-log-retention. It annotates each base as retained or
// expired, and then deletes the parts of the logs that only expired bases need.
func (r *Reconciler) applyRetention(ctx context.Context, req reconcile.Request) (reconcile.Result, error) {
	used, err := r.usesRetention(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	if !used {
		return reconcile.Result{}, nil
	}

	rs, err := r.observeRetention(ctx, req.NamespacedName)
	if err != nil {
		return reconcile.Result{}, err
	}
	if err := r.annotateBases(ctx, rs); err != nil {
		return reconcile.Result{}, err
	}

	retryLater, err := r.trim(ctx, rs)
	if apierrors.IsConflict(err) {
		return reconcile.Result{}, err
	}
	if err != nil {
		// Returning the error would retry soon, and a store that keeps failing would hold up the other etcds.
		r.reportFailedTrim(ctx, rs, err)
		retryLater = true
	}

	requeueAfter := rs.untilNextChange()
	if retryLater {
		requeueAfter = sooner(requeueAfter, trimRetry)
	}
	return reconcile.Result{RequeueAfter: requeueAfter}, nil
}

// usesRetention reports whether an etcd has changeLog.retention, or has bases that are still annotated because it once
// had that setting. It reads only caches, so that all other etcds cost no requests.
func (r *Reconciler) usesRetention(ctx context.Context, key client.ObjectKey) (bool, error) {
	state, _, err := r.readState(ctx, r.Client, key)
	if err != nil {
		return false, err
	}
	backups, err := changelogstate.Backups(ctx, r.Cached, key)
	if err != nil {
		return false, err
	}

	if state.Ledger.Retention.Duration != 0 {
		return true, nil
	}
	for i := range backups {
		if _, isBase := changelogstate.BaseOf(&backups[i]); isBase && hasExpiredLog(&backups[i]) {
			return true, nil
		}
	}
	for _, base := range sortedBases(backups, changelogstate.BaseOf) {
		if base.Retained || !base.Expires.IsZero() {
			return true, nil
		}
	}
	return false, nil
}

// observeRetention reads the state, the EtcdCluster and the Backups from the API server, and the Plans from the cache.
func (r *Reconciler) observeRetention(ctx context.Context, key client.ObjectKey) (*retentionState, error) {
	e := &observedEtcd{key: key, now: r.RetentionNow(), memory: newEtcdMemory()}

	var err error
	e.state, e.hasConfigMap, err = r.readState(ctx, r.Uncached, key)
	if err != nil {
		return nil, err
	}
	e.cluster, err = lineage.RunningCluster(ctx, r.Uncached, key.Namespace, key.Name)
	if err != nil {
		return nil, err
	}
	if e.applicationDeleted, err = cozystack.ApplicationIsBeingDeleted(ctx, r.Uncached, key); err != nil {
		return nil, err
	}
	if err := r.observePlans(ctx, e); err != nil {
		return nil, fmt.Errorf("read the Plans of %s: %w", key, err)
	}

	var backups backupsv1alpha1.BackupList
	ofApplication := client.MatchingLabels{backupsv1alpha1.LabelApplication: key.Name}
	if err := r.Uncached.List(ctx, &backups, client.InNamespace(key.Namespace), ofApplication); err != nil {
		return nil, fmt.Errorf("list the Backups of %s: %w", key, err)
	}
	return newRetentionState(e, backups.Items), nil
}

func newRetentionState(e *observedEtcd, backups []backupsv1alpha1.Backup) *retentionState {
	rs := &retentionState{observedEtcd: e, scope: retentionpolicy.Scope{Cluster: e.cluster}, allBackups: backups}
	for _, p := range e.plans {
		rs.scope.Plans = append(rs.scope.Plans, *p.plan)
	}
	if period := e.desiredState().Ledger.Retention.Duration; period > 0 {
		rs.cutoff = e.now.Add(-period)
	}

	for i := range backups {
		if base, isBase := changelogstate.BaseOf(&backups[i]); isBase {
			rs.bases = append(rs.bases, baseBackup{Base: base, backup: &backups[i]})
		}
	}
	slices.SortFunc(rs.bases, func(a, b baseBackup) int { return changelogstate.CompareBases(a.Base, b.Base) })

	rs.anchor = rs.findAnchor()
	return rs
}

// hasRetention reports whether a Plan that enables the log sets changeLog.retention.
func (rs *retentionState) hasRetention() bool { return !rs.cutoff.IsZero() }

// findAnchor returns the index of the newest base at or before the cutoff that can take over from the older bases, or
// noAnchor.
func (rs *retentionState) findAnchor() int {
	if !rs.hasRetention() {
		return noAnchor
	}
	for i, base := range slices.Backward(rs.bases) {
		if !base.Start.After(rs.cutoff) && rs.canBeAnchor(base) {
			return i
		}
	}
	return noAnchor
}

// olderThanAnchor reports whether there is an anchor, and the base at an index is older.
func (rs *retentionState) olderThanAnchor(index int) bool {
	return rs.anchor != noAnchor && index < rs.anchor
}

// canBeAnchor reports whether a base is good enough to take over from all older bases.
func (rs *retentionState) canBeAnchor(base baseBackup) bool {
	if !base.sound() || rs.trimmingBegun(base) {
		return false
	}
	// A run that descendants share expires early, so it would not stay for as long as it is needed.
	if isSharedRun(base.backup) {
		return false
	}
	inRunningLineage := lineage.OfBackup(base.backup, rs.cluster) == lineage.OfCluster(rs.cluster)
	return inRunningLineage && deletionmark.CanReplaceOlder(base.backup)
}

// sound reports whether a base is not about to be deleted, is not known to be damaged, and has not failed its audit.
func (b baseBackup) sound() bool {
	return changelogstate.Intact(b.backup) && b.Audit != changelogstate.AuditMismatch
}

// isSharedRun reports whether a Backup was taken for the tenants below the etcd's owner, its descendants.
func isSharedRun(backup *backupsv1alpha1.Backup) bool {
	return backup.Spec.PlanRef != nil && retentionpolicy.IsSharedRun(backup.Name, backup.Spec.PlanRef.Name)
}

// trimmingBegun reports whether the deletion of a base's part of the log has begun. From then on, no change of the
// settings can bring the base back.
func (rs *retentionState) trimmingBegun(base baseBackup) bool {
	return base.Revision < rs.state.Ledger.Trimmed[base.LogID]
}

// expired reports whether the base at an index is needed only for moments before the cutoff.
func (rs *retentionState) expired(index int) bool {
	if rs.expiredWithApplication(rs.bases[index]) {
		return true
	}
	if !rs.olderThanAnchor(index) || rs.whyTrimmingPaused() != "" {
		return false
	}
	base := rs.bases[index]
	anchor := rs.bases[rs.anchor]

	// Only the log's head in the state shows that the log belongs to this etcd.
	l, known := rs.state.Log(base.LogID)
	if !known {
		return false
	}

	// The notice period starts only once no mirror waits for the log, because an edit of the mirror can end that wait.
	if mirroring.HoldUntil(base.backup).After(rs.now) {
		return false
	}

	// A user has to release an earlier lineage, or adopt an import, before anything of it is deleted.
	exemption := rs.scope.ExemptionOf(base.backup).Reason
	if exemption == backupsv1alpha1.ReasonEarlierLineage || exemption == backupsv1alpha1.ReasonNotAdopted {
		return false
	}

	if base.LogID == anchor.LogID {
		return base.Revision < anchor.Revision
	}
	// The anchor cannot reach the moments of another log, so all of that log must lie before the cutoff.
	logEnded := l.Cause != ""
	return logEnded && !l.Head.Through.After(rs.cutoff)
}

// expiredWithApplication reports whether the ended log of a base has expired with the other data of a deleted Kubernetes
// application. No anchor takes over from such a base.
func (rs *retentionState) expiredWithApplication(base baseBackup) bool {
	l, known := rs.state.Log(base.LogID)
	return known && l.Cause != "" && hasExpiredLog(base.backup)
}

func hasExpiredLog(backup metav1.Object) bool {
	deleted, _ := backupsv1alpha1.DeletedOf(backup)
	return deleted.LogExpired
}

// expiryAwaitsMirror reports whether the base at an index is older than the anchor, but still waits for a mirror.
func (rs *retentionState) expiryAwaitsMirror(index int) bool {
	return rs.olderThanAnchor(index) && mirroring.HoldUntil(rs.bases[index].backup).After(rs.now)
}

// whyTrimmingPaused returns why no part of the log may be deleted although a Plan sets changeLog.retention, or "".
func (e *observedEtcd) whyTrimmingPaused() string {
	for _, p := range e.plans {
		switch {
		case p.invalid():
			return fmt.Sprintf("the settings of Plan %q are invalid", p.plan.NameToEdit())
		case p.Enabled && p.Retention == 0:
			return fmt.Sprintf("Plan %q enables the log without it", p.plan.NameToEdit())
		case p.Enabled && p.rulesInvalid:
			return fmt.Sprintf("the retention rules of Plan %q are invalid", p.plan.NameToEdit())
		case p.Enabled && p.dryRun:
			return fmt.Sprintf("the retention rules of Plan %q are a dry run", p.plan.NameToEdit())
		}
	}
	if e.cluster == nil {
		return "the etcd does not exist"
	}
	if e.applicationDeleted {
		return "its Kubernetes application is being deleted"
	}
	return ""
}

// hasInvalidSettings reports whether the change log settings or the retention rules of any Plan are invalid.
func (e *observedEtcd) hasInvalidSettings() bool {
	return slices.ContainsFunc(e.plans, func(p planSettings) bool { return p.invalid() || p.rulesInvalid })
}

// annotateBases gives each base the annotation that it should have.
func (r *Reconciler) annotateBases(ctx context.Context, rs *retentionState) error {
	for i, desired := range rs.desiredAnnotations() {
		base := &rs.bases[i]
		if desired.Annotation() == base.Annotation() {
			continue
		}
		if err := r.annotateBase(ctx, base, &desired); err != nil {
			return err
		}
	}
	return nil
}

// desiredAnnotations returns the annotation that each base should have, in the order of rs.bases.
func (rs *retentionState) desiredAnnotations() []changelogstate.Base {
	startsWindow := rs.firstBasesOfWindows()
	annotations := make([]changelogstate.Base, len(rs.bases))
	for i, base := range rs.bases {
		annotations[i] = rs.desiredAnnotation(i, startsWindow[base.Backup])
	}
	return annotations
}

// firstBasesOfWindows returns the names of the Backups with which a window starts. A window is a period in which any
// moment can be restored. Expired bases count too, because their expiry may yet be cancelled.
func (rs *retentionState) firstBasesOfWindows() map[string]bool {
	var sound []changelogstate.Base
	for _, base := range rs.bases {
		if base.sound() {
			sound = append(sound, base.Base)
		}
	}

	first := map[string]bool{}
	for _, window := range windowsOf(sound) {
		first[window.Bases[0].Backup] = true
	}
	return first
}

// desiredAnnotation returns the annotation of the base at an index, with Retained and Expires as they should be.
func (rs *retentionState) desiredAnnotation(index int, startsWindow bool) changelogstate.Base {
	base := rs.bases[index]
	annotation := base.Base

	// An expired base keeps its log for the notice period, so that a mistake in the setting can be corrected. Retained
	// is left as it is, so that the Backup stays for that time too.
	if rs.trimmingBegun(base) || rs.expired(index) {
		noticeEnds := rs.now.Add(retentionpolicy.NoticePeriod)
		if annotation.Expires.IsZero() || annotation.Expires.After(noticeEnds) {
			annotation.Expires = noticeEnds.UTC().Truncate(time.Second)
		}
		return annotation
	}

	// Without a cluster, the anchor cannot be chosen. The annotation can stay as it is, because nothing is deleted
	// meanwhile, and a restore may be about to recreate the cluster.
	if rs.hasRetention() && rs.cluster == nil {
		return annotation
	}

	neededForPeriod := rs.hasRetention() && !rs.olderThanAnchor(index)
	// A run that descendants share is left to expire early, unless a window starts with it.
	expiresEarly := isSharedRun(base.backup) && !startsWindow
	annotation.Retained = neededForPeriod && !expiresEarly
	// While a setting is invalid, the intended period is unknown, so no base loses its protection.
	if base.Retained && rs.hasInvalidSettings() {
		annotation.Retained = true
	}
	// The notice period of a base starts only after its wait for a mirror, so the base stays protected until then.
	if base.Retained && rs.expiryAwaitsMirror(index) {
		annotation.Retained = true
	}
	annotation.Expires = time.Time{}
	return annotation
}

// removeBaseAnnotation turns a base into an ordinary Backup.
func (r *Reconciler) removeBaseAnnotation(ctx context.Context, base *baseBackup) error {
	return r.annotateBase(ctx, base, nil)
}

// annotateBase sets the annotation of a base, or removes the annotation if it is nil. It then updates base.
func (r *Reconciler) annotateBase(ctx context.Context, base *baseBackup, annotation *changelogstate.Base) error {
	metadata := &metav1.PartialObjectMetadata{ObjectMeta: base.backup.ObjectMeta}
	if err := r.annotate(ctx, metadata, annotation); err != nil {
		return err
	}

	base.backup.ObjectMeta = metadata.ObjectMeta
	if annotation != nil {
		base.Base = *annotation
	}
	return nil
}

// untilNextChange returns how long it is until a base passes the cutoff or reaches the end of its notice period, or
// until a base that waits for a mirror is checked again. It returns 0 if there is no such base.
func (rs *retentionState) untilNextChange() time.Duration {
	var next time.Duration
	for i, base := range rs.bases {
		if rs.expiryAwaitsMirror(i) {
			next = sooner(next, trimRetry)
		}
		if base.Expires.After(rs.now) {
			next = sooner(next, base.Expires.Sub(rs.now))
		}
		if rs.hasRetention() && base.Start.After(rs.cutoff) {
			next = sooner(next, base.Start.Sub(rs.cutoff))
		}
	}
	return next
}

// reportFailedTrim logs the error, and emits a warning on the first Plan.
func (r *Reconciler) reportFailedTrim(ctx context.Context, rs *retentionState, err error) {
	log.FromContext(ctx).Info("cannot finish deleting an expired change log yet", "cause", err.Error())
	if len(rs.plans) == 0 {
		return
	}
	note := statemachine.EventNote(fmt.Sprintf("The log before changeLog.retention is not deleted yet: %v", err))
	r.Events.Eventf(rs.plans[0].plan, nil, corev1.EventTypeWarning, backupsv1alpha1.ReasonRetrying, "ChangeLog",
		"%s", note)
}
