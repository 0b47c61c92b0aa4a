package restorejob

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

var (
	healthy    = quorum.Verdict{ReadyVoters: 3, Voters: 3, Needed: 2}
	quorumLost = quorum.Verdict{ReadyVoters: 1, Voters: 3, Needed: 2}
)

// safetyPending returns the state in which only the safety snapshot is missing.
func safetyPending() state.Observed {
	s := captured()
	s.Gates.SafetyCopied = false
	s.Quorum = healthy
	return s
}

func safetyPlanned() state.Observed {
	s := safetyPending()
	s.Safety = state.Safety{Decided: true, Name: "again-1", Backup: "again"}
	return s
}

func safetyStored() state.Observed {
	s := safetyPlanned()
	s.Safety.Exists = true
	s.Safety.Complete = true
	s.Safety.Stored = true
	return s
}

func safetyCases() []decideCase {
	safetyStaged := func(s *state.Observed) { s.Safety.Key = "p/s.prepared-1.db" }
	return []decideCase{
		{
			name: "a brief loss of quorum",
			observed: with(safetyPending(), func(s *state.Observed) {
				s.Quorum = quorumLost
				s.Job.StartedAt = now.Add(-time.Second)
			}),
			rule: "AwaitQuorum", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForQuorum,
		},
		{
			name: "a brief loss of quorum after a long verification",
			observed: with(safetyPending(), func(s *state.Observed) {
				s.Quorum = quorumLost
				s.Quorum.LostAt = now.Add(-time.Second)
			}),
			rule: "AwaitQuorum", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForQuorum,
		},
		{
			name: "no quorum, and the operator's clock is ahead",
			observed: with(safetyPending(), func(s *state.Observed) {
				s.Quorum = quorumLost
				s.Quorum.LostAt = now.Add(time.Hour)
			}),
			rule: "SkipSafety", verb: statemachine.Persist, action: actionSkipSafety,
		},
		{
			name:     "no quorum",
			observed: with(safetyPending(), func(s *state.Observed) { s.Quorum = quorumLost }),
			rule:     "SkipSafety", verb: statemachine.Persist, action: actionSkipSafety,
			reason: backupsv1alpha1.ReasonSafetySnapshotSkipped,
		},
		{
			name: "no cluster",
			observed: with(safetyPending(), func(s *state.Observed) {
				s.Cluster = nil
				s.Checkpoint.PreviousUID = ""
				s.Job.StartedAt = now.Add(-time.Second)
			}),
			rule: "SkipSafety", verb: statemachine.Persist, action: actionSkipSafety,
		},
		{
			name:     "healthy",
			observed: safetyPending(),
			rule:     "PlanSafety", verb: statemachine.Persist, action: actionPlanSafety,
		},
		{
			name:     "healthy right after the start",
			observed: with(safetyPending(), func(s *state.Observed) { s.Job.StartedAt = now.Add(-time.Second) }),
			rule:     "PlanSafety", verb: statemachine.Persist, action: actionPlanSafety,
		},
		{
			name:     "the operator reports a failure",
			observed: with(safetyPlanned(), func(s *state.Observed) { s.Safety.Problem = "it failed" }),
			rule:     "SafetyFailed", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonSafetySnapshotFailed,
		},
		{
			name:     "planned",
			observed: safetyPlanned(),
			rule:     "RequestSafety", verb: statemachine.Do, action: actionRequestSafety,
			reason: backupsv1alpha1.ReasonSnapshotRunning,
		},
		{
			name: "in progress",
			observed: with(safetyPlanned(), func(s *state.Observed) {
				s.Safety.Exists = true
				s.Safety.Detail = "JobRunning"
			}),
			rule: "AwaitSafety", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonSnapshotRunning,
		},
		{
			name: "complete",
			observed: with(safetyPlanned(), func(s *state.Observed) {
				s.Safety.Exists = true
				s.Safety.Complete = true
			}),
			rule: "StoreSafety", verb: statemachine.Do, action: actionStoreSafety,
		},
		{
			name:     "stored",
			observed: safetyStored(),
			rule:     "VerifySafety", verb: statemachine.Do, action: actionVerifySafety,
			reason: backupsv1alpha1.ReasonProving,
		},
		{
			name: "stored, and the snapshot is gone",
			observed: with(safetyStored(), func(s *state.Observed) {
				s.Safety.Exists = false
				s.Safety.Complete = false
			}),
			rule: "VerifySafety", verb: statemachine.Do, action: actionVerifySafety,
		},
		{
			name:     "verification in progress",
			observed: with(safetyStored(), func(s *state.Observed) { s.Working = true }),
			rule:     "AwaitSafetyVerification", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonProving,
		},
		{
			name:     "deleted while the snapshot runs",
			observed: with(safetyPlanned(), func(s *state.Observed) { s.Job.Deleting = true }),
			rule:     "Abort", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name:     "the snapshot hangs",
			observed: with(safetyPlanned(), func(s *state.Observed) { s.Now = now.Add(2 * time.Hour) }),
			rule:     "ExpiredReversible", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name:     "it was not needed",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), safetyStaged),
			rule:     "DeleteStagedSafety", verb: statemachine.Do, action: actionDeleteStagedSafety,
		},
		{
			name: "a seed may still read it",
			observed: with(finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				safetyStaged(s)
				s.Cluster.SourceKey = s.Safety.Key
				s.Cluster.ClusterID = ""
			}),
			rule: "DeleteCheckpoint", verb: statemachine.Do, action: actionDeleteCheckpoint,
		},
		{
			name: "aborted while it ran",
			observed: with(finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				s.Safety = state.Safety{Name: "again-1", Exists: true}
			}),
			rule: "CancelSafety", verb: statemachine.Do, action: actionCancelSafety,
		},
		{
			name: "its Pod still runs",
			observed: with(finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				s.Safety = state.Safety{Orphaned: true, MayUpload: true}
			}),
			rule: "AwaitCancelledUpload", verb: statemachine.Do, action: actionAwaitCancelledUpload,
		},
		{
			name: "it has no Backup",
			observed: with(finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				s.Safety = state.Safety{Orphaned: true}
			}),
			rule: "SettleSafety", verb: statemachine.Do, action: actionSettleSafety,
		},
		{
			name: "a complete snapshot stays with the job",
			observed: with(finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				s.Safety = state.Safety{Exists: true, Complete: true}
			}),
			rule: "DeleteCheckpoint", verb: statemachine.Do, action: actionDeleteCheckpoint,
		},
		{
			name: "a foreign or failed snapshot is kept for inspection",
			observed: with(finishedJob(phaseFailed, state.Outcome{}), func(s *state.Observed) {
				s.Safety = state.Safety{Exists: true, Problem: "failed"}
			}),
			rule: "DeleteCheckpoint", verb: statemachine.Do, action: actionDeleteCheckpoint,
		},
	}
}

