package restorejob

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func expiredIntentCases() []decideCase {
	intentExpired := func(s *state.Observed) {
		s.Checkpoint.SetIntent(checkpoint.StepDelete, now.Add(-replace.DeleteIntentTTL))
	}
	late := now.Add(2 * time.Hour)
	clusterFailed := func(s *state.Observed) {
		s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true}
	}
	leftoversAfterDeadline := func(s *state.Observed) {
		s.Now = late
		s.Leftovers = []string{"PersistentVolumeClaim data-x"}
	}
	return []decideCase{
		{
			name:     "the controller was down",
			observed: with(deleteIntended(), intentExpired),
			rule:     "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
			reason: backupsv1alpha1.ReasonDeleting,
		},
		{
			name: "the controller was down for hours",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Now = late
				s.ActiveSince = late
			}),
			rule: "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
		},
		{
			name: "edited just before",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Cluster.Captured = false
			}),
			rule: "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
		},
		{
			name: "a short deadline",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Checkpoint.TimeoutSeconds = 10
				s.Checkpoint.SetIntent(checkpoint.StepDelete, now.Add(-11*time.Second))
			}),
			rule: "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
		},
		{
			name:     "namespace terminating, nothing deleted yet",
			observed: with(deleteIntended(), func(s *state.Observed) { s.Namespace.Terminating = true }),
			rule:     "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
		},
		{
			name:     "release being deleted, nothing deleted yet",
			observed: with(deleteIntended(), func(s *state.Observed) { s.Release.Deleting = true }),
			rule:     "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
		},
		{
			name: "before anything is suspended or fenced again",
			observed: with(deleteIntended(), func(s *state.Observed) {
				intentExpired(s)
				s.Lock = state.Lock{}
				s.Release.Suspended = false
			}),
			rule: "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
		},
		{
			name: "the intent is fresh, although the deadline has just passed",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Job.StartedAt = now.Add(-time.Hour)
			}),
			rule: "Delete", verb: statemachine.Do, action: actionDelete,
		},
		{
			name: "a deletion in progress cannot be cancelled",
			observed: with(deleteIntended(), func(s *state.Observed) {
				intentExpired(s)
				s.Cluster.Deleting = true
			}),
			rule: "WaitGone", verb: statemachine.Wait,
		},
		{
			name: "a foreign cluster, whatever the intent's age",
			observed: with(deleteIntended(), func(s *state.Observed) {
				intentExpired(s)
				s.Cluster.UID = "x"
			}),
			rule: "Foreign", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "deleted at the last moment",
			observed: with(clusterGone(), func(s *state.Observed) {
				leftoversAfterDeadline(s)
				s.Checkpoint.SetIntent(checkpoint.StepDelete, late.Add(-state.GraceAfterRecreate+time.Second))
			}),
			rule: "WaitGone", verb: statemachine.Wait,
		},
		{
			name: "ten minutes later",
			observed: with(clusterGone(), func(s *state.Observed) {
				leftoversAfterDeadline(s)
				s.Checkpoint.SetIntent(checkpoint.StepDelete, late.Add(-state.GraceAfterRecreate))
			}),
			rule: "ExpiredDeleting", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDeadlineExceeded,
		},
		{
			name: "a controller takes over late",
			observed: with(clusterGone(), func(s *state.Observed) {
				leftoversAfterDeadline(s)
				s.ActiveSince = late.Add(-time.Minute)
			}),
			rule: "ExtendDeadline", verb: statemachine.Persist, action: actionExtendDeadline,
		},
		{
			name: "the extension is recorded",
			observed: with(clusterGone(), func(s *state.Observed) {
				leftoversAfterDeadline(s)
				s.Checkpoint.GraceUntil = new(metav1.NewTime(late.Add(time.Minute)))
			}),
			rule: "WaitGone", verb: statemachine.Wait,
		},
		{
			name: "the extension is granted only once",
			observed: with(clusterGone(), func(s *state.Observed) {
				leftoversAfterDeadline(s)
				s.ActiveSince = late
				s.Checkpoint.GraceUntil = new(metav1.NewTime(late))
			}),
			rule: "ExpiredDeleting", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "no extension if the controller was running",
			observed: with(clusterGone(), func(s *state.Observed) {
				leftoversAfterDeadline(s)
				s.ActiveSince = late.Add(-state.GraceAfterRecreate)
			}),
			rule: "ExpiredDeleting", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "a rollback that no controller ran for hours",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Now = late
				s.ActiveSince = late
			}),
			rule: "ExtendDeadline", verb: statemachine.Persist, action: actionExtendDeadline,
		},
		{
			name: "the failed cluster gets time to terminate",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Now = late
				s.Checkpoint.GraceUntil = new(metav1.NewTime(late.Add(9 * time.Minute)))
				s.Cluster.Deleting = true
			}),
			rule: "WaitGone", verb: statemachine.Wait,
		},
		{
			name: "no extension before the intent to delete",
			observed: with(captured(), func(s *state.Observed) {
				s.Now = late
				s.ActiveSince = late
			}),
			rule: "ExpiredReversible", verb: statemachine.Persist, action: actionRecordOutcome,
		},
	}
}

