package restorejob

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// dryRun returns a dry run that has verified the snapshot and written its report.
func dryRun() state.Observed {
	return with(captured(), func(s *state.Observed) {
		s.Checkpoint.DryRun = true
		s.Checkpoint.Staged = nil
		s.Gates.Staged = false
		delete(s.Checkpoint.Steps, checkpoint.StepSuspend)
		s.Checkpoint.Release = nil
		s.Release = &observed.Release{Name: "etcd"}
	})
}

func reportCases() []decideCase {
	return []decideCase{
		{
			name: "not reported",
			observed: with(captured(), func(s *state.Observed) {
				s.Reported = false
			}),
			rule: "Report", verb: statemachine.Do, action: actionReport, reason: backupsv1alpha1.ReasonReporting,
		},
		{
			name: "a refused restore writes no report",
			observed: with(captured(), func(s *state.Observed) {
				s.Obstacles = []observed.Obstacle{{Reason: "x", Message: "y"}}
				s.Reported = false
			}),
			rule: "ChecksFailed", verb: statemachine.Persist, action: actionRecordOutcome, reason: "x",
		},
		{
			name: "a dry run reports a failed check",
			observed: with(dryRun(), func(s *state.Observed) {
				s.Obstacles = []observed.Obstacle{{Reason: "x", Message: "y"}}
				s.Reported = false
			}),
			rule: "Report", verb: statemachine.Do, action: actionReport,
		},
		{
			name: "a dry run fails after the report",
			observed: with(dryRun(), func(s *state.Observed) {
				s.Obstacles = []observed.Obstacle{{Reason: "x", Message: "y"}}
			}),
			rule: "ChecksFailed", verb: statemachine.Persist, action: actionRecordOutcome, reason: "x",
		},
		{
			name:     "a dry run ends here",
			observed: dryRun(),
			rule:     "DryRun", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonDryRun,
		},
	}
}

// fillToQuota makes a member's data reach the quota.
func fillToQuota(m *observed.Member) {
	m.Etcd.Alarms = []string{"memberID:1 alarm:NOSPACE "}
	m.Etcd.DBSize = 1000
	m.Defragmented = true
}

func alarmCases() []decideCase {
	return []decideCase{
		{
			name: "the snapshot carried an alarm",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.QuotaBytes = 10
				s.Members[1].Etcd.Alarms = []string{"memberID:1 alarm:NOSPACE "}
			}),
			rule: "Disarm", verb: statemachine.Do, action: actionDisarm, reason: backupsv1alpha1.ReasonDisarming,
		},
		{
			name: "an alarm keeps the first member from being ready",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.QuotaBytes = 10
				s.Cluster.Reconciled = false
				s.Members = []observed.Member{member("m1")}
				s.Members[0].Ready = false
				s.Members[0].Etcd.Alarms = []string{"memberID:1 alarm:NOSPACE "}
			}),
			rule: "Disarm", verb: statemachine.Do, action: actionDisarm,
		},
		{
			name: "an unready member does not count as serving",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.Reconciled = false
				s.Members = s.Members[:1]
				s.Members[0].Ready = false
			}),
			rule: "WaitServing", verb: statemachine.Wait,
		},
		{
			name: "a full database keeps its alarm",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.QuotaBytes = 10
				s.Members[1].Etcd.Alarms = []string{"memberID:1 alarm:NOSPACE "}
				s.Members[2].Etcd.DBSize = 10
				s.Members[2].Defragmented = true
			}),
			rule: "CheckMembers", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonVerifying,
		},
		{
			name:     "a database file is near the quota",
			observed: with(healthyCluster(), func(s *state.Observed) { s.Members[1].Etcd.DBSize = 900 }),
			rule:     "Defragment", verb: statemachine.Do, action: actionDefragment,
			reason: backupsv1alpha1.ReasonDefragmenting,
		},
		{
			name: "the seed is full before other members join",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Cluster.Reconciled = false
				s.Members = []observed.Member{member("m1")}
				s.Members[0].Ready = false
				s.Members[0].Etcd.Alarms = []string{"memberID:1 alarm:NOSPACE "}
				s.Members[0].Etcd.DBSize = 1000
			}),
			rule: "Defragment", verb: statemachine.Do, action: actionDefragment,
		},
		{
			name: "a member is still compacting",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.DBSize = 2000
				s.Members[2].Etcd.Compacted = false
			}),
			rule: "CheckMembers", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonVerifying,
		},
		{
			name: "near the quota after defragmentation",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.DBSize = 999
				s.Members[1].Defragmented = true
			}),
			rule: "Healthy", verb: statemachine.Persist, action: actionRecordOutcome,
		},
		{
			name: "at the quota after defragmentation",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Members[1].Etcd.DBSize = 1000
				s.Members[1].Defragmented = true
			}),
			rule: "CheckMembers", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonVerifying,
		},
		{
			name: "never defragmented",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Now = s.Deadline()
				s.Members[1].Etcd.DBSize = 1000
			}),
			rule: "ExpiredIncomplete", verb: statemachine.Persist, action: actionRecordOutcome,
			reason: backupsv1alpha1.ReasonIncomplete,
		},
		{
			name: "near the quota is accepted at the deadline",
			observed: with(healthyCluster(), func(s *state.Observed) {
				s.Now = s.Deadline()
				s.Members[1].Etcd.DBSize = 999
			}),
			rule: "Healthy", verb: statemachine.Persist, action: actionRecordOutcome,
		},
	}
}

