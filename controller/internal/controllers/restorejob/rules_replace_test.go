package restorejob

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func finalCases() []decideCase {
	settled := with(withOutcome(goodOutcome), func(s *state.Observed) { s.Cluster.DeadlineRaised = false })
	settled.APIServers = state.APIServers{Listed: true, Reported: true}
	fenced := with(settled, func(s *state.Observed) { s.Release = &observed.Release{Name: "etcd"} })
	resumed := with(fenced, func(s *state.Observed) { s.Lock.Fence = false })
	return []decideCase{
		{
			name: "terminal",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Job.Finalizer = false
			}),
			rule: "Finished", verb: statemachine.Idle,
		},
		{
			name: "terminal, with another driver's finalizer on a job that is not deleted",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Job.Finalizer = false
				s.Job.CozystackFinalizer = true
			}),
			rule: "Finished", verb: statemachine.Idle,
		},
		{
			name: "the staged snapshot is no longer needed",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Checkpoint.Staged = plannedStaging()
			}),
			rule: "DeleteStaged", verb: statemachine.Do, action: actionDeleteStaged,
		},
		{
			name: "the cluster starts from another object",
			observed: with(finishedJob(phaseFailed, failedOutcome), func(s *state.Observed) {
				s.Checkpoint.Staged = plannedStaging()
				s.Cluster.SourceKey = "p/x.db"
				s.Cluster.ClusterID = ""
			}),
			rule: "DeleteStaged", verb: statemachine.Do, action: actionDeleteStaged,
		},
		{
			name: "a seed may still read the staged snapshot",
			observed: with(finishedJob(phaseFailed, failedOutcome), func(s *state.Observed) {
				s.Checkpoint.Staged = plannedStaging()
				s.Cluster.SourceKey = "p/x.prepared-1.db"
				s.Cluster.ClusterID = ""
			}),
			rule: "RemoveFinalizer", verb: statemachine.Do, action: actionRemoveFinalizer,
		},
		{
			name: "succeeded from an older checkpoint",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Superseded = "restore-x"
			}),
			rule: "DeleteSuperseded", verb: statemachine.Do, action: actionDeleteSuperseded,
		},
		{
			name:     "succeeded",
			observed: finishedJob(phaseSucceeded, goodOutcome),
			rule:     "DeleteCheckpoint", verb: statemachine.Do, action: actionDeleteCheckpoint,
		},
		{
			name: "a failed restore keeps the older checkpoint",
			observed: with(finishedJob(phaseFailed, state.Outcome{Resume: true}), func(s *state.Observed) {
				s.Superseded = "restore-x"
			}),
			rule: "DeleteCheckpoint", verb: statemachine.Do, action: actionDeleteCheckpoint,
		},
		{
			name:     "the checkpoint is kept",
			observed: finishedJob(phaseFailed, failedOutcome),
			rule:     "RemoveFinalizer", verb: statemachine.Do, action: actionRemoveFinalizer,
		},
		{
			name: "the checkpoint is gone",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Checkpoint = nil
				s.Release = nil
			}),
			rule: "RemoveFinalizer", verb: statemachine.Do, action: actionRemoveFinalizer,
		},
		{
			name: "only the built-in driver's finalizer is left",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Checkpoint = nil
				s.Release = nil
				s.Job.Finalizer = false
				s.Job.Deleting = true
				s.Job.CozystackFinalizer = true
			}),
			rule: "RemoveFinalizer", verb: statemachine.Do, action: actionRemoveFinalizer,
		},
		{
			name: "deleted, without finalizers",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Job.Deleting = true
				s.Job.Finalizer = false
				s.Lock.Mine = false
			}),
			rule: "Gone", verb: statemachine.Idle,
		},
		{
			name:     "deadline first",
			observed: withOutcome(goodOutcome),
			rule:     "ResetProgressDeadline", verb: statemachine.Do, action: actionResetProgressDeadline,
		},
		{
			name: "then ownership",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster.FieldsOwned = false
			}),
			rule: "ResetFieldOwnersAgain", verb: statemachine.Do, action: actionResetFieldOwners,
		},
		{
			name:     "then the release",
			observed: settled,
			rule:     "Resume", verb: statemachine.Do, action: actionResume, reason: backupsv1alpha1.ReasonResuming,
		},
		{
			name: "only our annotation is left",
			observed: with(settled, func(s *state.Observed) {
				s.Release.Finalizer = false
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "only our finalizer is left",
			observed: with(settled, func(s *state.Observed) {
				s.Release.SuspendedByJob = false
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "the restored cluster is being deleted",
			observed: with(withOutcome(goodOutcome), func(s *state.Observed) {
				s.Cluster.Deleting = true
			}),
			rule: "LeaveSuspended", verb: statemachine.Do, action: actionLeaveSuspended,
		},
		{
			name: "no cluster: resuming would create an empty one",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster = nil
			}),
			rule: "LeaveSuspended", verb: statemachine.Do, action: actionLeaveSuspended,
		},
		{
			name: "the live cluster never got an ID",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster.ClusterID = ""
			}),
			rule: "LeaveSuspended", verb: statemachine.Do, action: actionLeaveSuspended,
		},
		{
			name: "no cluster, but the release is being deleted",
			observed: with(settled, func(s *state.Observed) {
				s.Cluster = nil
				s.Release.Deleting = true
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "no cluster with a cluster ID",
			observed: with(settled, func(s *state.Observed) {
				s.Checkpoint.Outcome = &failedOutcome
			}),
			rule: "LeaveSuspended", verb: statemachine.Do, action: actionLeaveSuspended,
		},
		{
			name:     "everything is done",
			observed: resumed,
			rule:     "Succeeded", verb: statemachine.Succeed, action: actionReportResult, reason: backupsv1alpha1.ReasonSucceeded,
		},
		{
			name: "without a release",
			observed: with(resumed, func(s *state.Observed) {
				s.Release = nil
				s.Checkpoint.Release = nil
			}),
			rule: "Succeeded", verb: statemachine.Succeed, action: actionReportResult,
		},
		{
			name: "the outcome is a failure",
			observed: with(resumed, func(s *state.Observed) {
				s.Checkpoint.Outcome = &failedOutcome
				s.Release.Suspended = true
				s.Release.SuspendedByJob = true
			}),
			rule: "Failed", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonBootstrapFailed,
		},
		{
			name: "without a release",
			observed: with(resumed, func(s *state.Observed) {
				s.Checkpoint.Outcome = &failedOutcome
				s.Checkpoint.Release = nil
				s.Release = nil
			}),
			rule: "Failed", verb: statemachine.Fail,
		},
	}
}

