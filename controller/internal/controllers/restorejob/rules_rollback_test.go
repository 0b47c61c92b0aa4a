package restorejob

import (
	"time"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

var (
	healthy    = quorum.Verdict{ReadyVoters: 3, Voters: 3, Needed: 2}
	quorumLost = quorum.Verdict{ReadyVoters: 1, Voters: 3, Needed: 2}
)

// safetyPending returns the state in which only the safety snapshot is missing.
func safetyPending() state.Observed {
	s := captured()
	s.Gates.SafetyCopied, s.Quorum = false, healthy
	return s
}

func safetyPlanned() state.Observed {
	s := safetyPending()
	s.Safety = state.Safety{Decided: true, Name: "again-1", Backup: "again"}
	return s
}

func safetyStored() state.Observed {
	s := safetyPlanned()
	s.Safety.Exists, s.Safety.Complete, s.Safety.Stored = true, true, true
	return s
}

func safetyCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, change), verb, action, reason}
	}
	kept := func(s *state.Observed) { s.Safety.Key = "p/s.prepared-1.db" }
	return []decideCase{
		at("AwaitQuorum", "a brief loss of quorum", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForQuorum, safetyPending(),
			func(s *state.Observed) {
				s.Quorum, s.Job.StartedAt = quorumLost, now.Add(-time.Second)
			}),
		at("AwaitQuorum", "a brief loss of quorum after a long verification", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForQuorum,
			safetyPending(), func(s *state.Observed) {
				s.Quorum = quorumLost
				s.Quorum.LostAt = now.Add(-time.Second)
			}),
		at("SkipSafety", "no quorum, and the operator's clock is ahead", statemachine.Persist, actionSkipSafety, "", safetyPending(),
			func(s *state.Observed) {
				s.Quorum = quorumLost
				s.Quorum.LostAt = now.Add(time.Hour)
			}),
		at("SkipSafety", "no quorum", statemachine.Persist, actionSkipSafety, backupsv1alpha1.ReasonSafetySnapshotSkipped,
			safetyPending(), func(s *state.Observed) { s.Quorum = quorumLost }),
		at("SkipSafety", "no cluster", statemachine.Persist, actionSkipSafety, "", safetyPending(), func(s *state.Observed) {
			s.Cluster, s.Checkpoint.OldUID, s.Job.StartedAt = nil, "", now.Add(-time.Second)
		}),
		at("PlanSafety", "healthy", statemachine.Persist, actionPlanSafety, "", safetyPending(), func(*state.Observed) {}),
		at("PlanSafety", "healthy right after the start", statemachine.Persist, actionPlanSafety, "", safetyPending(),
			func(s *state.Observed) { s.Job.StartedAt = now.Add(-time.Second) }),
		at("SafetyFailed", "the operator reports a failure", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonSafetySnapshotFailed, safetyPlanned(), func(s *state.Observed) { s.Safety.Problem = "it failed" }),
		at("RequestSafety", "planned", statemachine.Do, actionRequestSafety, backupsv1alpha1.ReasonSnapshotRunning, safetyPlanned(),
			func(*state.Observed) {}),
		at("AwaitSafety", "in progress", statemachine.Wait, "", backupsv1alpha1.ReasonSnapshotRunning, safetyPlanned(),
			func(s *state.Observed) { s.Safety.Exists, s.Safety.Detail = true, "JobRunning" }),
		at("StoreSafety", "complete", statemachine.Do, actionStoreSafety, "", safetyPlanned(), func(s *state.Observed) {
			s.Safety.Exists, s.Safety.Complete = true, true
		}),
		at("VerifySafety", "stored", statemachine.Do, actionVerifySafety, backupsv1alpha1.ReasonProving, safetyStored(),
			func(*state.Observed) {}),
		at("VerifySafety", "stored, and the snapshot is gone", statemachine.Do, actionVerifySafety, "", safetyStored(),
			func(s *state.Observed) { s.Safety.Exists, s.Safety.Complete = false, false }),
		at("AwaitSafetyVerification", "verification in progress", statemachine.Wait, "", backupsv1alpha1.ReasonProving, safetyStored(),
			func(s *state.Observed) { s.Working = true }),
		at("StageSafety", "verified", statemachine.Do, actionStageSafety, backupsv1alpha1.ReasonPreparing, safetyStored(),
			func(s *state.Observed) { s.Safety.Verified = true }),
		at("AwaitSafetyStaging", "staging in progress", statemachine.Wait, "", backupsv1alpha1.ReasonPreparing, safetyStored(),
			func(s *state.Observed) { s.Safety.Verified, s.Working = true, true }),
		at("Abort", "deleted while the snapshot runs", statemachine.Persist, actionRecordOutcome, "", safetyPlanned(),
			func(s *state.Observed) { s.Job.Deleting = true }),
		at("ExpiredReversible", "the snapshot hangs", statemachine.Persist, actionRecordOutcome, "", safetyPlanned(),
			func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }),
		at("DeleteStagedSafety", "it was not needed", statemachine.Do, actionDeleteStagedSafety, "",
			finishedJob(phaseSucceeded, goodOutcome), kept),
		at("DeleteCheckpoint", "a seed may still read it", statemachine.Do, actionDeleteCheckpoint, "",
			finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				kept(s)
				s.Cluster.SourceKey, s.Cluster.ClusterID = s.Safety.Key, ""
			}),
		at("CancelSafety", "aborted while it ran", statemachine.Do, actionCancelSafety, "", finishedJob(phaseFailed, state.Outcome{}),
			func(s *state.Observed) { s.Safety = state.Safety{Name: "again-1", Exists: true} }),
		at("AwaitCancelledUpload", "its Pod still runs", statemachine.Do, actionAwaitCancelledUpload, "",
			finishedJob(phaseFailed, state.Outcome{}),
			func(s *state.Observed) { s.Safety = state.Safety{Orphaned: true, MayUpload: true} }),
		at("SettleSafety", "it has no Backup", statemachine.Do, actionSettleSafety, "",
			finishedJob(phaseFailed, state.Outcome{}),
			func(s *state.Observed) { s.Safety = state.Safety{Orphaned: true} }),
		at("DeleteCheckpoint", "a complete snapshot stays with the job", statemachine.Do, actionDeleteCheckpoint, "",
			finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) { s.Safety = state.Safety{Exists: true, Complete: true} }),
		at("DeleteCheckpoint", "a foreign or failed snapshot is kept for inspection", statemachine.Do, actionDeleteCheckpoint, "",
			finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				s.Safety = state.Safety{Exists: true, Problem: "failed"}
			}),
	}
}

func volumeCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, change), verb, action, ""}
	}
	return []decideCase{
		at("ListVolumes", "wanted", statemachine.Persist, actionListVolumes, captured(), func(s *state.Observed) {
			s.Volumes.Wanted = true
		}),
		at("KeepVolume", "one at a time", statemachine.Do, actionKeepVolume, captured(), func(s *state.Observed) {
			s.Volumes = state.Volumes{Wanted: true, Intended: true, Pending: []string{"a"}}
		}),
		at("BeginDelete", "all are kept", statemachine.Persist, actionBeginDelete, captured(), func(s *state.Observed) {
			s.Volumes = state.Volumes{Wanted: true, Intended: true, Kept: []string{"a"}}
		}),
		at("ReleaseVolumes", "not deleted after all", statemachine.Do, actionReleaseVolumes, captured(), func(s *state.Observed) {
			s.Checkpoint.Outcome, s.Volumes.Kept = &state.Outcome{Resume: true, Reason: "Aborted", Message: "x"}, []string{"a"}
		}),
		at("Resume", "the cluster is gone, so its volumes stay", statemachine.Do, actionResume, withOutcome(goodOutcome),
			func(s *state.Observed) { s.Cluster.DeadlineRaised, s.Volumes.Kept = false, []string{"a"} }),
	}
}

// withSafetySnapshot returns a restored cluster that can be rolled back.
func withSafetySnapshot() state.Observed {
	s := healthyCluster()
	s.Safety = state.Safety{
		Decided: true, Name: "again-1", Backup: "again", Key: "p/s.prepared-1.db", Exists: true, Complete: true, Stored: true, Verified: true,
		Staged: true,
	}
	return s
}