func apiServerCases() []decideCase {
	resumed := with(withOutcome(goodOutcome), func(s *state.Observed) {
		s.Cluster.DeadlineRaised = false
		s.Release = &observed.Release{Name: "etcd"}
		s.Lock.Fence = false
		s.APIServers = state.APIServers{Listed: true, Reported: true}
	})
	return []decideCase{
		{
			name: "after the release is resumed",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers = state.APIServers{}
			}),
			rule: "ListAPIServers", verb: statemachine.Persist, action: actionListAPIServers,
			reason: backupsv1alpha1.ReasonRestartingConsumers,
		},
		{
			name: "a Pod is gone",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers.Changed = true
				s.APIServers.Reported = false
			}),
			rule: "RecordAPIServers", verb: statemachine.Persist, action: actionRecordAPIServers,
		},
		{
			name: "the report is outdated",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers.Reported = false
				s.APIServers.Next = "a/b"
			}),
			rule: "ReportAPIServers", verb: statemachine.Do, action: actionReportAPIServers,
		},
		{
			name:     "the next Pod",
			observed: with(resumed, func(s *state.Observed) { s.APIServers.Next = "a/b" }),
			rule:     "Evict", verb: statemachine.Do, action: actionEvict,
		},
		{
			name: "the only Pod",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers.Next = "a/b"
				s.APIServers.HandOver = true
			}),
			rule: "HandOver", verb: statemachine.Do, action: actionHandOver,
		},
		{
			name: "the job is deleted after a handover",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers.HandBack = "a/b"
				s.Job.Deleting = true
			}),
			rule: "HandBack", verb: statemachine.Do, action: actionHandBack,
		},
		{
			name: "a replacement is not ready",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers.Waiting = "waiting"
			}),
			rule: "AwaitAPIServers", verb: statemachine.Wait, reason: backupsv1alpha1.ReasonRestartingConsumers,
		},
		{
			name: "the restart is disabled",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers = state.APIServers{}
				s.Checkpoint.SkipAPIServerRestart = true
			}),
			rule: "Succeeded", verb: statemachine.Succeed, action: actionReportResult,
		},
		{
			name: "the job is deleted during the restart",
			observed: with(resumed, func(s *state.Observed) {
				s.APIServers.Next = "a/b"
				s.Job.Deleting = true
			}),
			rule: "Succeeded", verb: statemachine.Succeed, action: actionReportResult,
		},
		{
			name: "a dry run restarts no API servers",
			observed: with(dryRun(), func(s *state.Observed) {
				s.Checkpoint.Outcome = &goodOutcome
				s.Lock.Fence = false
			}),
			rule: "Succeeded", verb: statemachine.Succeed, action: actionReportResult,
		},
		{
			name: "a dry run keeps the older checkpoint",
			observed: with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
				s.Checkpoint.DryRun = true
				s.Superseded = "restore-x"
			}),
			rule: "DeleteCheckpoint", verb: statemachine.Do, action: actionDeleteCheckpoint,
		},
	}
}
