package restorejob

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/steps"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

func finalCases() []decideCase {
	settled := with(withOutcome(goodOutcome), func(s *state.Observed) { s.Cluster.DeadlineRaised = false })
	settled.APIServers = state.APIServers{Listed: true, Reported: true}
	fenced := with(settled, func(s *state.Observed) { s.Release = &observed.Release{Name: "etcd"} })
	resumed := with(fenced, func(s *state.Observed) { s.Lock.Fence = false })
	return []decideCase{
		{"Finished", "terminal", with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
			s.Job.Finalizer = false
		}), statemachine.Idle, "", ""},
		{
			"Finished", "terminal, with another driver's finalizer on a job that is not deleted",
			with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Job.Finalizer = false
				s.Job.CozystackFinalizer = true
			}), statemachine.Idle, "", "",
		},
		{"DeleteStaged", "the staged snapshot is no longer needed", with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
			s.Checkpoint.StagedKey = "p/x.prepared-1.db"
		}), statemachine.Do, actionDeleteStaged, ""},
		{"DeleteStaged", "the cluster starts from another object", with(finishedJob(phaseFailed, failedOutcome), func(s *state.Observed) {
			s.Checkpoint.StagedKey, s.Cluster.SourceKey, s.Cluster.ClusterID = "p/x.prepared-1.db", "p/x.db", ""
		}), statemachine.Do, actionDeleteStaged, ""},
		{"RemoveFinalizer", "a seed may still read the staged snapshot", with(finishedJob(phaseFailed, failedOutcome), func(s *state.Observed) {
			s.Checkpoint.StagedKey, s.Cluster.SourceKey, s.Cluster.ClusterID = "p/x.prepared-1.db", "p/x.prepared-1.db", ""
		}), statemachine.Do, actionRemoveFinalizer, ""},
		{"DeleteSuperseded", "succeeded from an older checkpoint", with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
			s.Checkpoint.Superseded = "restore-x"
		}), statemachine.Do, actionDeleteSuperseded, ""},
		{"DeleteCheckpoint", "succeeded", finishedJob(phaseSucceeded, goodOutcome), statemachine.Do, actionDeleteCheckpoint, ""},
		{
			"DeleteCheckpoint", "a failed restore keeps the older checkpoint",
			with(finishedJob(phaseFailed, state.Outcome{Resume: true}), func(s *state.Observed) {
				s.Checkpoint.Superseded = "restore-x"
			}), statemachine.Do, actionDeleteCheckpoint, "",
		},
		{"RemoveFinalizer", "the checkpoint is kept", finishedJob(phaseFailed, failedOutcome), statemachine.Do, actionRemoveFinalizer, ""},
		{"RemoveFinalizer", "the checkpoint is gone", with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
			s.Checkpoint, s.Release = nil, nil
		}), statemachine.Do, actionRemoveFinalizer, ""},
		{"RemoveFinalizer", "only the built-in driver's finalizer is left",
			with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Checkpoint, s.Release, s.Job.Finalizer, s.Job.Deleting, s.Job.CozystackFinalizer = nil, nil, false, true, true
			}), statemachine.Do, actionRemoveFinalizer, ""},
		{"Gone", "deleted, without finalizers", with(validRequest(), func(s *state.Observed) {
			s.Job.Deleting, s.Job.Finalizer, s.Lock.Mine = true, false, false
		}), statemachine.Idle, "", ""},
		{"ResetProgressDeadline", "deadline first", withOutcome(goodOutcome), statemachine.Do, actionResetProgressDeadline, ""},
		{"ResetFieldOwnersAgain", "then ownership", with(settled, func(s *state.Observed) {
			s.Cluster.FieldsOwned = false
		}), statemachine.Do, actionResetFieldOwners, ""},
		{"Resume", "then the release", settled, statemachine.Do, actionResume, backupsv1alpha1.ReasonResuming},
		{"Resume", "only our annotation is left", with(settled, func(s *state.Observed) {
			s.Release.Finalizer = false
		}), statemachine.Do, actionResume, ""},
		{"Resume", "only our finalizer is left", with(settled, func(s *state.Observed) {
			s.Release.SuspendedByJob = false
		}), statemachine.Do, actionResume, ""},
		{"LeaveSuspended", "the restored cluster is being deleted", with(withOutcome(goodOutcome), func(s *state.Observed) {
			s.Cluster.Deleting = true
		}), statemachine.Do, actionLeaveSuspended, ""},
		{"LeaveSuspended", "no cluster: resuming would create an empty one", with(settled, func(s *state.Observed) {
			s.Cluster = nil
		}), statemachine.Do, actionLeaveSuspended, ""},
		{"LeaveSuspended", "the live cluster never got an ID", with(settled, func(s *state.Observed) {
			s.Cluster.ClusterID = ""
		}), statemachine.Do, actionLeaveSuspended, ""},
		{"Resume", "no cluster, but the release is being deleted", with(settled, func(s *state.Observed) {
			s.Cluster, s.Release.Deleting = nil, true
		}), statemachine.Do, actionResume, ""},
		{"LeaveSuspended", "no cluster with a cluster ID", with(settled, func(s *state.Observed) {
			s.Checkpoint.Outcome = &failedOutcome
		}), statemachine.Do, actionLeaveSuspended, ""},
		{"Succeeded", "everything is done", resumed, statemachine.Succeed, "", backupsv1alpha1.ReasonSucceeded},
		{"Succeeded", "without a release", with(resumed, func(s *state.Observed) {
			s.Release, s.Checkpoint.HasRelease = nil, false
		}), statemachine.Succeed, "", ""},
		{"Failed", "the outcome is a failure", with(resumed, func(s *state.Observed) {
			s.Checkpoint.Outcome = &failedOutcome
			s.Release.Suspended, s.Release.SuspendedByJob = true, true
		}), statemachine.Fail, "", backupsv1alpha1.ReasonBootstrapFailed},
		{"Failed", "without a release", with(resumed, func(s *state.Observed) {
			s.Checkpoint.Outcome, s.Checkpoint.HasRelease, s.Release = &failedOutcome, false, nil
		}), statemachine.Fail, "", ""},
	}
}

