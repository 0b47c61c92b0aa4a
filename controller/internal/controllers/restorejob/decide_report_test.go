package restorejob

import (
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// dryRun has proven the snapshot and written its report.
func dryRun() state.Observed {
	return with(captured(), func(s *state.Observed) {
		s.Checkpoint.DryRun, s.Checkpoint.StagedKey, s.Gates.Staged = true, "", false
		s.Checkpoint.SuspendIntended, s.Checkpoint.HasRelease, s.Release = false, false, &observed.Release{Name: "etcd"}
	})
}

func reportCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(captured(), change), verb, action, reason}
	}
	return []decideCase{
		at("Report", "not reported", statemachine.Do, actionReport.Name, backupsv1alpha1.ReasonReporting, func(s *state.Observed) { s.Reported = false }),
		at("ChecksFailed", "what is refused leaves no report", statemachine.Persist, actionRecordOutcome.Name, "x", func(s *state.Observed) { s.Refusal, s.Reported = &observed.Problem{Reason: "x", Message: "y"}, false }),
		{"Report", "a dry run reports what does not fit", with(dryRun(), func(s *state.Observed) { s.Refusal, s.Reported = &observed.Problem{Reason: "x", Message: "y"}, false }), statemachine.Do, actionReport.Name, ""},
		{"ChecksFailed", "and fails for it", with(dryRun(), func(s *state.Observed) { s.Refusal = &observed.Problem{Reason: "x", Message: "y"} }), statemachine.Persist, actionRecordOutcome.Name, "x"},
		{"DryRun", "a dry run ends here", dryRun(), statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonDryRun},
	}
}

// filled lets a member's data reach the quota.
func filled(m *observed.Member) {
	m.Etcd.Alarms, m.Etcd.DBSize, m.Defragmented = []string{"memberID:1 alarm:NOSPACE "}, 1000, true
}

func alarmCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, from state.Observed, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(from, change), verb, action, reason}
	}
	return []decideCase{
		at("Disarm", "an alarm came along", statemachine.Do, actionDisarm.Name, backupsv1alpha1.ReasonDisarming, whole3(), func(s *state.Observed) {
			s.Cluster.QuotaBytes, s.Members[1].Etcd.Alarms = 10, []string{"memberID:1 alarm:NOSPACE "}
		}),
		at("Disarm", "an alarm keeps the first member from being ready", statemachine.Do, actionDisarm.Name, "", whole3(), func(s *state.Observed) {
			s.Cluster.QuotaBytes, s.Cluster.Reconciled, s.Members = 10, false, []observed.Member{member("m1")}
			s.Members[0].Ready, s.Members[0].Etcd.Alarms = false, []string{"memberID:1 alarm:NOSPACE "}
		}),
		at("WaitServing", "an answer of a member that is not ready serves nobody", statemachine.Wait, "", "", whole3(), func(s *state.Observed) {
			s.Cluster.Reconciled, s.Members = false, s.Members[:1]
			s.Members[0].Ready = false
		}),
		at("CheckMembers", "a full database keeps its alarm", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Observed) {
			s.Cluster.QuotaBytes, s.Members[1].Etcd.Alarms, s.Members[2].Etcd.DBSize = 10, []string{"memberID:1 alarm:NOSPACE "}, 10
			s.Members[2].Defragmented = true
		}),
		at("Defragment", "a file has come near the quota", statemachine.Do, actionDefragment.Name, backupsv1alpha1.ReasonDefragmenting, whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize = 900 }),
		at("Defragment", "the seed is full before others come", statemachine.Do, actionDefragment.Name, "", whole3(), func(s *state.Observed) {
			s.Cluster.Reconciled, s.Members = false, []observed.Member{member("m1")}
			s.Members[0].Ready, s.Members[0].Etcd.Alarms, s.Members[0].Etcd.DBSize = false, []string{"memberID:1 alarm:NOSPACE "}, 1000
		}),
		at("CheckMembers", "a member still deletes", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[2].Etcd.Compacted = 2000, false }),
		at("Healthy", "its data come near the quota", statemachine.Persist, actionRecordOutcome.Name, "", whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[1].Defragmented = 999, true }),
		at("CheckMembers", "its data are too many", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[1].Defragmented = 1000, true }),
		at("ExpiredIncomplete", "it was never defragmented", statemachine.Persist, actionRecordOutcome.Name, backupsv1alpha1.ReasonIncomplete, whole3(), func(s *state.Observed) { s.Now, s.Members[1].Etcd.DBSize = s.Deadline(), 1000 }),
		at("Healthy", "near is good enough at the deadline", statemachine.Persist, actionRecordOutcome.Name, "", whole3(), func(s *state.Observed) { s.Now, s.Members[1].Etcd.DBSize = s.Deadline(), 999 }),
	}
}