func volumeCases() []decideCase {
	return []decideCase{
		{
			name: "wanted",
			observed: with(captured(), func(s *state.Observed) {
				s.Volumes.Wanted = true
			}),
			rule: "ListVolumes", verb: statemachine.Persist, action: actionListVolumes,
		},
		{
			name: "one at a time",
			observed: with(captured(), func(s *state.Observed) {
				s.Volumes = state.Volumes{Wanted: true, Intended: true, Pending: []string{"a"}}
			}),
			rule: "KeepVolume", verb: statemachine.Do, action: actionKeepVolume,
		},
		{
			name: "all are kept",
			observed: with(captured(), func(s *state.Observed) {
				s.Volumes = state.Volumes{Wanted: true, Intended: true, Kept: []string{"a"}}
			}),
			rule: "BeginDelete", verb: statemachine.Persist, action: actionBeginDelete,
		},
		{
			name: "not deleted after all",
			observed: with(captured(), func(s *state.Observed) {
				s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: "Aborted", Message: "x"}
				s.Volumes.Kept = []string{"a"}
			}),
			rule: "ReleaseVolumes", verb: statemachine.Do, action: actionReleaseVolumes,
		},
		{
			name: "the cluster is gone, so its volumes stay",
			observed: with(withOutcome(goodOutcome), func(s *state.Observed) {
				s.Cluster.DeadlineRaised = false
				s.Volumes.Kept = []string{"a"}
			}),
			rule: "Resume", verb: statemachine.Do, action: actionResume,
		},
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

// stagedForRollback returns a cluster without a quorum, whose rollback is planned and staged.
func stagedForRollback() state.Observed {
	s := withSafetySnapshot()
	s.Now = now.Add(2 * time.Hour)
	s.Checkpoint.PlannedRollback = &checkpoint.Rollback{At: metav1.NewTime(s.Now)}
	s.Cluster.ClusterID = ""
	s.Members = nil
	return s
}

// rollingBack returns a rollback that the status shows, with the cluster that replaced the failed one.
func rollingBack() state.Observed {
	s := withSafetySnapshot()
	s.Checkpoint.Rollback = &checkpoint.Rollback{At: metav1.NewTime(now.Add(-time.Second)), Cause: "it failed", FailedUID: "failed"}
	s.Job.RollbackShown = true
	return s
}

func rollbackCases() []decideCase {
	late := now.Add(2 * time.Hour)
	bootstrapFailed := func(s *state.Observed) {
		s.Cluster.BootstrapFailed = "late"
		s.Cluster.ClusterID = ""
		s.Cluster.Reconciled = false
	}
	noQuorum := func(s *state.Observed) {
		s.Now = late
		s.Cluster.ClusterID = ""
		s.Members = nil
	}
	wrongData := func(s *state.Observed) {
		s.Now = late
		s.Members[2].Etcd.Hash = 8
	}
	clusterFailed := func(s *state.Observed) {
		s.Cluster = &observed.Cluster{UID: "failed", Failed: true, FieldsOwned: true}
	}
	onAllMembers := func(s *state.Observed, change func(*observed.MemberStatus)) {
		for i := range s.Members {
			change(&s.Members[i].Etcd)
		}
	}
	formQuorum := func(s *state.Observed) {
		s.Cluster = healthyCluster().Cluster
		s.Members = healthyCluster().Members
	}
	return []decideCase{
		{
			name: "planned",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				s.Safety.Staged = false
			}),
			rule: "StageSafety", verb: statemachine.Do, action: actionStageSafety,
		},
		{
			name: "staging in progress",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				s.Safety.Staged = false
				s.Working = true
			}),
			rule: "AwaitSafetyStaging", verb: statemachine.Wait,
		},
		{
			name: "the staging hangs",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				s.Safety.Staged = false
				s.Working = true
				s.Now = s.Deadline()
			}),
			rule: "ExpiredSafetyStaging", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "the wait for a worker does not count",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				s.Safety.Staged = false
				s.Working = true
				s.Now = s.Deadline()
				s.UnsavedWait = time.Minute
			}),
			rule: "AwaitSafetyStaging", verb: statemachine.Wait,
		},
		{
			name: "staged at the last moment",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				s.Now = s.Deadline()
			}),
			rule: "RollBack", verb: statemachine.Persist, action: actionRollBack,
		},
		{
			name: "staged, and the data are still wrong",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				formQuorum(s)
				s.Checkpoint.PlannedRollback.FailedClusterID = s.Cluster.ClusterID
				s.Members[2].Etcd.Hash = 8
			}),
			rule: "RollBack", verb: statemachine.Persist, action: actionRollBack,
		},
		{
			name: "staged, but the data are right by now",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				formQuorum(s)
				s.Checkpoint.PlannedRollback.FailedClusterID = s.Cluster.ClusterID
			}),
			rule: "Healthy", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "a late quorum gets time for a mismatch",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				formQuorum(s)
				s.Members[2].Etcd.Hash = 8
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "a late quorum fails too",
			observed: with(stagedForRollback(), func(s *state.Observed) {
				formQuorum(s)
				s.Members[2].Etcd.Hash = 8
				s.Now = s.Deadline()
			}),
			rule: "PlanRollback", verb: statemachine.Persist, action: actionPlanRollback,
		},
		{
			name:     "the operator gave up",
			observed: with(withSafetySnapshot(), bootstrapFailed),
			rule:     "PlanRollback", verb: statemachine.Persist, action: actionPlanRollback,
			reason: backupsv1alpha1.ReasonRollingBack,
		},
		{
			name:     "no quorum",
			observed: with(withSafetySnapshot(), noQuorum),
			rule:     "PlanRollback", verb: statemachine.Persist, action: actionPlanRollback,
		},
		{
			name:     "wrong data",
			observed: with(withSafetySnapshot(), wrongData),
			rule:     "PlanRollback", verb: statemachine.Persist, action: actionPlanRollback,
		},
		{
			name: "another snapshot's data, at once",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				onAllMembers(s, func(e *observed.MemberStatus) { e.Revision = 9 })
			}),
			rule: "PlanRollback", verb: statemachine.Persist, action: actionPlanRollback,
		},
		{
			name: "other keys, at once",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				onAllMembers(s, func(e *observed.MemberStatus) {
					e.Keys = 3
					e.KeysKnown = true
				})
			}),
			rule: "PlanRollback", verb: statemachine.Persist, action: actionPlanRollback,
		},
		{
			name: "hashes have differed, and a file has become too large to compare them again",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Now = s.Deadline()
				s.Checkpoint.HashMismatch = &checkpoint.HashMismatch{Member: "m2", Other: "m1"}
				s.Cluster.QuotaBytes = 1 << 30
				onAllMembers(s, func(e *observed.MemberStatus) {
					e.HashKnown = false
					e.DBSize = state.MaxHashedBytes + 1
				})
			}),
			rule: "ExpiredMismatch", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "one member has other keys",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Members[0].Etcd.Keys = 3
				s.Members[0].Etcd.KeysKnown = true
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "one member is behind",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Members[0].Etcd.Revision = 9
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "one member does not answer",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				onAllMembers(s, func(e *observed.MemberStatus) { e.Revision = 9 })
				s.Members[1].Etcd.Error = "refused"
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "another cluster answers",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				onAllMembers(s, func(e *observed.MemberStatus) {
					e.Revision = 9
					e.ClusterID = "a1"
				})
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "a member is missing",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				onAllMembers(s, func(e *observed.MemberStatus) { e.Revision = 9 })
				s.Cluster.Reconciled = false
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "without a safety snapshot",
			observed: with(healthyCluster(), func(s *state.Observed) {
				onAllMembers(s, func(e *observed.MemberStatus) { e.Revision = 9 })
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "another snapshot's data again, at once",
			observed: with(rollingBack(), func(s *state.Observed) {
				onAllMembers(s, func(e *observed.MemberStatus) { e.Revision = 9 })
			}),
			rule: "RollbackFailed", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "corrupt data",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Now = late
				s.Members[0].Etcd.Alarms = []string{"memberID:1 alarm:CORRUPT"}
			}),
			rule: "PlanRollback", verb: statemachine.Persist, action: actionPlanRollback,
		},
		{
			name: "a full database holds the right data",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Now = late
				s.Members[0].Etcd.Alarms = []string{"memberID:1 alarm:NOSPACE"}
				s.Members[0].Etcd.DBSize = 1000
			}),
			rule: "ExpiredMismatch", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDataMismatch,
		},
		{
			name: "it had formed a quorum",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Cluster.BootstrapFailed = "late"
				s.Cluster.Reconciled = false
			}),
			rule: "BootstrapFailed", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonBootstrapFailed,
		},
		{
			name: "slow, with the right data",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Now = late
				s.Members = s.Members[:1]
				s.Cluster.Reconciled = false
			}),
			rule: "ExpiredIncomplete", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonIncomplete,
		},
		{
			name: "a mismatch before the deadline",
			observed: with(withSafetySnapshot(), func(s *state.Observed) {
				s.Members[2].Etcd.Hash = 8
			}),
			rule: "CheckMembers", verb: statemachine.Wait,
		},
		{
			name: "the status is updated first",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Job.RollbackShown = false
			}),
			rule: "ShowRollback", verb: statemachine.Persist, action: actionShowRollback,
			reason: backupsv1alpha1.ReasonRollingBack,
		},
		{
			name: "namespace terminating",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Namespace.Terminating = true
			}),
			rule: "GiveUp", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonAborted,
		},
		{
			name:     "the failed cluster",
			observed: with(rollingBack(), clusterFailed),
			rule:     "Delete", verb: statemachine.Do, action: actionDelete,
		},
		{
			name: "a failed cluster that an older controller created",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Cluster.UID = "other"
			}),
			rule: "Delete", verb: statemachine.Do, action: actionDelete,
		},
		{
			name: "deleting the job changes nothing",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Job.Deleting = true
			}),
			rule: "Delete", verb: statemachine.Do, action: actionDelete,
		},
		{
			name: "created by another client",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Cluster.UID = "other"
				s.Cluster.Failed = false
			}),
			rule: "Foreign", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonForeignCluster,
		},
		{
			name: "the failed cluster is terminating",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Cluster.Deleting = true
			}),
			rule: "WaitGone", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonWaitingForDeletion,
		},
		{
			name: "the deletion hangs",
			observed: with(rollingBack(), func(s *state.Observed) {
				clusterFailed(s)
				s.Cluster.Deleting = true
				s.Now = late
			}),
			rule: "RollbackStuck", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonRollbackFailed,
		},
		{
			name: "gone",
			observed: with(rollingBack(), func(s *state.Observed) {
				s.Cluster = nil
				s.Members = nil
			}),
			rule: "Recreate", verb: statemachine.Do, action: actionRecreate,
		},
		{
			name: "recreated",
			observed: with(rollingBack(), func(s *state.Observed) {
				s.Cluster.FieldsOwned = false
			}),
			rule: "ResetFieldOwners", verb: statemachine.Do, action: actionResetFieldOwners,
		},
		{
			name:     "healthy",
			observed: rollingBack(),
			rule:     "RolledBack", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonRolledBack,
		},
		{
			name:     "the operator gave up again",
			observed: with(rollingBack(), bootstrapFailed),
			rule:     "RollbackFailed", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonRollbackFailed,
		},
		{
			name:     "no quorum again",
			observed: with(rollingBack(), noQuorum),
			rule:     "RollbackFailed", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name:     "wrong data again",
			observed: with(rollingBack(), wrongData),
			rule:     "RollbackFailed", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "slow",
			observed: with(rollingBack(), func(s *state.Observed) {
				s.Now = late
				s.Members = s.Members[:1]
				s.Cluster.Reconciled = false
			}),
			rule: "RolledBackIncomplete", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonRolledBack,
		},
		{
			name: "API servers are restarted after a rollback too",
			observed: with(rollingBack(), func(s *state.Observed) {
				s.Checkpoint.Outcome = &state.Outcome{Resume: true, Reason: backupsv1alpha1.ReasonRolledBack, Message: "x"}
				s.Cluster.DeadlineRaised = false
				s.Release = nil
				s.Lock.Fence = false
			}),
			rule: "ListAPIServers", verb: statemachine.Persist, action: actionListAPIServers,
		},
		{
			name: "starting, long after the first deadline",
			observed: with(rollingBack(), func(s *state.Observed) {
				s.Now = late
				s.Checkpoint.Rollback.At.Time = late.Add(-time.Minute)
				s.Members = nil
				s.Cluster.ClusterID = ""
			}),
			rule: "WaitMembers", verb: statemachine.Wait,
		},
	}
}