func untouchedCases() []decideCase {
	refuse := func(rule, name, reason string, change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(validRequest(), change), statemachine.Fail, "", reason}
	}
	return []decideCase{
		{"DeletedUntouched", "deleted with our finalizer", with(started(), func(s *state.Observed) {
			s.Job.Deleting, s.Lock.Mine = true, false
		}), statemachine.Do, actionRemoveFinalizer, ""},
		refuse("RefuseOptions", "bad option", "x", func(s *state.Observed) {
			s.Request.Options = &observed.Problem{Reason: "x", Message: "y"}
		}),
		refuse("RefuseNoBackup", "no Backup", backupsv1alpha1.ReasonBackupNotFound, func(s *state.Observed) { s.Request.Backup = nil }),
		refuse("RefuseDeletingBackup", "Backup being deleted", backupsv1alpha1.ReasonBackupNotReady, func(s *state.Observed) {
			s.Request.Backup.Deleting = true
		}),
		refuse("RefuseUnreadyBackup", "Backup pending", backupsv1alpha1.ReasonBackupNotReady, func(s *state.Observed) {
			s.Request.Backup.Phase = backupsv1alpha1.BackupPending
		}),
		refuse("RefuseTarget", "another target", backupsv1alpha1.ReasonTargetUnsupported, func(s *state.Observed) {
			s.Request.Target = "apps.cozystack.io/Etcd/other"
		}),
		refuse("RefuseKind", "another kind", backupsv1alpha1.ReasonApplicationUnsupported, func(s *state.Observed) {
			s.Request.Backup.Etcd = false
		}),
		refuse("RefuseSource", "untrusted location", "m", func(s *state.Observed) {
			s.Request.Source = &observed.Problem{Reason: "m", Message: "y"}
		}),
		refuse("RefuseNamespace", "namespace terminating", backupsv1alpha1.ReasonAborted, func(s *state.Observed) {
			s.Namespace.Terminating = true
		}),
		refuse("RefuseDeletingCluster", "cluster being deleted", backupsv1alpha1.ReasonClusterDeleting, func(s *state.Observed) {
			s.Cluster.Deleting = true
		}),
		refuse("RefuseDeletingRelease", "release being deleted", backupsv1alpha1.ReasonClusterDeleting, func(s *state.Observed) {
			s.Release.Deleting = true
		}),
		refuse("RefuseForeignRelease", "release of another namespace", backupsv1alpha1.ReasonReleaseUnsafe, func(s *state.Observed) {
			s.Release.ForeignRelease = "flux/etcd"
		}),
		refuse("RefuseUnsafeRelease", "forced replace", backupsv1alpha1.ReasonReleaseUnsafe, func(s *state.Observed) {
			s.Release.Unsafe = "force"
		}),
		refuse("RefuseNoSpec", "no spec anywhere", backupsv1alpha1.ReasonSpecUnavailable, func(s *state.Observed) {
			s.Request.SpecFrom, s.Cluster = "", nil
		}),
		refuse("RefuseZeroReplicas", "scaled to zero", backupsv1alpha1.ReasonClusterParked, func(s *state.Observed) { s.Request.Replicas = 0 }),
		refuse("RefuseVersion", "another minor", backupsv1alpha1.ReasonVersionUnsupported, func(s *state.Observed) {
			s.Request.Version = "3.5.21"
		}),
		refuse("RefuseVersion", "a minor with the same prefix", backupsv1alpha1.ReasonVersionUnsupported, func(s *state.Observed) {
			s.Request.Version = "3.60.1"
		}),
		{"Start", "valid", validRequest(), statemachine.Persist, actionStart, backupsv1alpha1.ReasonProgressing},
		{"Start", "valid without release or cluster", with(validRequest(), func(s *state.Observed) {
			s.Release, s.Cluster = nil, nil
		}), statemachine.Persist, actionStart, ""},
		{"Start", "an explicit target that is the same", with(validRequest(), func(s *state.Observed) {
			s.Request.Target = s.Request.Backup.Application
		}), statemachine.Persist, actionStart, ""},
		{"ExpiredUntouched", "deadline exceeded", with(started(), func(s *state.Observed) {
			s.Now = now.Add(2 * time.Hour)
		}), statemachine.Fail, "", backupsv1alpha1.ReasonDeadlineExceeded},
		{"Capture", "lock held", started(), statemachine.Persist, actionCapture, backupsv1alpha1.ReasonCapturing},
	}
}

func reversibleCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(captured(), change), verb, action, reason}
	}
	fresh := func(s *state.Observed) {
		s.Checkpoint.SuspendIntended, s.Checkpoint.HasRelease, s.Release = false, false, &observed.Release{Name: "etcd"}
	}
	return []decideCase{
		at("Abort", "deleted before the deletion", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted,
			func(s *state.Observed) { s.Job.Deleting = true }),
		at("AbortNamespace", "namespace terminating", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted,
			func(s *state.Observed) { s.Namespace.Terminating = true }),
		at("AbortRelease", "release being deleted", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted,
			func(s *state.Observed) { s.Release.Deleting = true }),
		at("AbortRelease", "release is gone", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted,
			func(s *state.Observed) { s.Release = nil }),
		at("AbortCluster", "another client deletes the cluster", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonClusterDeleting, func(s *state.Observed) { s.Cluster.Deleting = true }),
		at("ScratchBusy", "clients are stopped", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonWaitingForSlot,
			func(s *state.Observed) {
				s.Checkpoint.RequireUnmodified, s.Checkpoint.Waited = true, steps.MaxUnwrittenWait
			}),
		at("ExpiredReversible", "deadline exceeded", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonDeadlineExceeded,
			func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }),
		at("Recapture", "edited since", statemachine.Persist, actionCapture, backupsv1alpha1.ReasonCapturing, func(s *state.Observed) {
			s.Cluster.Captured = false
		}),
		at("Recapture", "another cluster", statemachine.Persist, actionCapture, "", func(s *state.Observed) { s.Cluster.UID = "other" }),
		at("Recapture", "the cluster vanished", statemachine.Persist, actionCapture, "", func(s *state.Observed) { s.Cluster = nil }),
		at("ShowCaptured", "digest not shown", statemachine.Persist, actionShowCaptured, backupsv1alpha1.ReasonCapturing,
			func(s *state.Observed) { s.Job.CapturedDigest = "old" }),
		at("VerifySnapshot", "not verified", statemachine.Do, actionVerifySnapshot, "", func(s *state.Observed) {
			s.Gates.Verified = false
		}),
		at("AwaitVerification", "verification in progress", statemachine.Wait, "", backupsv1alpha1.ReasonProving, func(s *state.Observed) {
			s.Gates.Verified, s.Working = false, true
		}),
		at("ChecksFailed", "the snapshot does not fit", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonQuotaTooSmall,
			func(s *state.Observed) {
				s.Refusal = &observed.Problem{Reason: backupsv1alpha1.ReasonQuotaTooSmall, Message: "9 bytes and 8"}
			}),
		at("PlanStaging", "staging is not planned", statemachine.Persist, actionPlanStaging, backupsv1alpha1.ReasonPreparing,
			func(s *state.Observed) { s.Checkpoint.StagedKey, s.Gates.Staged = "", false }),
		at("AwaitStaging", "staging in progress", statemachine.Wait, "", backupsv1alpha1.ReasonPreparing, func(s *state.Observed) {
			s.Gates.Staged, s.Working = false, true
		}),
		at("Stage", "not staged", statemachine.Do, actionStage, "", func(s *state.Observed) { s.Gates.Staged = false }),
		at("BeginSuspend", "before the suspension", statemachine.Persist, actionBeginSuspend, backupsv1alpha1.ReasonSuspending, fresh),
		at("Suspend", "resumed by another client", statemachine.Do, actionSuspend, "", func(s *state.Observed) {
			s.Release.Suspended = false
		}),
		at("Suspend", "finalizer lost", statemachine.Do, actionSuspend, "", func(s *state.Observed) { s.Release.Finalizer = false }),
		at("Suspend", "annotation lost", statemachine.Do, actionSuspend, "", func(s *state.Observed) { s.Release.SuspendedByJob = false }),
		at("WaitIdle", "a Helm action is in progress", statemachine.Wait, "", backupsv1alpha1.ReasonSuspending, func(s *state.Observed) {
			s.Release.Busy = true
		}),
		at("Fence", "fence", statemachine.Do, actionFence, "", func(s *state.Observed) { s.Lock.Fenced, s.Gates.Fenced = false, false }),
		at("BeginDelete", "all preconditions hold", statemachine.Persist, actionBeginDelete, backupsv1alpha1.ReasonDeleting,
			func(*state.Observed) {}),
		at("BeginDelete", "an administrator's suspension needs no annotation", statemachine.Persist, actionBeginDelete, "",
			func(s *state.Observed) { s.Release.SuspendedByJob = false; s.Checkpoint.WasSuspended = true }),
		at("BeginDelete", "no release at all", statemachine.Persist, actionBeginDelete, "", func(s *state.Observed) {
			s.Release = nil
			s.Checkpoint.HasRelease = false
		}),
		at("BeginDelete", "no cluster at all", statemachine.Persist, actionBeginDelete, "", func(s *state.Observed) {
			s.Cluster = nil
			s.Checkpoint.OldUID = ""
		}),
	}
}

func deletedCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, change), verb, action, reason}
	}
	late := now.Add(2 * time.Hour)
	return []decideCase{
		{"NoCheckpoint", "neither request nor checkpoint", state.Observed{Now: now}, statemachine.Wait, "", ""},
		at("GiveUp", "namespace terminating", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted, clusterGone(),
			func(s *state.Observed) { s.Namespace.Terminating = true }),
		at("GiveUp", "release being deleted", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted, clusterGone(),
			func(s *state.Observed) { s.Release.Deleting = true }),
		at("GiveUp", "release is gone", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted, clusterGone(),
			func(s *state.Observed) { s.Release = nil }),
		at("SuspendAgain", "resumed by another client", statemachine.Do, actionSuspend, "", clusterGone(), func(s *state.Observed) {
			s.Release.Suspended = false
		}),
		at("Delete", "the intent is recorded", statemachine.Do, actionDelete, backupsv1alpha1.ReasonDeleting, deleteIntended(),
			func(*state.Observed) {}),
		at("Delete", "deleting the job changes nothing", statemachine.Do, actionDelete, "", deleteIntended(), func(s *state.Observed) {
			s.Job.Deleting = true
		}),
		at("Foreign", "created by another client", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonForeignCluster,
			deleteIntended(), func(s *state.Observed) { s.Cluster.UID = "x" }),
		at("ExpiredDeleting", "the deletion hangs", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonDeadlineExceeded,
			deleteIntended(), func(s *state.Observed) { s.Cluster.Deleting = true; s.Now = late }),
		at("ExpiredDeleting", "leftovers remain", statemachine.Persist, actionRecordOutcome, "", clusterGone(), func(s *state.Observed) {
			s.Leftovers = []string{"PVC x"}
			s.Now = late
		}),
		at("WaitGone", "held by a finalizer", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, deleteIntended(),
			func(s *state.Observed) { s.Cluster.Deleting = true; s.Cluster.Finalizers = []string{"hold"} }),
		at("WaitGone", "leftovers", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, clusterGone(), func(s *state.Observed) {
			s.Leftovers = []string{"PersistentVolumeClaim data-x"}
		}),
		at("WaitGone", "the recreated cluster is being deleted", statemachine.Wait, "", "", healthyCluster(), func(s *state.Observed) {
			s.Cluster.Deleting = true
		}),
		at("ShowDeleted", "gone, but not in the status yet", statemachine.Persist, actionShowDeleted, "", clusterGone(),
			func(s *state.Observed) { s.Job.Deleted = false }),
		at("Recreate", "gone", statemachine.Do, actionRecreate, backupsv1alpha1.ReasonRecreating, clusterGone(), func(*state.Observed) {}),
		at("Recreate", "long after the deadline", statemachine.Do, actionRecreate, "", clusterGone(), func(s *state.Observed) {
			s.Now = now.Add(24 * time.Hour)
		}),
		at("ResetFieldOwners", "recreated", statemachine.Do, actionResetFieldOwners, "", healthyCluster(), func(s *state.Observed) {
			s.Cluster.FieldsOwned = false
		}),
		at("BootstrapFailed", "the operator gave up", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonBootstrapFailed,
			healthyCluster(), func(s *state.Observed) {
				s.Cluster.BootstrapFailed, s.Cluster.ClusterID, s.Cluster.Reconciled = "late", "", false
			}),
		at("Healthy", "all members healthy", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonSucceeded, healthyCluster(),
			func(*state.Observed) {}),
		at("Healthy", "healthy at the deadline", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonSucceeded,
			healthyCluster(), func(s *state.Observed) { s.Now = late }),
		at("ExpiredNoQuorum", "no quorum", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonDeadlineExceeded,
			healthyCluster(), func(s *state.Observed) { s.Now = late; s.Cluster.ClusterID = ""; s.Members = nil }),
		at("ExpiredMismatch", "wrong data", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonDataMismatch,
			healthyCluster(), func(s *state.Observed) { s.Now = late; s.Members[2].Etcd.Hash = 8 }),
		at("ExpiredIncomplete", "slow", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonIncomplete, healthyCluster(),
			func(s *state.Observed) { s.Now = late; s.Members = s.Members[:1]; s.Cluster.Reconciled = false }),
		at("ExpiredIncomplete", "a missing answer is not a mismatch", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonIncomplete, healthyCluster(), func(s *state.Observed) {
				s.Now = late
				s.Members[1].Etcd = observed.MemberStatus{Queried: true, Error: "refused"}
			}),
		at("CheckMembers", "members differ", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, healthyCluster(), func(s *state.Observed) {
			s.Members[1].Etcd.Hash = 8
		}),
		at("WaitServing", "first member is up", statemachine.Wait, "", "", healthyCluster(), func(s *state.Observed) {
			s.Members = s.Members[:1]
			s.Cluster.Reconciled = false
		}),
		at("WaitMembers", "already serving", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForMembers, healthyCluster(),
			func(s *state.Observed) {
				s.Members, s.Cluster.Reconciled, s.Job.Serving = s.Members[:1], false, true
			}),
		at("WaitMembers", "no member is up", statemachine.Wait, "", "", healthyCluster(), func(s *state.Observed) {
			s.Members, s.Cluster.ClusterID = nil, ""
		}),
	}
}

