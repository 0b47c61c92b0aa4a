package lock

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get

// RestoreClaim is the claim of a RestoreJob.
func RestoreClaim(j *backupsv1alpha1.RestoreJob) Claim {
	return Claim{Kind: "RestoreJob", Name: j.Name, UID: j.UID, CreatedAt: j.CreationTimestamp.Time, Begun: j.Status.StartedAt != nil}
}

// BackupClaim is the claim of a BackupJob.
func BackupClaim(j *backupsv1alpha1.BackupJob) Claim {
	return Claim{Kind: "BackupJob", Name: j.Name, UID: j.UID, CreatedAt: j.CreationTimestamp.Time}
}

// RestoreClaims are those of the RestoreJobs of an application that have not ended.
func RestoreClaims(ctx context.Context, r client.Reader, namespace, application string) ([]Claim, error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := r.List(ctx, jobs, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var claims []Claim
	for i := range jobs.Items {
		j := &jobs.Items[i]
		if restoreOver(j) || (!j.DeletionTimestamp.IsZero() && j.Status.StartedAt == nil) {
			continue
		}
		same, err := restores(ctx, r, j, application)
		if err != nil {
			return nil, err
		}
		if same {
			claims = append(claims, RestoreClaim(j))
		}
	}
	return claims, nil
}

// restoreOver tells that a RestoreJob has ended. A final phase that somebody else wrote does not end one that is at work.
func restoreOver(j *backupsv1alpha1.RestoreJob) bool {
	atWork := controllerutil.ContainsFinalizer(j, backupsv1alpha1.RestoreFinalizer) && meta.IsStatusConditionTrue(j.Status.Conditions, backupsv1alpha1.ConditionReconciling)
	return j.Status.Phase.Terminal() && !atWork
}

// restores tells whether a RestoreJob is of an application. One whose Backup is gone fails on its next look unless it has started; then it may be restoring
// anything.
func restores(ctx context.Context, r client.Reader, j *backupsv1alpha1.RestoreJob, application string) (bool, error) {
	if !backupsv1alpha1.PossibleName(j.Spec.BackupRef.Name) {
		return false, nil
	}
	backup := &backupsv1alpha1.Backup{}
	err := r.Get(ctx, types.NamespacedName{Namespace: j.Namespace, Name: j.Spec.BackupRef.Name}, backup)
	if apierrors.IsNotFound(err) {
		return j.Status.StartedAt != nil, nil
	}
	if err != nil {
		return false, fmt.Errorf("read Backup %q: %w", j.Spec.BackupRef.Name, err)
	}
	return of(backup.Spec.ApplicationRef, application), nil
}

// BackupClaims are those of the BackupJobs of an application that want the lock now. One that waits for something else lets others pass.
func BackupClaims(ctx context.Context, r client.Reader, namespace, application string) ([]Claim, error) {
	jobs := &backupsv1alpha1.BackupJobList{}
	if err := r.List(ctx, jobs, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil { // they are only read
		return nil, fmt.Errorf("list BackupJobs: %w", err)
	}
	var claims []Claim
	for i := range jobs.Items {
		if j := &jobs.Items[i]; wants(j) && of(j.Spec.ApplicationRef, application) {
			claims = append(claims, BackupClaim(j))
		}
	}
	return claims, nil
}

// wants tells that a BackupJob would take the lock as soon as it can: it says that it waits for it or for a slot, or has just started.
func wants(j *backupsv1alpha1.BackupJob) bool {
	ready := meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || backupOver(j) || meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionResolved) == nil { // by which another driver's is known
		return false
	}
	switch ready.Reason {
	case backupsv1alpha1.ReasonWaitingForLock, backupsv1alpha1.ReasonWaitingForSlot, backupsv1alpha1.ReasonProgressing:
		return true
	}
	return false
}

// backupOver tells that a BackupJob does nothing more. One that is deleted may stay for long: a foreground deletion, as Argo CD makes it, waits for the snapshot's Pod,
// and that for its node.
func backupOver(j *backupsv1alpha1.BackupJob) bool {
	return j.Status.Phase.Terminal() || !j.DeletionTimestamp.IsZero()
}

// Ends tells that a BackupJob comes to its end.
func Ends(e event.UpdateEvent) bool {
	was, ok := e.ObjectOld.(*backupsv1alpha1.BackupJob)
	is, ok2 := e.ObjectNew.(*backupsv1alpha1.BackupJob)
	return ok && ok2 && !backupOver(was) && backupOver(is)
}

// LetsPass tells that a BackupJob comes to its end, or has found something else to wait for than the lock.
func LetsPass(e event.UpdateEvent) bool {
	was, ok := e.ObjectOld.(*backupsv1alpha1.BackupJob)
	is, ok2 := e.ObjectNew.(*backupsv1alpha1.BackupJob)
	holds := ok2 && meta.FindStatusCondition(is.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored) != nil
	return Ends(e) || ok && ok2 && wants(was) && !wants(is) && !holds
}

func of(ref corev1.TypedLocalObjectReference, application string) bool {
	return backupstrategy.IsEtcdApplication(ref) && ref.Name == application
}