// lateRefusalCases lists problems that would have refused the restore, but appeared after the capture.
func lateRefusalCases() []decideCase {
	return []decideCase{
		{
			name:     "it has run under another UID",
			observed: with(validRequest(), func(s *state.Observed) { s.Job.CopyOf = "u" }),
			rule:     "RefuseCopy", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonJobCopied,
		},
		{
			name:     "scaled to zero meanwhile",
			observed: with(captured(), func(s *state.Observed) { s.Checkpoint.Cluster = clusterWithoutReplicas() }),
			rule:     "AbortZeroReplicas", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonClusterParked,
		},
		{
			name: "just scaled to zero: captured first",
			observed: with(captured(), func(s *state.Observed) {
				s.Cluster.Replicas = 0
				s.Cluster.Captured = false
			}),
			rule: "Recapture", verb: statemachine.Persist, action: actionCapture,
		},
		{
			name: "scaled to zero just before the deletion",
			observed: with(deleteIntended(), func(s *state.Observed) {
				s.Cluster.Replicas = 0
				s.Cluster.Captured = false
			}),
			rule: "CancelDelete", verb: statemachine.Persist, action: actionCancelDelete,
		},
		{
			name:     "forced replace, meanwhile",
			observed: with(captured(), func(s *state.Observed) { s.Release.Unsafe = "force" }),
			rule:     "AbortUnsafeRelease", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonReleaseUnsafe,
		},
		{
			name: "moved to a release in another namespace",
			observed: with(captured(), func(s *state.Observed) {
				delete(s.Checkpoint.Steps, checkpoint.StepSuspend)
				s.Checkpoint.Release = nil
				s.Release = &observed.Release{Name: "etcd", ForeignRelease: "flux/etcd"}
			}),
			rule: "AbortForeignRelease", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonReleaseUnsafe,
		},
		{
			name: "the release labels of a failed cluster are ignored",
			observed: with(rollingBack(), func(s *state.Observed) {
				s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true}
				s.Checkpoint.Release = nil
				s.Release = &observed.Release{Name: "etcd", ForeignRelease: "flux/etcd"}
			}),
			rule: "Delete", verb: statemachine.Do, action: actionDelete,
		},
	}
}

