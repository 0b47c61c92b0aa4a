package restorejob

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func expiredIntentCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, change), verb, action, reason}
	}
	old := func(s *state.Observed) { s.Checkpoint.DeleteAt = now.Add(-replace.DeleteIntentTTL) }
	late := now.Add(2 * time.Hour)
	failed := func(s *state.Observed) { s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true} }
	leftovers := func(s *state.Observed) { s.Now, s.Leftovers = late, []string{"PersistentVolumeClaim data-x"} }
	return []decideCase{
		at("CancelDelete", "the controller was down", statemachine.Persist, actionCancelDelete, backupsv1alpha1.ReasonDeleting,
			deleteIntended(), old),
		at("CancelDelete", "the controller was down for hours", statemachine.Persist, actionCancelDelete, "", deleteIntended(),
			func(s *state.Observed) { s.Now, s.ActiveSince = late, late }),
		at("CancelDelete", "edited just before", statemachine.Persist, actionCancelDelete, "", deleteIntended(), func(s *state.Observed) {
			s.Cluster.Captured = false
		}),
		at("CancelDelete", "a short deadline", statemachine.Persist, actionCancelDelete, "", deleteIntended(), func(s *state.Observed) {
			s.Checkpoint.Timeout, s.Checkpoint.DeleteAt = 10*time.Second, now.Add(-11*time.Second)
		}),
		at("CancelDelete", "namespace terminating, nothing deleted yet", statemachine.Persist, actionCancelDelete, "", deleteIntended(),
			func(s *state.Observed) { s.Namespace.Terminating = true }),
		at("CancelDelete", "release being deleted, nothing deleted yet", statemachine.Persist, actionCancelDelete, "", deleteIntended(),
			func(s *state.Observed) { s.Release.Deleting = true }),
		at("CancelDelete", "before anything is suspended or fenced again", statemachine.Persist, actionCancelDelete, "", deleteIntended(),
			func(s *state.Observed) {
				old(s)
				s.Lock, s.Release.Suspended = state.Lock{}, false
			}),
		at("Delete", "the intent is fresh, although the deadline has just passed", statemachine.Do, actionDelete, "", deleteIntended(),
			func(s *state.Observed) {
				s.Job.StartedAt = now.Add(-time.Hour)
			}),
		at("WaitGone", "a deletion in progress cannot be cancelled", statemachine.Wait, "", "", deleteIntended(), func(s *state.Observed) {
			old(s)
			s.Cluster.Deleting = true
		}),
		at("Foreign", "a foreign cluster, whatever the intent's age", statemachine.Persist, actionRecordOutcome, "", deleteIntended(),
			func(s *state.Observed) {
				old(s)
				s.Cluster.UID = "x"
			}),
		at("WaitGone", "deleted at the last moment", statemachine.Wait, "", "", clusterGone(), func(s *state.Observed) {
			leftovers(s)
			s.Checkpoint.DeleteAt = late.Add(-state.GraceAfterRecreate + time.Second)
		}),
		at("ExpiredDeleting", "ten minutes later", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonDeadlineExceeded,
			clusterGone(), func(s *state.Observed) {
				leftovers(s)
				s.Checkpoint.DeleteAt = late.Add(-state.GraceAfterRecreate)
			}),
		at("ExtendDeadline", "a controller takes over late", statemachine.Persist, actionExtendDeadline, "", clusterGone(),
			func(s *state.Observed) {
				leftovers(s)
				s.ActiveSince = late.Add(-time.Minute)
			}),
		at("WaitGone", "the extension is recorded", statemachine.Wait, "", "", clusterGone(), func(s *state.Observed) {
			leftovers(s)
			s.Checkpoint.GraceUntil = late.Add(time.Minute)
		}),
		at("ExpiredDeleting", "the extension is granted only once", statemachine.Persist, actionRecordOutcome, "", clusterGone(),
			func(s *state.Observed) {
				leftovers(s)
				s.ActiveSince, s.Checkpoint.GraceUntil = late, late
			}),
		at("ExpiredDeleting", "no extension if the controller was running", statemachine.Persist, actionRecordOutcome, "", clusterGone(),
			func(s *state.Observed) {
				leftovers(s)
				s.ActiveSince = late.Add(-state.GraceAfterRecreate)
			}),
		at("ExtendDeadline", "a rollback that no controller ran for hours", statemachine.Persist, actionExtendDeadline, "", rollingBack(),
			func(s *state.Observed) {
				failed(s)
				s.Now, s.ActiveSince = late, late
			}),
		at("WaitGone", "the failed cluster gets time to terminate", statemachine.Wait, "", "", rollingBack(), func(s *state.Observed) {
			failed(s)
			s.Now, s.Checkpoint.GraceUntil, s.Cluster.Deleting = late, late.Add(9*time.Minute), true
		}),
		at("ExpiredReversible", "no extension before the intent to delete", statemachine.Persist, actionRecordOutcome, "", captured(),
			func(s *state.Observed) {
				s.Now, s.ActiveSince = late, late
			}),
	}
}

