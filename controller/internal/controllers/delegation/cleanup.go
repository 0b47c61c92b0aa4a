package delegation

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// keepDelegate is how long a delegate remains after it has ended.
const keepDelegate = 24 * time.Hour

// cleanupState is the observed state when the reconciled job is a delegate. A delegate is the RestoreJob of the etcd
// that does the work, and its requester is the application's own RestoreJob.
type cleanupState struct {
	// requesterDeleted reports that the requester is being deleted, is gone, or was replaced by a job of the same name.
	requesterDeleted bool
	// requesterWillCopy reports that the requester has yet to copy the result.
	requesterWillCopy bool
	// restoreIsOver reports that the delegate has ended, or is abandoned.
	restoreIsOver bool
	// expires reports that the delegate has a completedAt. It is then deleted after keepFor.
	expires bool
	keepFor time.Duration
}

// cleanupRules remove a delegate once it is no longer needed. They never write its status, which belongs to the
// controller for the RestoreJobs of etcds.
var cleanupRules = []restoreRule{
	// Deleting the delegate aborts the restore, unless it has begun to write.
	statemachine.On("AbortDelegate", restoreState.outlivesRequester, removeDelegate),
	statemachine.On("DelegateRunning", func(s restoreState) bool { return !s.cleanup.restoreIsOver }, ignoreRestore),
	statemachine.On("ResultNotCopied", func(s restoreState) bool { return s.cleanup.requesterWillCopy }, ignoreRestore),
	statemachine.On("LeaveSafetyBackup", restoreState.resultMayBeMissed, releaseWithSafetyBackup),
	statemachine.On("ReleaseDelegate", func(s restoreState) bool { return s.awaitsResult }, releaseDelegate),
	statemachine.On("NoExpiry", func(s restoreState) bool { return s.deleted || !s.cleanup.expires }, ignoreRestore),
	statemachine.On("KeepDelegate", func(s restoreState) bool { return s.cleanup.keepFor > 0 }, awaitExpiry),
	statemachine.On("DelegateExpired", func(restoreState) bool { return true }, removeDelegate),
}

func (s restoreState) outlivesRequester() bool {
	return s.cleanup.requesterDeleted && !s.deleted
}

// resultMayBeMissed reports whether the delegate still holds a result for a deleted requester. That requester may have
// lost its finalizer before it saw the result.
func (s restoreState) resultMayBeMissed() bool {
	return s.awaitsResult && s.cleanup.requesterDeleted
}

func removeDelegate(restoreState) restoreDecision {
	return doSilently("DeleteDelegate", func(rc *restoreContext, ctx context.Context) error {
		return rc.deleteByUID(ctx, rc.job)
	})
}

func releaseWithSafetyBackup(restoreState) restoreDecision {
	return doSilently("LeaveSafetyBackup", func(rc *restoreContext, ctx context.Context) error {
		requester, _ := requesterOf(rc.job)
		if err := rc.leaveSafetyBackup(ctx, rc.job, requester.Namespace); err != nil {
			return err
		}
		return rc.removeFinalizer(ctx)
	})
}

func releaseDelegate(restoreState) restoreDecision {
	return doSilently("RemoveFinalizer", (*restoreContext).removeFinalizer)
}

func awaitExpiry(s restoreState) restoreDecision {
	return decideRestore.Wait(s.cleanup.keepFor, noReason, noMessage).WithoutStatus()
}

func (r *restoreJobs) observeCleanup(
	ctx context.Context, delegate *backupsv1alpha1.RestoreJob, requesterKey client.ObjectKey,
) (cleanupState, error) {
	requester := &backupsv1alpha1.RestoreJob{}
	found, err := r.getConfirmingMiss(ctx, requesterKey, requester)
	if err != nil {
		return cleanupState{}, err
	}

	requesterExists := found && requestedBy(delegate, requester)
	state := cleanupState{
		requesterDeleted:  !requesterExists || isDeleted(requester),
		requesterWillCopy: requesterExists && willCopyResult(requester),
		restoreIsOver:     hasEnded(delegate) || isAbandoned(delegate),
	}
	if completedAt := delegate.Status.CompletedAt; completedAt != nil {
		state.expires = true
		state.keepFor = completedAt.Add(keepDelegate).Sub(r.Now())
	}
	return state, nil
}

// isAbandoned reports whether a deleted delegate will never have a result, because no controller runs it.
func isAbandoned(delegate *backupsv1alpha1.RestoreJob) bool {
	running := controllerutil.ContainsFinalizer(delegate, backupsv1alpha1.RestoreFinalizer)
	return isDeleted(delegate) && !running && !hasEnded(delegate)
}

// willCopyResult reports whether a requester has yet to copy its delegate's result. A deleted requester does so only
// while it has its finalizer.
func willCopyResult(requester *backupsv1alpha1.RestoreJob) bool {
	if hasEnded(requester) {
		return false
	}
	return !isDeleted(requester) || awaitsResult(requester)
}
