package backupdeletion

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/deletionmark"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/mirroring"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/actionlog"
)

const (
	// storeTimeout bounds one attempt to delete the object from the store.
	storeTimeout = time.Minute
	// markInterval is how often the mark is read during a step of the deletion.
	markInterval = time.Second
)

// unmark cancels the deletion.
func (rc *reconcileContext) unmark(ctx context.Context) error {
	key := client.ObjectKeyFromObject(rc.backup)
	return deletionmark.Patch(ctx, rc.Client, key, rc.backup.ResourceVersion, deletionmark.Unmarked())
}

// deleteAll deletes the object in S3, the Backup's part of the change log, the job and the Backup. Each step is
// idempotent. The Backup is last, because nothing else records what there is to delete.
func (rc *reconcileContext) deleteAll(ctx context.Context) error {
	if err := rc.checkStillMarked(ctx); err != nil {
		return err
	}
	if err := rc.checkIdentity(ctx); err != nil {
		return err
	}
	if err := rc.recordBegin(ctx); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{rc.deleteFromStore, rc.deleteFromChangeLog} {
		if err := rc.whileMarked(ctx, step); err != nil {
			return cmp.Or(rc.recordStop(ctx), err)
		}
	}
	if err := rc.checkStillMarked(ctx); err != nil {
		return cmp.Or(rc.recordStop(ctx), err)
	}
	return rc.deleteBackup(ctx)
}

// checkIdentity keeps a Backup intact and usable while the private store's Secret cannot decrypt it, or its successor.
// A successor that was verified with an identity which is gone now replaces nothing.
func (rc *reconcileContext) checkIdentity(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if rc.successorSource.Private {
		if err := rc.Objects.CheckRemovable(ctx, rc.backup.Namespace, rc.successorSource); err != nil {
			return fmt.Errorf("the newer Backup %q cannot be read: %w", rc.successor.Name, err)
		}
	}
	if !rc.source.Private {
		return nil
	}
	return rc.Objects.CheckRemovable(ctx, rc.backup.Namespace, rc.source)
}

// whileMarked runs a step if the Backup is still marked. A step can retry for minutes, so it is cancelled when the
// Backup loses its mark.
func (rc *reconcileContext) whileMarked(ctx context.Context, step func(context.Context) error) error {
	if err := rc.checkStillMarked(ctx); err != nil {
		return err
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go wait.UntilWithContext(ctx, func(ctx context.Context) {
		if err := rc.checkStillMarked(ctx); fault.ClassOf(err) == fault.Conflict {
			cancel(err)
		}
	}, markInterval)

	if err := step(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// checkStillMarked returns a conflict if the Backup has lost its mark, or no longer exists.
func (rc *reconcileContext) checkStillMarked(ctx context.Context) error {
	current := &backupsv1alpha1.Backup{}
	err := rc.Uncached.Get(ctx, client.ObjectKeyFromObject(rc.backup), current)
	if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("read Backup %q: %w", rc.backup.Name, err)
	}
	if current.UID != rc.backup.UID || !backupsv1alpha1.ToRemove(current) {
		return fault.Conflictf(backupsv1alpha1.ReasonMarkTakenBack, "Backup %q is no longer marked", rc.backup.Name)
	}
	return nil
}

// recordBegin makes the Backup unusable before anything is deleted.
func (rc *reconcileContext) recordBegin(ctx context.Context) error {
	if deletionmark.DeletionBegun(rc.backup) {
		return nil
	}
	return rc.requireVerification(ctx, rc.backup, "now")
}

// recordStop makes the Backup unusable again if it has lost its mark, because a verification may have read the object
// just before the last DELETE. The request has a new value, which also voids a verification that still runs.
func (rc *reconcileContext) recordStop(ctx context.Context) error {
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		current := &backupsv1alpha1.Backup{}
		if err := rc.Uncached.Get(ctx, client.ObjectKeyFromObject(rc.backup), current); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("read Backup %q: %w", rc.backup.Name, err)
		}
		if current.UID != rc.backup.UID || backupsv1alpha1.ToRemove(current) {
			return nil
		}
		return rc.requireVerification(ctx, current, "now-"+current.ResourceVersion)
	})
}