func phaseOverwrittenCases() []decideCase {
	// overwritten returns the state after another client has set the phase to Failed.
	overwritten := func(s state.Observed) state.Observed {
		s.Job.Phase = phaseFailed
		s.Job.Reconciling = true
		return s
	}
	decidedOnly := with(withOutcome(goodOutcome), func(s *state.Observed) { s.Cluster.DeadlineRaised = false })
	return []decideCase{
		{
			name:     "waiting for the lock",
			observed: overwritten(with(validRequest(), func(s *state.Observed) { s.Lock = state.Lock{Ahead: "another job"} })),
			rule:     "PhaseOverwritten", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "about to start",
			observed: overwritten(validRequest()),
			rule:     "PhaseOverwritten", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "nothing is deleted yet",
			observed: overwritten(captured()),
			rule:     "AbortPhaseOverwritten", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "the deletion is recorded",
			observed: overwritten(deleteIntended()),
			rule:     "Delete", verb: statemachine.Do, action: actionDelete,
		},
		{
			name:     "the cluster is gone",
			observed: overwritten(clusterGone()),
			rule:     "Recreate", verb: statemachine.Do, action: actionRecreate,
		},
		{
			name:     "the cluster is back",
			observed: overwritten(healthyCluster()),
			rule:     "Healthy", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonSucceeded,
		},
		{
			name:     "the outcome is not carried out yet",
			observed: overwritten(decidedOnly),
			rule:     "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "conditions written by another client do not end it",
			observed: with(decidedOnly, func(s *state.Observed) {
				s.Job.Phase = phaseFailed
				s.Job.EndReason = "RestoreFailed"
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name:     "the checkpoint was deleted after the cluster",
			observed: overwritten(with(started(), func(s *state.Observed) { s.Job.Deleted = true })),
			rule:     "Capture", verb: statemachine.Persist, action: actionCapture,
		},
	}
}

func lostCheckpointCases() []decideCase {
	lost := with(finishedJob(phaseFailed, failedOutcome), func(s *state.Observed) {
		s.Checkpoint = nil
		s.Release = &observed.Release{Name: "etcd", Suspended: true, SuspendedByJob: true, Finalizer: true}
	})
	deleting := with(started(), func(s *state.Observed) {
		s.Cluster.Deleting = true
		s.Job.Deleted = true
	})
	return []decideCase{
		{
			name:     "the checkpoint was deleted after the cluster",
			observed: deleting,
			rule:     "AwaitPreviousCluster", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForDeletion,
		},
		{
			name: "a live restore does not start over",
			observed: with(started(), func(s *state.Observed) {
				s.Request.Live = true
				s.Job.HadCheckpoint = true
			}),
			rule: "CheckpointLost", verb: statemachine.Fail, action: "AbandonWrite", reason: backupsv1alpha1.ReasonWriteUnfinished,
		},
		{
			name: "the deletion hangs after the checkpoint was deleted",
			observed: with(deleting, func(s *state.Observed) {
				s.Now = now.Add(2 * time.Hour)
			}),
			rule: "RefuseDeletingCluster", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonClusterDeleting,
		},
		{
			name: "onto a cluster with data",
			observed: with(lost, func(s *state.Observed) {
				s.Cluster = &observed.Cluster{UID: "old", ClusterID: "a1"}
			}),
			rule: "ResumeOrphaned", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "no cluster",
			observed: with(lost, func(s *state.Observed) {
				s.Cluster = nil
			}),
			rule: "LeaveOrphaned", verb: statemachine.Do, action: actionLeaveSuspended,
		},
	}
}

func alreadyRunCases() []decideCase {
	alreadyRun := state.Observed{Now: now, Job: state.Job{Ran: true, EndMessage: "the original message"}}
	return []decideCase{
		{
			name: "it had succeeded",
			observed: with(alreadyRun, func(s *state.Observed) {
				s.Job.EndReason = "Succeeded"
				s.Job.Succeeded = true
			}),
			rule: "ResetPhase", verb: statemachine.Succeed, reason: "Succeeded",
		},
		{
			name: "it had failed",
			observed: with(alreadyRun, func(s *state.Observed) {
				s.Job.EndReason = "Incomplete"
			}),
			rule: "ResetPhase", verb: statemachine.Fail, reason: "Incomplete",
		},
		{
			name:     "the result is unknown",
			observed: alreadyRun,
			rule:     "ResetPhase", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonRunsOnce,
		},
		{
			name:     "an older version ended it after another client set the phase",
			observed: state.Observed{Now: now, Job: state.Job{Ran: true, Phase: phaseFailed, Reconciling: true, Deleted: true}},
			rule:     "ResetPhase", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonRunsOnce,
		},
		{
			name:     "it is being deleted",
			observed: state.Observed{Now: now, Job: state.Job{Ran: true, Deleting: true}},
			rule:     "Gone", verb: statemachine.Idle,
		},
	}
}

func historyCases() []decideCase {
	succeeded := with(withOutcome(goodOutcome), func(s *state.Observed) {
		s.Cluster.DeadlineRaised = false
		s.Cluster.RestoreListed = false
	})
	return []decideCase{
		{
			name:     "succeeded",
			observed: succeeded,
			rule:     "RecordHistory", verb: statemachine.Do, action: actionRecordHistory,
		},
		{
			name: "a failed restore is not recorded, so it can be repeated",
			observed: with(succeeded, func(s *state.Observed) {
				s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: "Incomplete"}
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "the job was recreated",
			observed: with(validRequest(), func(s *state.Observed) {
				s.Request.RestoredAt = now
			}),
			rule: "RefuseRestored", verb: statemachine.Fail, reason: backupsv1alpha1.ReasonAlreadyRestored,
		},
	}
}

// abortedByClusterDeletion returns a restore that should resume the release, while another client deletes the cluster.
func abortedByClusterDeletion() state.Observed {
	return with(captured(), func(s *state.Observed) {
		s.Checkpoint.SpecFrom = checkpoint.FromLive
		s.Lock.FenceMine = true
		s.Cluster.Deleting = true
		s.Checkpoint.Outcome = &state.Outcome{
			Resume: true, Reason: backupsv1alpha1.ReasonClusterDeleting, Message: "another client is deleting it",
		}
	})
}

func releaseCleanupCases() []decideCase {
	deleting := func(s *state.Observed) {
		s.Release.Deleting = true
		s.Release.Helm = "t/etcd"
		s.Release.UninstallTimeout = 5 * time.Minute
	}
	resumed := func(s *state.Observed) {
		deleting(s)
		s.Release.Suspended = false
		s.Release.SuspendedByJob = false
		s.Release.UninstallSince = now
	}
	checkpointKept := func(s *state.Observed) {
		s.Checkpoint.Outcome = &state.Outcome{Resume: true, KeepCheckpoint: true, Reason: "x", Message: "y"}
	}
	return []decideCase{
		{
			name:     "the checkpoint has the only copy of the spec",
			observed: abortedByClusterDeletion(),
			rule:     "KeepCheckpoint", verb: statemachine.Persist, action: actionKeepCheckpoint,
		},
		{
			name: "the cluster is gone",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				s.Cluster = nil
			}),
			rule: "KeepCheckpoint", verb: statemachine.Persist, action: actionKeepCheckpoint,
		},
		{
			name:     "the checkpoint is kept",
			observed: with(abortedByClusterDeletion(), checkpointKept),
			rule:     "LeaveSuspended", verb: statemachine.Do, action: actionLeaveSuspended,
		},
		{
			name: "the spec still exists at its source",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				s.Checkpoint.SpecFrom = checkpoint.FromBackup
			}),
			rule: "LeaveSuspended", verb: statemachine.Do, action: actionLeaveSuspended,
		},
		{
			name: "the application is being deleted",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				s.Release.Deleting = true
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name:     "Flux has not uninstalled it yet",
			observed: with(abortedByClusterDeletion(), deleting),
			rule:     "Uninstall", verb: statemachine.Do, action: actionUninstall,
		},
		{
			name: "resumed by another client",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				deleting(s)
				s.Release.Suspended = false
				s.Release.SuspendedByJob = false
			}),
			rule: "Uninstall", verb: statemachine.Do, action: actionUninstall,
		},
		{
			name: "the outcome left it suspended",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				deleting(s)
				s.Checkpoint.Outcome = &failedOutcome
			}),
			rule: "Uninstall", verb: statemachine.Do, action: actionUninstall,
		},
		{
			name: "the outcome left it suspended, and the namespace is terminating",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				s.Checkpoint.Outcome = &failedOutcome
				s.Namespace.Terminating = true
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "within the timeout",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				resumed(s)
				s.Release.UninstallSince = now.Add(-4 * time.Minute)
			}),
			rule: "AwaitUninstall", verb: statemachine.Wait,
		},
		{
			name: "after the timeout",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				resumed(s)
				s.Release.UninstallSince = now.Add(-5 * time.Minute)
			}),
			rule: "UninstallLeft", verb: statemachine.Persist, action: actionUninstallLeft,
		},
		{
			name: "the leftovers are recorded",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				resumed(s)
				s.Release.UninstallSince = now.Add(-time.Hour)
				s.Checkpoint.UninstallLeftovers = "x"
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "it is uninstalled",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				resumed(s)
				s.Release.Helm = ""
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "an administrator keeps it suspended",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				deleting(s)
				s.Release.SuspendedByJob = false
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name:     "the cluster stays",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) { s.Cluster.Deleting = false }),
			rule:     "Resume", verb: statemachine.Do, action: actionResume,
		},
		{
			name: "our finalizer is removed",
			observed: with(abortedByClusterDeletion(), func(s *state.Observed) {
				checkpointKept(s)
				s.Release.Finalizer = false
			}),
			rule: "Failed", verb: statemachine.Fail,
		},
	}
}

func waitingCases() []decideCase {
	waited := with(captured(), func(s *state.Observed) {
		s.Gates.Verified = false
		s.Working = true
		s.UnsavedWait = steps.MinRecordedWait
	})
	return []decideCase{
		{
			name:     "a long wait is recorded",
			observed: waited,
			rule:     "RecordWait", verb: statemachine.Persist, action: actionRecordWait,
		},
		{
			name: "a short wait is not recorded",
			observed: with(waited, func(s *state.Observed) {
				s.UnsavedWait--
			}),
			rule: "AwaitVerification", verb: statemachine.Wait,
		},
		{
			name: "waiting extends the deadline",
			observed: with(waited, func(s *state.Observed) {
				s.UnsavedWait = 0
				s.Checkpoint.WaitedSeconds = 24 * 3600
				s.Now = now.Add(24 * time.Hour)
			}),
			rule: "AwaitVerification", verb: statemachine.Wait,
		},
	}
}
