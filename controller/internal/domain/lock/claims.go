package lock

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	opsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/ops/v1alpha1"
)

// +kubebuilder:rbac:groups=backups.cozystack.io,resources=backups,verbs=get

// RestoreClaim returns the claim of a RestoreJob.
func RestoreClaim(j *backupsv1alpha1.RestoreJob) Claim {
	return Claim{
		Kind:      "RestoreJob",
		Name:      j.Name,
		UID:       j.UID,
		CreatedAt: j.CreationTimestamp.Time,
		Started:   j.Status.StartedAt != nil,
	}
}

// BackupClaim returns the claim of a BackupJob.
func BackupClaim(j *backupsv1alpha1.BackupJob) Claim {
	return Claim{Kind: "BackupJob", Name: j.Name, UID: j.UID, CreatedAt: j.CreationTimestamp.Time}
}

// RestoreClaims returns the claims of an application's unfinished RestoreJobs. A delegated job, which restores a
// Kubernetes application, has no claim of its own. Neither has a job that waits for a restore of Cozystack's.
func RestoreClaims(ctx context.Context, r client.Reader, namespace, application string) ([]Claim, error) {
	return RestoreClaimsWith(ctx, r, namespace, application, func(*backupsv1alpha1.RestoreJob) bool { return false })
}

// RestoreClaimsWith is like RestoreClaims, and includes the selected jobs although they wait for a restore of Cozystack's.
func RestoreClaimsWith(
	ctx context.Context, r client.Reader, namespace, application string, selected func(*backupsv1alpha1.RestoreJob) bool,
) ([]Claim, error) {
	jobs := &backupsv1alpha1.RestoreJobList{}
	if err := r.List(ctx, jobs, client.InNamespace(namespace)); err != nil {
		return nil, fmt.Errorf("list RestoreJobs: %w", err)
	}
	var claims []Claim
	for i := range jobs.Items {
		j := &jobs.Items[i]
		deletedBeforeStart := !j.DeletionTimestamp.IsZero() && j.Status.StartedAt == nil
		if restoreEnded(j) || j.IsDelegated() || deletedBeforeStart {
			continue
		}
		if awaitsCozystack(j) && !selected(j) {
			continue
		}
		sameApplication, err := targetsApplication(ctx, r, j, application)
		if err != nil {
			return nil, err
		}
		if sameApplication {
			claims = append(claims, RestoreClaim(j))
		}
	}
	return claims, nil
}

func awaitsCozystack(j *backupsv1alpha1.RestoreJob) bool {
	ready := meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionReady)
	return ready != nil && ready.Reason == backupsv1alpha1.ReasonWaitingForCozystackRestore
}

// restoreEnded reports whether a RestoreJob has ended. A final phase set by another client does not end a job that is
// still running.
func restoreEnded(j *backupsv1alpha1.RestoreJob) bool {
	running := controllerutil.ContainsFinalizer(j, backupsv1alpha1.RestoreFinalizer) &&
		meta.IsStatusConditionTrue(j.Status.Conditions, backupsv1alpha1.ConditionReconciling)
	return j.Status.Phase.Terminal() && !running
}

// targetsApplication reports whether a RestoreJob targets the application. Only the job's Backup names the application.
// If that Backup is gone, a started job counts, because it may be restoring any application. A job that has not started
// does not count, because it is about to fail.
func targetsApplication(
	ctx context.Context, r client.Reader, j *backupsv1alpha1.RestoreJob, application string,
) (bool, error) {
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
	return refersTo(backup.Spec.ApplicationRef, application), nil
}

// BackupClaims returns the claims of an application's BackupJobs that want the lock now. Jobs that wait for something
// else are omitted.
func BackupClaims(ctx context.Context, r client.Reader, namespace, application string) ([]Claim, error) {
	jobs := &backupsv1alpha1.BackupJobList{}
	// The jobs are the cache's own objects, and must not be modified.
	if err := r.List(ctx, jobs, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list BackupJobs: %w", err)
	}
	var claims []Claim
	for i := range jobs.Items {
		if j := &jobs.Items[i]; wantsLock(j) && refersTo(j.Spec.ApplicationRef, application) {
			claims = append(claims, BackupClaim(j))
		}
	}
	return claims, nil
}

// wantsLock reports whether a BackupJob is waiting for the lock or for a slot, or has just started.
func wantsLock(j *backupsv1alpha1.BackupJob) bool {
	ready := meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionReady)
	if ready == nil || backupEnded(j) {
		return false
	}
	if j.Status.StartedAt == nil {
		return ready.Reason == backupsv1alpha1.ReasonWaitingForLock
	}

	// A job that has started without the condition Resolved belongs to another driver.
	if meta.FindStatusCondition(j.Status.Conditions, backupsv1alpha1.ConditionResolved) == nil {
		return false
	}
	switch ready.Reason {
	case backupsv1alpha1.ReasonWaitingForLock,
		backupsv1alpha1.ReasonWaitingForSlot,
		backupsv1alpha1.ReasonProgressing:
		return true
	}
	return false
}