// lateRefusalCases lists problems that would have refused the restore, but appeared after the capture.
func lateRefusalCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, change), verb, action, reason}
	}
	return []decideCase{
		at("RefuseCopy", "it has run under another UID", statemachine.Fail, "", backupsv1alpha1.ReasonJobCopied, validRequest(),
			func(s *state.Observed) { s.Job.CopyOf = "u" }),
		at("AbortZeroReplicas", "scaled to zero meanwhile", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonClusterParked, captured(), func(s *state.Observed) { s.Checkpoint.ZeroReplicas = true }),
		at("Recapture", "just scaled to zero: captured first", statemachine.Persist, actionCapture, "", captured(),
			func(s *state.Observed) { s.Cluster.Replicas, s.Cluster.Captured = 0, false }),
		at("CancelDelete", "scaled to zero just before the deletion", statemachine.Persist, actionCancelDelete, "", deleteIntended(),
			func(s *state.Observed) { s.Cluster.Replicas, s.Cluster.Captured = 0, false }),
		at("AbortUnsafeRelease", "forced replace, meanwhile", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonReleaseUnsafe, captured(), func(s *state.Observed) { s.Release.Unsafe = "force" }),
		at("AbortForeignRelease", "moved to a release in another namespace", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonReleaseUnsafe, captured(), func(s *state.Observed) {
				s.Checkpoint.SuspendIntended, s.Checkpoint.HasRelease, s.Release = false, false,
					&observed.Release{Name: "etcd", ForeignRelease: "flux/etcd"}
			}),
		at("Delete", "the release labels of a failed cluster are ignored", statemachine.Do, actionDelete, "", rollingBack(),
			func(s *state.Observed) {
				s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true}
				s.Checkpoint.HasRelease, s.Release = false, &observed.Release{Name: "etcd", ForeignRelease: "flux/etcd"}
			}),
	}
}

func phaseOverwrittenCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		s := with(from, change)
		s.Job.Phase, s.Job.Reconciling = phaseFailed, true
		return decideCase{rule, name, s, verb, action, reason}
	}
	none := func(*state.Observed) {}
	decidedOnly := with(withOutcome(goodOutcome), func(s *state.Observed) { s.Cluster.DeadlineRaised = false })
	return []decideCase{
		at("PhaseOverwritten", "waiting for the lock", statemachine.Fail, "", backupsv1alpha1.ReasonAborted, validRequest(),
			func(s *state.Observed) { s.Lock = state.Lock{Ahead: "another job"} }),
		at("PhaseOverwritten", "about to start", statemachine.Fail, "", backupsv1alpha1.ReasonAborted, validRequest(), none),
		at("AbortPhaseOverwritten", "nothing is deleted yet", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted,
			captured(), none),
		at("Delete", "the deletion is recorded", statemachine.Do, actionDelete, "", deleteIntended(), none),
		at("Recreate", "the cluster is gone", statemachine.Do, actionRecreate, "", clusterGone(), none),
		at("Healthy", "the cluster is back", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonSucceeded, healthyCluster(),
			none),
		at("Resume", "the outcome is not carried out yet", statemachine.Do, actionResume, "", decidedOnly, none),
		{"Resume", "conditions written by another client do not end it", with(decidedOnly, func(s *state.Observed) {
			s.Job.Phase, s.Job.EndReason = phaseFailed, "RestoreFailed"
		}), statemachine.Do, actionResume, ""},
		at("Capture", "the checkpoint was deleted after the cluster", statemachine.Persist, actionCapture, "", started(),
			func(s *state.Observed) { s.Job.Deleted = true }),
	}
}