// requireVerification makes a Backup unusable until a verification passes, and requests that verification. It runs only
// if the mark is taken back. A failed Backup is in that state already, and a Backup that only a mirror has loses nothing.
func (rc *reconcileContext) requireVerification(
	ctx context.Context, backup *backupsv1alpha1.Backup, request string,
) error {
	if backupsv1alpha1.VerificationOf(backup).Failed() || mirroring.OnlyInMirror(backup) {
		return nil
	}

	begun := backup.DeepCopy()
	metav1.SetMetaDataLabel(&begun.ObjectMeta, backupsv1alpha1.LabelVerification, backupsv1alpha1.VerificationDeletionBegun)
	metav1.SetMetaDataAnnotation(&begun.ObjectMeta, backupsv1alpha1.AnnotationNextVerification, request)
	patch := client.MergeFromWithOptions(backup, client.MergeFromWithOptimisticLock{})
	if err := rc.Patch(ctx, begun, patch); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("record the deletion on Backup %q: %w", begun.Name, err)
	}
	return nil
}

// deleteFromStore deletes the Backup's object in S3. Versions that the store protects, for example with an object lock,
// do not stop the deletion. They are reported in the event.
func (rc *reconcileContext) deleteFromStore(ctx context.Context) error {
	storeCtx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	err := rc.Objects.Remove(storeCtx, rc.backup.Namespace, rc.source)
	if versionsLeft, ok := errors.AsType[*store.HiddenError](err); ok {
		rc.versionsLeft = versionsLeft
	} else if err != nil {
		return err
	}

	rc.removed.Store(rc.backup.UID, true)
	actionlog.Log(ctx, actionlog.Delete, actionlog.S3Object(rc.source.Bucket, rc.source.Key),
		"removed the object of a Backup", "bucket", rc.source.Bucket, "key", rc.source.Key)
	return nil
}

// deleteBackup deletes the Backup's job or safety EtcdSnapshot, and then the Backup. It deletes nothing in S3.
func (rc *reconcileContext) deleteBackup(ctx context.Context) error {
	if err := rc.deleteBackupJob(ctx); err != nil {
		return err
	}
	if err := rc.deleteSafetySnapshot(ctx); err != nil {
		return err
	}
	return rc.deleteByUID(ctx, rc.backup)
}

// deleteBackupJob deletes the BackupJob that created the Backup. The garbage collector then deletes the job's
// EtcdSnapshot.
func (rc *reconcileContext) deleteBackupJob(ctx context.Context) error {
	job := &backupsv1alpha1.BackupJob{}
	err := rc.Uncached.Get(ctx, client.ObjectKeyFromObject(rc.backup), job)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read BackupJob %q: %w", rc.backup.Name, err)
	}
	if !job.Status.Phase.Terminal() {
		return nil
	}

	// Another job may have been created with the same name. The name of the snapshot tells the two jobs apart.
	if backupstrategy.SnapshotName(job) != rc.snapshotName() {
		return nil
	}
	return rc.deleteByUID(ctx, job, actionlog.Quiet)
}

// +kubebuilder:rbac:groups=etcd-operator.cozystack.io,resources=etcdsnapshots,verbs=get;delete

// deleteSafetySnapshot deletes the EtcdSnapshot of a safety Backup. The garbage collector would never do that, because
// the snapshot's owner is a RestoreJob, which stays.
func (rc *reconcileContext) deleteSafetySnapshot(ctx context.Context) error {
	restoreJob := backupstrategy.SafetyFor(rc.backup)
	name := rc.snapshotName()
	if restoreJob == "" || !backupsv1alpha1.PossibleName(name) {
		return nil
	}

	snapshot := &etcdv1alpha2.EtcdSnapshot{}
	err := rc.Uncached.Get(ctx, client.ObjectKey{Namespace: rc.backup.Namespace, Name: name}, snapshot)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read EtcdSnapshot %q: %w", name, err)
	}

	owner := metav1.GetControllerOf(snapshot)
	ownedByRestoreJob := owner != nil && owner.Kind == "RestoreJob" && owner.Name == restoreJob
	if !ownedByRestoreJob {
		return nil
	}
	return rc.deleteByUID(ctx, snapshot, actionlog.Quiet)
}

// snapshotName returns the name of the EtcdSnapshot that the Backup was created from.
func (rc *reconcileContext) snapshotName() string {
	return rc.backup.Spec.DriverMetadata[backupsv1alpha1.MetadataBackupName]
}

// deleteByUID deletes a Kubernetes object. It does nothing if the object is gone, or was replaced by another object
// with the same name.
func (rc *reconcileContext) deleteByUID(ctx context.Context, object client.Object, opts ...client.DeleteOption) error {
	uid := object.GetUID()
	opts = append(opts, client.Preconditions{UID: &uid}, client.PropagationPolicy(metav1.DeletePropagationBackground))

	err := rc.Delete(ctx, object, opts...)
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("delete %T %q: %w", object, object.GetName(), err)
	}
	return nil
}
