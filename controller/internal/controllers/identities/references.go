package identities

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/goodstate"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/reference"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/retentionpolicy"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=create;patch

// lastSuffix ends the name of a last Backup.
const lastSuffix = "last"

func isLastBackup(backup *backupsv1alpha1.Backup) bool {
	return backupsv1alpha1.RecoveryTimeOf(backup) != ""
}

// maintainReferences gives a deleted control plane its last Backup, and a reference to its newest snapshot.
func (r *Reconciler) maintainReferences(ctx context.Context, cp *controlPlane) error {
	if cp.identity == nil {
		return nil
	}
	return errors.Join(r.applyLastBackup(ctx, cp), r.referToNewest(ctx, cp))
}

// applyLastBackup creates the last Backup. It points it at another base, or at another moment, if its base was lost or
// the log turns out to end earlier.
func (r *Reconciler) applyLastBackup(ctx context.Context, cp *controlPlane) error {
	if cp.hasExpired() {
		return nil
	}
	existing := first(cp.references, isLastBackup)
	base, takenAt, recoveryTime := cp.lastState()
	if base == nil {
		return r.withdrawLastBackup(ctx, existing)
	}
	desired := cp.newReference(base)
	desired.Name = reference.Name(cp.Name, takenAt, lastSuffix)
	desired.Spec.TakenAt = metav1.NewTime(takenAt.Truncate(time.Second))
	desired.Annotations = map[string]string{backupsv1alpha1.AnnotationRecoveryTime: recoveryTime}

	if existing == nil {
		return r.createReference(ctx, cp, desired)
	}
	before := existing.DeepCopy()
	existing.Spec = desired.Spec
	existing.Status.Phase = desired.Status.Phase
	maps.Copy(existing.Labels, desired.Labels)
	maps.Copy(existing.Annotations, desired.Annotations)
	if equality.Semantic.DeepEqual(before, existing) {
		return nil
	}
	if err := r.Patch(ctx, existing, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		return fmt.Errorf("update Backup %q: %w", existing.Name, err)
	}
	return nil
}

// withdrawLastBackup marks a last Backup whose moment cannot be restored, so that the newest snapshot is offered instead.
// The log of a writer that is down counts as open until the etcd is gone. last may be nil.
func (r *Reconciler) withdrawLastBackup(ctx context.Context, last *backupsv1alpha1.Backup) error {
	if last == nil || retentionpolicy.IsPinned(last) {
		return nil
	}
	return r.mark(ctx, last, map[string]any{backupsv1alpha1.AnnotationRemove: "true"})
}

// lastState returns the last state before the deletion that the change log has: its base, its time, and the option
// recoveryTime that reaches it. The base is nil if a snapshot is the better state, or the only one.
func (cp *controlPlane) lastState() (base *backupsv1alpha1.Backup, takenAt time.Time, recoveryTime string) {
	moment := cp.identity.LastMoment()
	var snapshots []changelogstate.Snapshot
	for _, source := range cp.sources {
		if snapshot, ok := changelogstate.SnapshotOf(source); ok && cp.canRestore(source) && cp.precedesDeletion(source) {
			snapshots = append(snapshots, snapshot)
		}
	}
	rules := changelogstate.Rules{ControlPlaneUID: string(cp.uid)}
	backupOf := func(snapshot changelogstate.Snapshot) *backupsv1alpha1.Backup {
		return first(cp.sources, func(source *backupsv1alpha1.Backup) bool { return source.Name == snapshot.Backup })
	}
	if !moment.IsZero() {
		if reaching, err := changelogstate.ChooseBase(snapshots, changelog.Target{Time: moment}, rules); err == nil {
			return backupOf(reaching), cp.identity.DeletedAt(), text.ExactTime(moment)
		}
	}

	// The log has ended before the deletion, or the time of the deletion is unknown.
	newest, err := changelogstate.ChooseBase(snapshots, changelog.Target{Latest: true}, rules)
	if err != nil || !newest.End.After(cp.newestSource().Spec.TakenAt.Time) {
		return nil, time.Time{}, ""
	}
	if moment.IsZero() && !changelogstate.Interrupted(newest.Cause) {
		return backupOf(newest), newest.End, checkpoint.RecoveryLatest
	}
	if !moment.IsZero() && newest.End.After(moment) {
		// The deletion began before the window did.
		return nil, time.Time{}, ""
	}
	return backupOf(newest), newest.End, text.ExactTime(newest.End)
}

func (cp *controlPlane) precedesDeletion(source *backupsv1alpha1.Backup) bool {
	return cp.identity.PrecedesDeletion(source.Spec.TakenAt.Time)
}

// newestSource returns the newest good snapshot from before the deletion, or else the best that there is.
func (cp *controlPlane) newestSource() *backupsv1alpha1.Backup {
	isGoodAndEarly := func(source *backupsv1alpha1.Backup) bool { return cp.isGood(source) && cp.precedesDeletion(source) }
	for _, matches := range []func(*backupsv1alpha1.Backup) bool{isGoodAndEarly, cp.canRestore} {
		if source := first(cp.sources, matches); source != nil {
			return source
		}
	}
	return cp.sources[0]
}

// referToNewest makes sure that a tenant sees a Backup of the control plane for as long as one has its whole state.
func (r *Reconciler) referToNewest(ctx context.Context, cp *controlPlane) error {
	source := cp.newestSource()
	refersToIt := func(backup *backupsv1alpha1.Backup) bool {
		return !isLastBackup(backup) && cp.sourceOf(backup) == source
	}
	if !goodstate.Intact(cp.entryIn(source)) || slices.ContainsFunc(cp.references, refersToIt) {
		return nil
	}
	automatic := cp.newReference(source)
	automatic.Labels[backupsv1alpha1.LabelAutomatic] = "true"
	return r.createReference(ctx, cp, automatic)
}

func (cp *controlPlane) newReference(source *backupsv1alpha1.Backup) *backupsv1alpha1.Backup {
	return reference.New(cp.ObjectKey, cp.etcd(), cp.uid, reference.SourceOf(source))
}

func (r *Reconciler) createReference(ctx context.Context, cp *controlPlane, backup *backupsv1alpha1.Backup) error {
	cp.annotate(backup)
	err := r.Create(ctx, backup)
	if err == nil {
		cp.references = append(cp.references, backup)
	}
	if client.IgnoreAlreadyExists(err) != nil {
		return fmt.Errorf("create Backup %q: %w", backup.Name, err)
	}
	return nil
}

// removeOrphans marks the references of a deleted control plane whose sources are gone. Package delegation, which
// deletes all other such references at once, then deletes them.
func (r *Reconciler) removeOrphans(ctx context.Context, cp *controlPlane) error {
	var errs []error
	for _, backup := range cp.references {
		if _, isDeleted := backupsv1alpha1.DeletedOf(backup); isDeleted && cp.sourceOf(backup) == nil {
			errs = append(errs, r.mark(ctx, backup, map[string]any{backupsv1alpha1.AnnotationRemove: "true"}))
		}
	}
	return errors.Join(errs...)
}

// mark marks a Backup for deletion, unless it has changed since it was read.
func (r *Reconciler) mark(ctx context.Context, backup *backupsv1alpha1.Backup, annotations map[string]any) error {
	if backupsv1alpha1.ToRemove(backup) {
		return nil
	}
	return deletionmark.Patch(ctx, r.Client, client.ObjectKeyFromObject(backup), backup.ResourceVersion, annotations)
}