// rollingBack returns a rollback that the status shows, with the cluster that replaced the failed one.
func rollingBack() state.Observed {
	s := withSafetySnapshot()
	s.Checkpoint.RollbackAt, s.Checkpoint.Cause, s.Checkpoint.OldUID, s.Checkpoint.OldClusterID = now.Add(-time.Second), "it failed",
		"failed", ""
	s.Job.RollbackShown = true
	return s
}

func rollbackCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, change), verb, action, reason}
	}
	late := now.Add(2 * time.Hour)
	bootstrapFailed := func(s *state.Observed) {
		s.Cluster.BootstrapFailed, s.Cluster.ClusterID, s.Cluster.Reconciled = "late", "", false
	}
	noQuorum := func(s *state.Observed) { s.Now, s.Cluster.ClusterID, s.Members = late, "", nil }
	wrong := func(s *state.Observed) { s.Now = late; s.Members[2].Etcd.Hash = 8 }
	failed := func(s *state.Observed) {
		s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true}
	}
	all := func(s *state.Observed, change func(*observed.MemberStatus)) {
		for i := range s.Members {
			change(&s.Members[i].Etcd)
		}
	}
	return []decideCase{
		at("RollBack", "the operator gave up", statemachine.Persist, actionRollBack, backupsv1alpha1.ReasonRollingBack,
			withSafetySnapshot(), bootstrapFailed),
		at("RollBack", "no quorum", statemachine.Persist, actionRollBack, "", withSafetySnapshot(), noQuorum),
		at("RollBack", "wrong data", statemachine.Persist, actionRollBack, "", withSafetySnapshot(), wrong),
		at("RollBack", "another snapshot's data, at once", statemachine.Persist, actionRollBack, "", withSafetySnapshot(),
			func(s *state.Observed) { all(s, func(e *observed.MemberStatus) { e.Revision = 9 }) }),
		at("RollBack", "other keys, at once", statemachine.Persist, actionRollBack, "", withSafetySnapshot(), func(s *state.Observed) {
			s.Members[0].Etcd.Keys, s.Members[0].Etcd.KeysKnown = 3, true
		}),
		at("CheckMembers", "one member is behind", statemachine.Wait, "", "", withSafetySnapshot(), func(s *state.Observed) {
			s.Members[0].Etcd.Revision = 9
		}),
		at("CheckMembers", "one member does not answer", statemachine.Wait, "", "", withSafetySnapshot(), func(s *state.Observed) {
			all(s, func(e *observed.MemberStatus) { e.Revision = 9 })
			s.Members[1].Etcd.Error = "refused"
		}),
		at("CheckMembers", "another cluster answers", statemachine.Wait, "", "", withSafetySnapshot(), func(s *state.Observed) {
			all(s, func(e *observed.MemberStatus) { e.Revision, e.ClusterID = 9, "a1" })
		}),
		at("WaitServing", "a member is missing", statemachine.Wait, "", "", withSafetySnapshot(), func(s *state.Observed) {
			all(s, func(e *observed.MemberStatus) { e.Revision = 9 })
			s.Cluster.Reconciled = false
		}),
		at("CheckMembers", "without a safety snapshot", statemachine.Wait, "", "", healthyCluster(), func(s *state.Observed) {
			all(s, func(e *observed.MemberStatus) { e.Revision = 9 })
		}),
		at("RollbackFailed", "another snapshot's data again, at once", statemachine.Persist, actionRecordOutcome, "", rollingBack(),
			func(s *state.Observed) { all(s, func(e *observed.MemberStatus) { e.Revision = 9 }) }),
		at("RollBack", "corrupt data", statemachine.Persist, actionRollBack, "", withSafetySnapshot(), func(s *state.Observed) {
			s.Now = late
			s.Members[0].Etcd.Alarms = []string{"memberID:1 alarm:CORRUPT"}
		}),
		at("ExpiredMismatch", "a full database holds the right data", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonDataMismatch, withSafetySnapshot(), func(s *state.Observed) {
				s.Now = late
				s.Members[0].Etcd.Alarms, s.Members[0].Etcd.DBSize = []string{"memberID:1 alarm:NOSPACE"}, 1000
			}),
		at("BootstrapFailed", "it had formed a quorum", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonBootstrapFailed,
			withSafetySnapshot(), func(s *state.Observed) {
				s.Cluster.BootstrapFailed, s.Cluster.Reconciled = "late", false
			}),
		at("ExpiredIncomplete", "slow, with the right data", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonIncomplete,
			withSafetySnapshot(), func(s *state.Observed) {
				s.Now, s.Members, s.Cluster.Reconciled = late, s.Members[:1], false
			}),
		at("CheckMembers", "a mismatch before the deadline", statemachine.Wait, "", "", withSafetySnapshot(), func(s *state.Observed) {
			s.Members[2].Etcd.Hash = 8
		}),
		at("ShowRollback", "the status is updated first", statemachine.Persist, actionShowRollback, backupsv1alpha1.ReasonRollingBack,
			rollingBack(), func(s *state.Observed) { failed(s); s.Job.RollbackShown = false }),
		at("GiveUp", "namespace terminating", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonAborted, rollingBack(),
			func(s *state.Observed) { failed(s); s.Namespace.Terminating = true }),
		at("Delete", "the failed cluster", statemachine.Do, actionDelete, "", rollingBack(), failed),
		at("Delete", "a failed cluster that an older controller created", statemachine.Do, actionDelete, "", rollingBack(),
			func(s *state.Observed) { failed(s); s.Cluster.UID = "other" }),
		at("Delete", "deleting the job changes nothing", statemachine.Do, actionDelete, "", rollingBack(), func(s *state.Observed) {
			failed(s)
			s.Job.Deleting = true
		}),
		at("Foreign", "created by another client", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonForeignCluster,
			rollingBack(), func(s *state.Observed) { failed(s); s.Cluster.UID, s.Cluster.Failed = "other", false }),
		at("WaitGone", "the failed cluster is terminating", statemachine.Wait, "", backupsv1alpha1.ReasonWaitingForDeletion, rollingBack(),
			func(s *state.Observed) { failed(s); s.Cluster.Deleting = true }),
		at("RollbackStuck", "the deletion hangs", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonRollbackFailed,
			rollingBack(), func(s *state.Observed) { failed(s); s.Cluster.Deleting, s.Now = true, late }),
		at("Recreate", "gone", statemachine.Do, actionRecreate, "", rollingBack(), func(s *state.Observed) {
			s.Cluster, s.Members = nil, nil
		}),
		at("ResetFieldOwners", "recreated", statemachine.Do, actionResetFieldOwners, "", rollingBack(), func(s *state.Observed) {
			s.Cluster.FieldsOwned = false
		}),
		at("RolledBack", "healthy", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonRolledBack, rollingBack(),
			func(*state.Observed) {}),
		at("RollbackFailed", "the operator gave up again", statemachine.Persist, actionRecordOutcome,
			backupsv1alpha1.ReasonRollbackFailed, rollingBack(), bootstrapFailed),
		at("RollbackFailed", "no quorum again", statemachine.Persist, actionRecordOutcome, "", rollingBack(), noQuorum),
		at("RollbackFailed", "wrong data again", statemachine.Persist, actionRecordOutcome, "", rollingBack(), wrong),
		at("RolledBackIncomplete", "slow", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonRolledBack, rollingBack(),
			func(s *state.Observed) {
				s.Now, s.Members, s.Cluster.Reconciled = late, s.Members[:1], false
			}),
		at("ListAPIServers", "API servers are restarted after a rollback too", statemachine.Persist, actionListAPIServers, "",
			rollingBack(), func(s *state.Observed) {
				s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonRolledBack, Message: "x"}
				s.Cluster.DeadlineRaised, s.Release, s.Lock.Fence = false, nil, false
			}),
		at("WaitMembers", "starting, long after the first deadline", statemachine.Wait, "", "", rollingBack(), func(s *state.Observed) {
			s.Now, s.Checkpoint.RollbackAt, s.Members, s.Cluster.ClusterID = late, late.Add(-time.Minute), nil, ""
		}),
	}
}