func untouchedCases() []decideCase {
	return []decideCase{
		{
			name: "deleted with our finalizer",
			observed: with(started(), func(s *state.Observed) {
				s.Job.Deleting = true
				s.Lock.Mine = false
			}),
			rule: "DeletedUntouched", verb: statemachine.Do, action: actionRemoveFinalizer,
		},
		{
			name: "bad option",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Options = &observed.Problem{Reason: "x", Message: "y"}
			}),
			rule: "RefuseOptions", verb: statemachine.Fail, reason: "x",
		},
		{
			name: "no Backup",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Backup = nil
			}),
			rule: "RefuseNoBackup", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonBackupNotFound,
		},
		{
			name: "Backup being deleted",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Backup.Deleting = true
			}),
			rule: "RefuseDeletingBackup", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonBackupNotReady,
		},
		{
			name: "Backup pending",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Backup.Phase = backupsv1alpha1.BackupPending
			}),
			rule: "RefuseUnreadyBackup", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonBackupNotReady,
		},
		{
			name: "another target",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Target = "apps.cozystack.io/Etcd/other"
			}),
			rule: "RefuseTarget", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonTargetUnsupported,
		},
		{
			name: "another kind",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Backup.Etcd = false
			}),
			rule: "RefuseKind", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonApplicationUnsupported,
		},
		{
			name: "untrusted location",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Source = &observed.Problem{Reason: "m", Message: "y"}
			}),
			rule: "RefuseSource", verb: statemachine.Fail, reason: "m",
		},
		{
			name: "namespace terminating",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Namespace.Terminating = true
			}),
			rule: "RefuseNamespace", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name: "cluster being deleted",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Cluster.Deleting = true
			}),
			rule: "RefuseDeletingCluster", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonClusterDeleting,
		},
		{
			name: "release being deleted",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Release.Deleting = true
			}),
			rule: "RefuseDeletingRelease", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonClusterDeleting,
		},
		{
			name: "release of another namespace",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Release.ForeignRelease = "flux/etcd"
			}),
			rule: "RefuseForeignRelease", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonReleaseUnsafe,
		},
		{
			name: "forced replace",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Release.Unsafe = "force"
			}),
			rule: "RefuseUnsafeRelease", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonReleaseUnsafe,
		},
		{
			name: "no spec anywhere",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.SpecFrom = ""
				s.Cluster = nil
			}),
			rule: "RefuseNoSpec", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonSpecUnavailable,
		},
		{
			name: "scaled to zero",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Replicas = 0
			}),
			rule: "RefuseZeroReplicas", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonClusterParked,
		},
		{
			name: "another minor",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Version = "3.5.21"
			}),
			rule: "RefuseVersion", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonVersionUnsupported,
		},
		{
			name: "a minor with the same prefix",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Version = "3.60.1"
			}),
			rule: "RefuseVersion", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonVersionUnsupported,
		},
		{
			name:     "valid",
			observed: validRequest(),
			rule:     "Start", verb: statemachine.Persist, action: actionStart, reason: backupsv1alpha1.ReasonProgressing,
		},
		{
			name: "valid without release or cluster",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Release = nil
				s.Cluster = nil
			}),
			rule: "Start", verb: statemachine.Persist, action: actionStart,
		},
		{
			name: "an explicit target that is the same",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.Target = s.Request.Backup.Application
			}),
			rule: "Start", verb: statemachine.Persist, action: actionStart,
		},
		{
			name: "deadline exceeded",
			observed: with(started(), func(s *state.Observed) {
				s.Now = now.Add(2 * time.Hour)
			}),
			rule: "ExpiredUntouched", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonDeadlineExceeded,
		},
		{
			name:     "lock held",
			observed: started(),
			rule:     "Capture", verb: statemachine.Persist, action: actionCapture,
			reason: backupsv1alpha1.ReasonCapturing,
		},
	}
}

