package verification

import (
	"context"
	"errors"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	mirrorv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/mirror/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/location"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/snapshotinfo"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/metrics"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/status"
)

// probeTimeout bounds one probe, including the retries of the store's client.
const probeTimeout = 15 * time.Second

// finding is what a probe has learned about the object of a Backup. The values are used as a label of a metric.
type finding string

const (
	present finding = "present"
	// missing also covers an object that has another size than the Backup records.
	missing    finding = "missing"
	unreadable finding = "unreadable"
)

func findingOf(err error) finding {
	if err == nil {
		return present
	}
	if snapshotinfo.IsDamage(err) {
		return missing
	}
	return unreadable
}

type probeResult struct {
	finding finding
	// changed means that the Backup does not show this result yet, and has to be updated.
	changed bool
	// refused means that the store answers, but does not serve this object, for example because it is archived.
	refused bool
	// misplaced means that the Backup's strategy cannot locate it, so the store was not asked.
	misplaced bool
	// wasMisplaced means that the Backup's status says so.
	wasMisplaced bool
	// undecryptable means that a private store's Secret lacks the Backup's identity.
	undecryptable bool
	// wasUndecryptable means that the Backup's status says so.
	wasUndecryptable bool
}

// identitiesChanged reports whether the Backup has become undecryptable, or can be decrypted again.
func (r probeResult) identitiesChanged() bool {
	if r.wasUndecryptable {
		return r.finding == present
	}
	return r.undecryptable
}

// knownMissing reports whether the object is missing, and the Backup's status already shows that only a mirror has it.
func (r probeResult) knownMissing() bool { return r.finding == missing && !r.changed }

// probeBackup looks for the object of a Backup, and writes nothing. A problem of the store or the strategy is returned
// as a finding. An error means that the probe could not be run. A Backup that needs no probe counts as present.
func (r *Reconciler) probeBackup(ctx context.Context, key client.ObjectKey, newest bool) (probeResult, error) {
	b := &backupsv1alpha1.Backup{}
	if err := r.Get(ctx, key, b); err != nil {
		return probeResult{finding: present}, client.IgnoreNotFound(err)
	}
	if !isReadySnapshot(b) || deleting(b) {
		return probeResult{finding: present}, nil
	}

	source, problem := r.Sources.Source(ctx, b)
	if problem == nil {
		problem = r.lookForObject(ctx, r.Objects, b.Namespace, source)
	} else if fault.ClassOf(problem) != fault.Terminal {
		return probeResult{}, problem
	}
	result := compareWithStatus(b, problem)
	if result.finding == present && !result.changed {
		result.changed = r.permissionsChanged(ctx, b, source, newest)
	}
	return result, nil
}

// compareWithStatus returns the result of a probe. problem is what the probe has run into, or nil.
func compareWithStatus(b *backupsv1alpha1.Backup, problem error) probeResult {
	stored := status.Find(b.Status.Conditions, backupsv1alpha1.ConditionStored)
	showsAProblem := stored.Status == metav1.ConditionUnknown
	// Only the reason is compared, because the message may differ with each attempt.
	showsThisProblem := showsAProblem && stored.Reason == fault.ReasonOf(problem, stored.Reason)

	result := probeResult{
		finding:      findingOf(problem),
		refused:      errors.Is(problem, store.ErrRefused),
		misplaced:    deletionmark.IsMisplacedReason(fault.ReasonOf(problem, "")),
		wasMisplaced: deletionmark.IsMisplaced(b),

		undecryptable:    deletionmark.IsUndecryptableReason(b, fault.ReasonOf(problem, "")),
		wasUndecryptable: deletionmark.IsUndecryptable(b),
	}
	switch result.finding {
	case present:
		result.changed = showsAProblem
	case missing:
		// If a mirror has a copy, the status only has to show the problem. Without a copy, the Backup has to be marked
		// as failed.
		upToDate := showsThisProblem && hasCopy(b)
		result.changed = !upToDate
	case unreadable:
		result.changed = !showsThisProblem
	}
	return result
}