func consumerCases() []decideCase {
	resumed := with(ended3(good), func(s *state.Observed) {
		s.Cluster.DeadlineRaised, s.Release = false, &observed.Release{Name: "etcd"}
		s.Lock.Fence, s.APIServers = false, state.APIServers{Listed: true, Reported: true}
	})
	return []decideCase{
		{"ListAPIServers", "then the consumers", with(resumed, func(s *state.Observed) { s.APIServers = state.APIServers{} }), statemachine.Persist, actionListAPIServers.Name, backupsv1alpha1.ReasonRestartingConsumers},
		{"RecordAPIServers", "a Pod has gone", with(resumed, func(s *state.Observed) { s.APIServers.Changed, s.APIServers.Reported = true, false }), statemachine.Persist, actionRecordAPIServers.Name, ""},
		{"ReportAPIServers", "the report is behind", with(resumed, func(s *state.Observed) { s.APIServers.Reported, s.APIServers.Next = false, "a/b" }), statemachine.Do, actionReportAPIServers.Name, ""},
		{"Evict", "the next Pod", with(resumed, func(s *state.Observed) { s.APIServers.Next = "a/b" }), statemachine.Do, actionEvict.Name, ""},
		{"AwaitAPIServers", "a replacement is not ready", with(resumed, func(s *state.Observed) { s.APIServers.Waiting = "waiting" }), statemachine.Wait, "", backupsv1alpha1.ReasonRestartingConsumers},
		{"Succeeded", "the consumers are not to be restarted", with(resumed, func(s *state.Observed) { s.APIServers, s.Checkpoint.SkipAPIServerRestart = state.APIServers{}, true }), statemachine.Succeed, "", ""},
		{"Succeeded", "the job is deleted while consumers wait", with(resumed, func(s *state.Observed) { s.APIServers.Next, s.Job.Deleting = "a/b", true }), statemachine.Succeed, "", ""},
		{"Succeeded", "a dry run leaves older records and consumers alone", with(dryRun(), func(s *state.Observed) { s.Checkpoint.Outcome, s.Lock.Fence = &good, false }), statemachine.Succeed, "", ""},
		{"DeleteCheckpoint", "a dry run leaves the older record", with(finished3(okPhase, good), func(s *state.Observed) { s.Checkpoint.DryRun, s.Checkpoint.Superseded = true, "restore-x" }), statemachine.Do, actionDeleteCheckpoint.Name, ""},
	}
}

// brokenReportRule names the rule of dry runs, alarms and consumers that a decision breaks.
func brokenReportRule(s state.Observed, d decision) string {
	if s.Checkpoint != nil && s.Checkpoint.DryRun && state.Reversible(s) && slices.Contains([]string{actionPlanStaging.Name, actionStage.Name, actionPlanSafety.Name, actionRequestSafety.Name, actionListVolumes.Name, actionBeginSuspend.Name, actionSuspend.Name, actionFence.Name}, d.Action.Name) {
		return "a dry run changes nothing"
	}
	if slices.Contains([]string{actionEvict.Name, actionDisarm.Name, actionDefragment.Name}, d.Action.Name) && (!s.Ours() || !s.Bootstrapped()) {
		return "consumers and alarms have their turn on a restored cluster only"
	}
	return ""
}