func reversibleCases() []decideCase {
	notSuspendedYet := func(s *state.Observed) {
		delete(s.Checkpoint.Steps, checkpoint.StepSuspend)
		s.Checkpoint.Release = nil
		s.Release = &observed.Release{Name: "etcd"}
	}
	return []decideCase{
		{
			name:     "deleted before the deletion",
			observed: with(captured(), func(s *state.Observed) { s.Job.Deleting = true }),
			rule:     "Abort", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "namespace terminating",
			observed: with(captured(), func(s *state.Observed) { s.Namespace.Terminating = true }),
			rule:     "AbortNamespace", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "release being deleted",
			observed: with(captured(), func(s *state.Observed) { s.Release.Deleting = true }),
			rule:     "AbortRelease", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "release is gone",
			observed: with(captured(), func(s *state.Observed) { s.Release = nil }),
			rule:     "AbortRelease", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "another client deletes the cluster",
			observed: with(captured(), func(s *state.Observed) { s.Cluster.Deleting = true }),
			rule:     "AbortCluster", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonClusterDeleting,
		},
		{
			name: "clients are stopped",
			observed: with(captured(), func(s *state.Observed) {
				s.Checkpoint.RequireUnmodified = true
				s.Checkpoint.WaitedSeconds = int64(steps.MaxUnwrittenWait.Seconds())
			}),
			rule: "ScratchBusy", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonWaitingForSlot,
		},
		{
			name:     "deadline exceeded",
			observed: with(captured(), func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }),
			rule:     "ExpiredReversible", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDeadlineExceeded,
		},
		{
			name: "edited since",
			observed: with(captured(), func(s *state.Observed) {
				s.Cluster.Captured = false
			}),
			rule: "Recapture", verb: statemachine.Persist, action: actionCapture,
			reason: backupsv1alpha1.ReasonCapturing,
		},
		{
			name:     "another cluster",
			observed: with(captured(), func(s *state.Observed) { s.Cluster.UID = "other" }),
			rule:     "Recapture", verb: statemachine.Persist, action: actionCapture,
		},
		{
			name:     "the cluster vanished",
			observed: with(captured(), func(s *state.Observed) { s.Cluster = nil }),
			rule:     "Recapture", verb: statemachine.Persist, action: actionCapture,
		},
		{
			name:     "digest not shown",
			observed: with(captured(), func(s *state.Observed) { s.Job.CapturedDigest = "old" }),
			rule:     "ShowCaptured", verb: statemachine.Persist, action: actionShowCaptured,
			reason: backupsv1alpha1.ReasonCapturing,
		},
		{
			name: "not verified",
			observed: with(captured(), func(s *state.Observed) {
				s.Gates.Verified = false
			}),
			rule: "VerifySnapshot", verb: statemachine.Do, action: actionVerifySnapshot,
		},
		{
			name: "verification in progress",
			observed: with(captured(), func(s *state.Observed) {
				s.Gates.Verified = false
				s.Working = true
			}),
			rule: "AwaitVerification", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonProving,
		},
		{
			name: "the snapshot does not fit",
			observed: with(captured(), func(s *state.Observed) {
				s.Obstacles = []observed.Obstacle{{Reason: backupsv1alpha1.ReasonQuotaTooSmall, Message: "9 bytes and 8"}}
			}),
			rule: "ChecksFailed", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonQuotaTooSmall,
		},
		{
			name: "staging is not planned",
			observed: with(captured(), func(s *state.Observed) {
				s.Checkpoint.Staged = nil
				s.Gates.Staged = false
			}),
			rule: "PlanStaging", verb: statemachine.Persist, action: actionPlanStaging,
			reason: backupsv1alpha1.ReasonPreparing,
		},
		{
			name: "staging in progress",
			observed: with(captured(), func(s *state.Observed) {
				s.Gates.Staged = false
				s.Working = true
			}),
			rule: "AwaitStaging", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonPreparing,
		},
		{
			name:     "not staged",
			observed: with(captured(), func(s *state.Observed) { s.Gates.Staged = false }),
			rule:     "Stage", verb: statemachine.Do, action: actionStage,
		},
		{
			name:     "before the suspension",
			observed: with(captured(), notSuspendedYet),
			rule:     "BeginSuspend", verb: statemachine.Persist, action: actionBeginSuspend,
			reason: backupsv1alpha1.ReasonSuspending,
		},
		{
			name: "resumed by another client",
			observed: with(captured(), func(s *state.Observed) {
				s.Release.Suspended = false
			}),
			rule: "Suspend", verb: statemachine.Do, action: actionSuspend,
		},
		{
			name:     "finalizer lost",
			observed: with(captured(), func(s *state.Observed) { s.Release.Finalizer = false }),
			rule:     "Suspend", verb: statemachine.Do, action: actionSuspend,
		},
		{
			name:     "annotation lost",
			observed: with(captured(), func(s *state.Observed) { s.Release.SuspendedByJob = false }),
			rule:     "Suspend", verb: statemachine.Do, action: actionSuspend,
		},
		{
			name: "a Helm action is in progress",
			observed: with(captured(), func(s *state.Observed) {
				s.Release.Busy = true
			}),
			rule: "WaitIdle", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonSuspending,
		},
		{
			name: "fence",
			observed: with(captured(), func(s *state.Observed) {
				s.Lock.Fenced = false
				s.Gates.Fenced = false
			}),
			rule: "Fence", verb: statemachine.Do, action: actionFence,
		},
		{
			name:     "all preconditions hold",
			observed: captured(),
			rule:     "BeginDelete", verb: statemachine.Persist, action: actionBeginDelete,
			reason: backupsv1alpha1.ReasonDeleting,
		},
		{
			name: "an administrator's suspension needs no annotation",
			observed: with(captured(), func(s *state.Observed) {
				s.Release.SuspendedByJob = false
				s.Checkpoint.Release = &checkpoint.Release{Suspend: new(true)}
			}),
			rule: "BeginDelete", verb: statemachine.Persist, action: actionBeginDelete,
		},
		{
			name: "no release at all",
			observed: with(captured(), func(s *state.Observed) {
				s.Release = nil
				s.Checkpoint.Release = nil
			}),
			rule: "BeginDelete", verb: statemachine.Persist, action: actionBeginDelete,
		},
		{
			name: "no cluster at all",
			observed: with(captured(), func(s *state.Observed) {
				s.Cluster = nil
				s.Checkpoint.PreviousUID = ""
			}),
			rule: "BeginDelete", verb: statemachine.Persist, action: actionBeginDelete,
		},
	}
}