// lookForObject checks that the object has the recorded size and can be read, and counts the probe in a metric.
func (r *Reconciler) lookForObject(
	ctx context.Context, objects Objects, namespace string, source location.Source,
) error {
	probeCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	wanted := snapshotinfo.StagedSnapshot{Key: source.Key, SizeBytes: source.SizeBytes}
	readable := func(o Objects) error { return o.CheckReadable(probeCtx, namespace, source, wanted) }
	err := r.retryWithFreshCredentials(probeCtx, objects, namespace, source, readable)
	probeTimedOut := errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
	if probeTimedOut {
		err = store.Failed("read "+source.Key, store.ErrUnavailable, "no answer within "+probeTimeout.String())
	}
	metrics.BackupProbes.WithLabelValues(string(findingOf(err))).Inc()
	return err
}

// retryWithFreshCredentials runs a check. If the request is refused, it tries again with fresh credentials. Until the
// next backup or restore, the namespace's copy is stale after a rotation, and may be missing after an import.
func (r *Reconciler) retryWithFreshCredentials(
	ctx context.Context, objects Objects, namespace string, source location.Source, check func(Objects) error,
) error {
	err := check(objects)
	refused := findingOf(err) == unreadable && fault.ClassOf(err) == fault.Terminal
	if !refused || r.RefreshCredentials == nil {
		return err
	}
	return check(r.freshObjects(ctx, namespace, source))
}

// freshObjects refreshes a namespace's copy of the credentials, and returns the Objects that see it at once.
func (r *Reconciler) freshObjects(ctx context.Context, namespace string, source location.Source) Objects {
	if err := r.RefreshCredentials(ctx, namespace, source.Folder()); err != nil {
		log.FromContext(ctx).Info("cannot refresh the S3 credentials in a namespace", "cause", err.Error())
	}
	return r.UncachedObjects
}

// hasCopy reports whether a restore can read a Backup from a mirror. The label is absent once all mirrors of the Backup
// have been deleted.
func hasCopy(b *backupsv1alpha1.Backup) bool {
	return b.Labels[mirrorv1alpha1.LabelMirror] != "" && len(mirroring.CopiesOf(b)) > 0
}

// observeProbed observes a Backup whose probe has found something new.
func (r *Reconciler) observeProbed(
	ctx context.Context, b *backupsv1alpha1.Backup,
) (Observed, *reconcileContext, error) {
	s, rc, err := r.observe(ctx, b, alwaysLocate)
	s.Probed = s.Ready && !s.pending()
	return s, rc, err
}

// recordProbe looks for the object once more, and records the result. If only a mirror still has the snapshot,
// recordProbe also requests a new backup. onActionError records any error that recordProbe returns.
func (rc *reconcileContext) recordProbe(ctx context.Context) error {
	objects := rc.Objects
	if rc.probeRequested && rc.RefreshCredentials != nil {
		// The previous credentials may still be valid, and would hide that the new ones are not.
		objects = rc.freshObjects(ctx, rc.backup.Namespace, rc.source)
	}
	err := rc.lookForObject(ctx, objects, rc.backup.Namespace, rc.source)
	onlyInMirror := findingOf(err) == missing && hasCopy(rc.backup)
	if onlyInMirror {
		// The Backup stays Ready, so that the copy can still be used. A restore to a time, an undelete and the restore
		// of a Kubernetes application never choose a failed Backup.
		reason := fault.ReasonOf(err, backupsv1alpha1.ReasonObjectNotFound)
		message := err.Error() + ". A restore reads the copy in a BackupMirror, and needs its private key"
		rc.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionUnknown, reason, message)
		return rc.retake(ctx)
	}
	if err != nil {
		return err
	}

	stored := status.Find(rc.backup.Status.Conditions, backupsv1alpha1.ConditionStored)
	if stored.Status == metav1.ConditionUnknown {
		rc.setCondition(backupsv1alpha1.ConditionStored, metav1.ConditionTrue,
			backupsv1alpha1.ReasonSnapshotStored, storedMessage)
	}
	rc.recordPermissions(ctx, objects)
	return nil
}