// memberCases lists the conditions that each keep a restore from succeeding.
func memberCases() []decideCase {
	not := func(rule, name string, change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(healthyCluster(), change), statemachine.Wait, "", ""}
	}
	each := func(change func(*observed.Member)) func(*state.Observed) {
		return func(s *state.Observed) { change(&s.Members[1]) }
	}
	return []decideCase{
		not("WaitServing", "an older generation", func(s *state.Observed) { s.Cluster.Reconciled = false }),
		not("WaitServing", "too few ready members", func(s *state.Observed) { s.Cluster.ReadyMembers = 2 }),
		not("WaitServing", "one member missing", func(s *state.Observed) { s.Members = s.Members[:2] }),
		not("WaitServing", "one member too many", func(s *state.Observed) { s.Members = append(s.Members, member("m4")) }),
		not("WaitServing", "a member not ready", each(func(m *observed.Member) { m.Ready = false })),
		not("WaitServing", "a learner in its EtcdMember", each(func(m *observed.Member) { m.Voter = false })),
		not("WaitServing", "scaled to zero meanwhile", func(s *state.Observed) {
			s.Cluster.Replicas, s.Cluster.ReadyMembers, s.Members = 0, 0, []observed.Member{member("m1")}
		}),
		not("CheckMembers", "a learner in its etcd status", each(func(m *observed.Member) { m.Etcd.Learner = true })),
		not("CheckMembers", "an older revision", each(func(m *observed.Member) { m.Etcd.Revision = 9 })),
		not("CheckMembers", "keys missing", each(func(m *observed.Member) { m.Etcd.Keys, m.Etcd.KeysKnown = 3, true })),
		not("CheckMembers", "an alarm", each(fillToQuota)),
		not("CheckMembers", "two alarms", each(func(m *observed.Member) {
			m.Etcd.Alarms, m.Etcd.DBSize = []string{"memberID:1 alarm:NOSPACE ", "memberID:1 alarm:CORRUPT "}, 5
		})),
		not("CheckMembers", "another cluster", each(func(m *observed.Member) { m.Etcd.ClusterID = "c3" })),
		not("CheckMembers", "the previous cluster", each(func(m *observed.Member) { m.Etcd.ClusterID = "a1" })),
		not("CheckMembers", "hash unknown", each(func(m *observed.Member) { m.Etcd.HashKnown = false })),
		not("CheckMembers", "not queried", each(func(m *observed.Member) { m.Etcd = observed.MemberStatus{} })),
		not("CheckMembers", "no answer", each(func(m *observed.Member) { m.Etcd.Error = "refused" })),
	}
}