func deletedCases() []decideCase {
	late := now.Add(2 * time.Hour)
	return []decideCase{
		{
			name:     "neither request nor checkpoint",
			observed: state.Observed{Now: now},
			rule:     "NoCheckpoint", verb: statemachine.Wait,
		},
		{
			name:     "namespace terminating",
			observed: with(clusterGone(), func(s *state.Observed) { s.Namespace.Terminating = true }),
			rule:     "GiveUp", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "release being deleted",
			observed: with(clusterGone(), func(s *state.Observed) { s.Release.Deleting = true }),
			rule:     "GiveUp", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "release is gone",
			observed: with(clusterGone(), func(s *state.Observed) { s.Release = nil }),
			rule:     "GiveUp", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name: "resumed by another client",
			observed: with(clusterGone(), func(s *state.Observed) {
				s.Release.Suspended = false
			}),
			rule: "SuspendAgain", verb: statemachine.Do, action: actionSuspend,
		},
		{
			name:     "the intent is recorded",
			observed: deleteIntended(),
			rule:     "Delete", verb: statemachine.Do, action: actionDelete, reason: backupsv1alpha1.ReasonDeleting,
		},
		{
			name: "deleting the job changes nothing",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Job.Deleting = true
			}),
			rule: "Delete", verb: statemachine.Do, action: actionDelete,
		},
		{
			name:     "created by another client",
			observed: with(deleteIntended(), func(s *state.Observed) { s.Cluster.UID = "x" }),
			rule:     "Foreign", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonForeignCluster,
		},
		{
			name: "the deletion hangs",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Cluster.Deleting = true
				s.Now = late
			}),
			rule: "ExpiredDeleting", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDeadlineExceeded,
		},
		{
			name: "leftovers remain",
			observed: with(clusterGone(), func(s *state.Observed) {
				s.Leftovers = []string{"PVC x"}
				s.Now = late
			}),
			rule: "ExpiredDeleting", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "held by a finalizer",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Cluster.Deleting = true
				s.Cluster.Finalizers = []string{"hold"}
			}),
			rule: "WaitGone", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForDeletion,
		},
		{
			name: "leftovers",
			observed: with(clusterGone(), func(s *state.Observed) {
				s.Leftovers = []string{"PersistentVolumeClaim data-x"}
			}),
			rule: "WaitGone", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForDeletion,
		},
		{
			name: "the recreated cluster is being deleted",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.Deleting = true
			}),
			rule: "WaitGone", verb: statemachine.Wait,
		},
		{
			name:     "gone, but not in the status yet",
			observed: with(clusterGone(), func(s *state.Observed) { s.Job.Deleted = false }),
			rule:     "ShowDeleted", verb: statemachine.Persist, action: actionShowDeleted,
		},
		{
			name:     "gone",
			observed: clusterGone(),
			rule:     "Recreate", verb: statemachine.Do, action: actionRecreate, reason: backupsv1alpha1.ReasonRecreating,
		},
		{
			name: "long after the deadline",
			observed: with(clusterGone(), func(s *state.Observed) {
				s.Now = now.Add(24 * time.Hour)
			}),
			rule: "Recreate", verb: statemachine.Do, action: actionRecreate,
		},
		{
			name: "recreated",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.FieldsOwned = false
			}),
			rule: "ResetFieldOwners", verb: statemachine.Do, action: actionResetFieldOwners,
		},
		{
			name: "the operator gave up",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.BootstrapFailed = "late"
				s.Cluster.ClusterID = ""
				s.Cluster.Reconciled = false
			}),
			rule: "BootstrapFailed", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonBootstrapFailed,
		},
		{
			name:     "all members healthy",
			observed: healthyCluster(),
			rule:     "Healthy", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonSucceeded,
		},
		{
			name:     "healthy at the deadline",
			observed: with(healthyCluster(), func(s *state.Observed) { s.Now = late }),
			rule:     "Healthy", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonSucceeded,
		},
		{
			name: "no quorum",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Now = late
				s.Cluster.ClusterID = ""
				s.Members = nil
			}),
			rule: "ExpiredNoQuorum", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDeadlineExceeded,
		},
		{
			name: "wrong data",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Now = late
				s.Members[2].Etcd.Hash = 8
			}),
			rule: "ExpiredMismatch", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDataMismatch,
		},
		{
			name: "slow",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Now = late
				s.Members = s.Members[:1]
				s.Cluster.Reconciled = false
			}),
			rule: "ExpiredIncomplete", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonIncomplete,
		},
		{
			name: "a missing answer is not a mismatch",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Now = late
				s.Members[1].Etcd = observed.MemberStatus{Queried: true, Error: "refused"}
			}),
			rule: "ExpiredIncomplete", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonIncomplete,
		},
		{
			name: "the member with another hash was replaced",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Now = late
				s.Members[1].Etcd.HashKnown = false
				s.Checkpoint.HashMismatch = &checkpoint.HashMismatch{Member: "m0", Other: "m1"}
			}),
			rule: "ExpiredIncomplete", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonIncomplete,
		},
		{
			name: "two hashes differ, and the first is unknown",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.HashesAsked = true
				s.Members[0].Etcd.HashKnown = false
				s.Members[1].Etcd.Hash = 8
			}),
			rule: "RecordHashMismatch", verb: statemachine.Persist, action: actionRecordHashMismatch,
		},
		{
			name: "members differ",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.Hash = 8
			}),
			rule: "CheckMembers", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonVerifying,
		},
		{
			name: "first member is up",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members = s.Members[:1]
				s.Cluster.Reconciled = false
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "already serving",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members = s.Members[:1]
				s.Cluster.Reconciled = false
				s.Job.Serving = true
			}),
			rule: "WaitMembers", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForMembers,
		},
		{
			name: "no member is up",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members = nil
				s.Cluster.ClusterID = ""
			}),
			rule: "WaitMembers", verb: statemachine.Wait,
		},
	}
}