// backupEnded reports whether a BackupJob has finished or is being deleted. A deleted job counts at once, because its
// deletion can take long. For example, Argo CD deletes in the foreground, and so waits for the snapshot's Pod even if
// that Pod's node is down.
func backupEnded(j *backupsv1alpha1.BackupJob) bool {
	return j.Status.Phase.Terminal() || !j.DeletionTimestamp.IsZero()
}

// BackupFinished reports whether an update ends a BackupJob.
func BackupFinished(e event.UpdateEvent) bool {
	before, after, ok := backupJobsOf(e)
	if !ok {
		return false
	}
	return !backupEnded(before) && backupEnded(after)
}

// BackupLeftQueue reports whether an update ends a BackupJob, or makes it wait for something other than the lock.
func BackupLeftQueue(e event.UpdateEvent) bool {
	if BackupFinished(e) {
		return true
	}
	before, after, ok := backupJobsOf(e)
	if !ok {
		return false
	}
	stoppedWaiting := wantsLock(before) && !wantsLock(after)
	// A job gets this condition when it requests its snapshot under the lock. The status does not matter: it is False
	// at first.
	holdsLock := meta.FindStatusCondition(after.Status.Conditions, backupsv1alpha1.ConditionSnapshotStored) != nil
	return stoppedWaiting && !holdsLock
}

// backupJobsOf returns both versions of an updated BackupJob. It returns false for an update of another kind.
func backupJobsOf(e event.UpdateEvent) (before, after *backupsv1alpha1.BackupJob, ok bool) {
	before, beforeIsJob := e.ObjectOld.(*backupsv1alpha1.BackupJob)
	after, afterIsJob := e.ObjectNew.(*backupsv1alpha1.BackupJob)
	return before, after, beforeIsJob && afterIsJob
}

func refersTo(ref corev1.TypedLocalObjectReference, application string) bool {
	return backupstrategy.IsEtcdApplication(ref) && ref.Name == application
}

// RequestClaim returns the claim of an EtcdOpsRequest.
func RequestClaim(request *opsv1alpha1.EtcdOpsRequest) Claim {
	return Claim{
		Kind:      "EtcdOpsRequest",
		Name:      request.Name,
		UID:       request.UID,
		CreatedAt: request.CreationTimestamp.Time,
		Started:   request.Status.StartedAt != nil,
	}
}

// StartedRequestClaims returns the claims of the EtcdOpsRequests that are changing an etcd's members. Such a request
// may release the lock for backups, but a restore must still wait for its end.
func StartedRequestClaims(ctx context.Context, r client.Reader, namespace, application string) ([]Claim, error) {
	requests, err := unfinishedRequests(ctx, r, namespace, application)
	var claims []Claim
	for _, request := range requests {
		// A request with a BackupClass recreates the cluster, and passes the lock to a RestoreJob of its own.
		changesMembers := request.Spec.BackupClassName == ""
		if request.Status.StartedAt != nil && changesMembers {
			claims = append(claims, RequestClaim(request))
		}
	}
	return claims, err
}

// HasQueuedRequest reports whether an approved EtcdOpsRequest of an etcd has yet to start. It cannot start while a
// restore holds the lock.
func HasQueuedRequest(ctx context.Context, r client.Reader, namespace, application string) (bool, error) {
	requests, err := unfinishedRequests(ctx, r, namespace, application)
	return slices.ContainsFunc(requests, func(request *opsv1alpha1.EtcdOpsRequest) bool {
		return request.Status.StartedAt == nil && !request.AwaitsApproval()
	}), err
}

func unfinishedRequests(
	ctx context.Context, r client.Reader, namespace, application string,
) ([]*opsv1alpha1.EtcdOpsRequest, error) {
	list := &opsv1alpha1.EtcdOpsRequestList{}
	err := r.List(ctx, list, client.InNamespace(namespace))
	if kindMissing := meta.IsNoMatchError(err) || apierrors.IsNotFound(err); kindMissing {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list EtcdOpsRequests: %w", err)
	}

	var unfinished []*opsv1alpha1.EtcdOpsRequest
	for i := range list.Items {
		request := &list.Items[i]
		if request.Spec.ClusterRef.Name == application && !request.Status.Phase.Terminal() {
			unfinished = append(unfinished, request)
		}
	}
	return unfinished, nil
}