func lostCheckpointCases() []decideCase {
	lost := with(finishedJob(phaseFailed, failedOutcome), func(s *state.Observed) {
		s.Checkpoint, s.Release = nil, &observed.Release{Name: "etcd", Suspended: true, SuspendedByJob: true, Finalizer: true}
	})
	deleting := with(started(), func(s *state.Observed) { s.Cluster.Deleting, s.Job.Deleted = true, true })
	return []decideCase{
		{
			"AwaitPreviousCluster", "the checkpoint was deleted after the cluster", deleting, statemachine.Wait, "",
			backupsv1alpha1.ReasonWaitingForDeletion,
		},
		{"RefuseDeletingCluster", "the deletion hangs after the checkpoint was deleted", with(deleting, func(s *state.Observed) {
			s.Now = now.Add(2 * time.Hour)
		}), statemachine.Fail, "", backupsv1alpha1.ReasonClusterDeleting},
		{"ResumeOrphaned", "onto a cluster with data", with(lost, func(s *state.Observed) {
			s.Cluster = &observed.Cluster{UID: "old", ClusterID: "a1"}
		}), statemachine.Do, actionResume, ""},
		{"LeaveOrphaned", "no cluster", with(lost, func(s *state.Observed) {
			s.Cluster = nil
		}), statemachine.Do, actionLeaveSuspended, ""},
	}
}

func alreadyRunCases() []decideCase {
	ran := func(name, endReason string, succeeded bool, verb statemachine.Verb, reason string) decideCase {
		s := state.Observed{Now: now, Job: state.Job{Ran: true, EndReason: endReason, Succeeded: succeeded, EndMessage: "the original message"}}
		return decideCase{"ResetPhase", name, s, verb, "", reason}
	}
	return []decideCase{
		ran("it had succeeded", "Succeeded", true, statemachine.Succeed, "Succeeded"),
		ran("it had failed", "Incomplete", false, statemachine.Fail, "Incomplete"),
		ran("the result is unknown", "", false, statemachine.Fail, backupsv1alpha1.ReasonRunsOnce),
		{
			"ResetPhase", "an older version ended it after another client set the phase",
			state.Observed{Now: now, Job: state.Job{Ran: true, Phase: phaseFailed, Reconciling: true, Deleted: true}}, statemachine.Fail, "",
			backupsv1alpha1.ReasonRunsOnce,
		},
		{"Gone", "it is being deleted", state.Observed{Now: now, Job: state.Job{Ran: true, Deleting: true}}, statemachine.Idle, "", ""},
	}
}

func historyCases() []decideCase {
	succeeded := with(withOutcome(goodOutcome), func(s *state.Observed) { s.Cluster.DeadlineRaised, s.Cluster.RestoreListed = false, false })
	return []decideCase{
		{"RecordHistory", "succeeded", succeeded, statemachine.Do, actionRecordHistory, ""},
		{"Resume", "a failed restore is not recorded, so it can be repeated", with(succeeded, func(s *state.Observed) {
			s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: "Incomplete"}
		}), statemachine.Do, actionResume, ""},
		{"RefuseRestored", "the job was recreated", with(validRequest(), func(s *state.Observed) {
			s.Request.RestoredAt = now
		}), statemachine.Fail, "", backupsv1alpha1.ReasonAlreadyRestored},
	}
}

// abortedByClusterDeletion returns a restore that should resume the release, while another client deletes the cluster.
func abortedByClusterDeletion() state.Observed {
	return with(captured(), func(s *state.Observed) {
		s.Checkpoint.FromLive, s.Lock.FenceMine, s.Cluster.Deleting = true, true, true
		s.Checkpoint.Outcome = &state.Outcome{
			Resume: true, Reason: backupsv1alpha1.ReasonClusterDeleting, Message: "another client is deleting it",
		}
	})
}

func releaseCleanupCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(abortedByClusterDeletion(), change), verb, action, ""}
	}
	deleting := func(s *state.Observed) {
		s.Release.Deleting, s.Release.Helm, s.Release.UninstallTimeout = true, "t/etcd", 5*time.Minute
	}
	resumed := func(s *state.Observed) {
		deleting(s)
		s.Release.Suspended, s.Release.SuspendedByJob, s.Release.UninstallSince = false, false, now
	}
	kept := func(s *state.Observed) {
		s.Checkpoint.Outcome = &state.Outcome{Resume: true, KeepCheckpoint: true, Reason: "x", Message: "y"}
	}
	return []decideCase{
		at("KeepCheckpoint", "the checkpoint has the only copy of the spec", statemachine.Persist, actionKeepCheckpoint,
			func(*state.Observed) {}),
		at("KeepCheckpoint", "the cluster is gone", statemachine.Persist, actionKeepCheckpoint, func(s *state.Observed) {
			s.Cluster = nil
		}),
		at("LeaveSuspended", "the checkpoint is kept", statemachine.Do, actionLeaveSuspended, kept),
		at("LeaveSuspended", "the spec still exists at its source", statemachine.Do, actionLeaveSuspended, func(s *state.Observed) {
			s.Checkpoint.FromLive = false
		}),
		at("Resume", "the application is being deleted", statemachine.Do, actionResume, func(s *state.Observed) {
			s.Release.Deleting = true
		}),
		at("Uninstall", "Flux has not uninstalled it yet", statemachine.Do, actionUninstall, deleting),
		at("Uninstall", "resumed by another client", statemachine.Do, actionUninstall, func(s *state.Observed) {
			deleting(s)
			s.Release.Suspended, s.Release.SuspendedByJob = false, false
		}),
		at("Uninstall", "the outcome left it suspended", statemachine.Do, actionUninstall, func(s *state.Observed) {
			deleting(s)
			s.Checkpoint.Outcome = &failedOutcome
		}),
		at("Resume", "the outcome left it suspended, and the namespace is terminating", statemachine.Do, actionResume,
			func(s *state.Observed) { s.Checkpoint.Outcome, s.Namespace.Terminating = &failedOutcome, true }),
		at("AwaitUninstall", "within the timeout", statemachine.Wait, "", func(s *state.Observed) {
			resumed(s)
			s.Release.UninstallSince = now.Add(-4 * time.Minute)
		}),
		at("UninstallLeft", "after the timeout", statemachine.Persist, actionUninstallLeft, func(s *state.Observed) {
			resumed(s)
			s.Release.UninstallSince = now.Add(-5 * time.Minute)
		}),
		at("Resume", "the leftovers are recorded", statemachine.Do, actionResume, func(s *state.Observed) {
			resumed(s)
			s.Release.UninstallSince, s.Checkpoint.UninstallNote = now.Add(-time.Hour), "x"
		}),
		at("Resume", "it is uninstalled", statemachine.Do, actionResume, func(s *state.Observed) { resumed(s); s.Release.Helm = "" }),
		at("Resume", "an administrator keeps it suspended", statemachine.Do, actionResume, func(s *state.Observed) {
			deleting(s)
			s.Release.SuspendedByJob = false
		}),
		at("Resume", "the cluster stays", statemachine.Do, actionResume, func(s *state.Observed) { s.Cluster.Deleting = false }),
		at("Failed", "our finalizer is removed", statemachine.Fail, "", func(s *state.Observed) { kept(s); s.Release.Finalizer = false }),
	}
}

func waitingCases() []decideCase {
	waited := with(captured(), func(s *state.Observed) {
		s.Gates.Verified, s.Working, s.Checkpoint.UnsavedWait = false, true, steps.MinRecordedWait
	})
	return []decideCase{
		{"RecordWait", "a long wait is recorded", waited, statemachine.Persist, actionRecordWait, ""},
		{"AwaitVerification", "a short wait is not recorded", with(waited, func(s *state.Observed) {
			s.Checkpoint.UnsavedWait--
		}), statemachine.Wait, "", ""},
		{"AwaitVerification", "waiting extends the deadline", with(waited, func(s *state.Observed) {
			s.Checkpoint.UnsavedWait, s.Checkpoint.Waited, s.Now = 0, 24*time.Hour, now.Add(24*time.Hour)
		}), statemachine.Wait, "", ""},
	}
}