// memberCases lists the conditions that each keep a restore from succeeding.
func memberCases() []decideCase {
	return []decideCase{
		{
			name: "an older generation",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.Reconciled = false
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "too few ready members",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.ReadyMembers = 2
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "one member missing",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members = s.Members[:2]
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "one member too many",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members = append(s.Members, member("m4"))
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "a member not ready",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Ready = false
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "a learner in its EtcdMember",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Voter = false
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "scaled to zero meanwhile",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.Replicas = 0
				s.Cluster.ReadyMembers = 0
				s.Members = []observed.Member{member("m1")}
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "a learner in its etcd status",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.Learner = true
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "an older revision",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.Revision = 9
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "keys missing",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.Keys = 3
				s.Members[1].Etcd.KeysKnown = true
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "an alarm",
			observed: with(healthyCluster(), func(s *state.Observed) {
				fillToQuota(&s.Members[1])
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "two alarms",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.Alarms = []string{"memberID:1 alarm:NOSPACE ", "memberID:1 alarm:CORRUPT "}
				s.Members[1].Etcd.DBSize = 5
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "another cluster",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.ClusterID = "c3"
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "the previous cluster",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.ClusterID = "a1"
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "hash unknown after a difference",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.HashKnown = false
				s.Checkpoint.HashMismatch = &checkpoint.HashMismatch{Member: "m2", Other: "m1"}
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "not queried",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd = observed.MemberStatus{}
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "no answer",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.Error = "refused"
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
	}
}
