package restorejob

import (
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// dryRun returns a dry run that has verified the snapshot and written its report.
func dryRun() state.Observed {
	return with(captured(), func(s *state.Observed) {
		s.Checkpoint.DryRun, s.Checkpoint.StagedKey, s.Gates.Staged = true, "", false
		s.Checkpoint.SuspendIntended, s.Checkpoint.HasRelease, s.Release = false, false, &observed.Release{Name: "etcd"}
	})
}

func reportCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(captured(), change), verb, action, reason}
	}
	return []decideCase{
		at("Report", "not reported", statemachine.Do, actionReport, backupsv1alpha1.ReasonReporting, func(s *state.Observed) {
			s.Reported = false
		}),
		at("ChecksFailed", "a refused restore writes no report", statemachine.Persist, actionRecordOutcome, "x", func(s *state.Observed) {
			s.Refusal, s.Reported = &observed.Problem{Reason: "x", Message: "y"}, false
		}),
		{"Report", "a dry run reports a failed check", with(dryRun(), func(s *state.Observed) {
			s.Refusal, s.Reported = &observed.Problem{Reason: "x", Message: "y"}, false
		}), statemachine.Do, actionReport, ""},
		{"ChecksFailed", "a dry run fails after the report", with(dryRun(), func(s *state.Observed) {
			s.Refusal = &observed.Problem{Reason: "x", Message: "y"}
		}), statemachine.Persist, actionRecordOutcome, "x"},
		{"DryRun", "a dry run ends here", dryRun(), statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonDryRun},
	}
}

// fillToQuota makes a member's data reach the quota.
func fillToQuota(m *observed.Member) {
	m.Etcd.Alarms, m.Etcd.DBSize, m.Defragmented = []string{"memberID:1 alarm:NOSPACE "}, 1000, true
}

func alarmCases() []decideCase {
	at := func(rule, name string, verb statemachine.Verb, action string, reason string, from state.Observed,
		change func(*state.Observed)) decideCase {
		return decideCase{rule, name, with(from, change), verb, action, reason}
	}
	return []decideCase{
		at("Disarm", "the snapshot carried an alarm", statemachine.Do, actionDisarm, backupsv1alpha1.ReasonDisarming, healthyCluster(),
			func(s *state.Observed) {
				s.Cluster.QuotaBytes, s.Members[1].Etcd.Alarms = 10, []string{"memberID:1 alarm:NOSPACE "}
			}),
		at("Disarm", "an alarm keeps the first member from being ready", statemachine.Do, actionDisarm, "", healthyCluster(),
			func(s *state.Observed) {
				s.Cluster.QuotaBytes, s.Cluster.Reconciled, s.Members = 10, false, []observed.Member{member("m1")}
				s.Members[0].Ready, s.Members[0].Etcd.Alarms = false, []string{"memberID:1 alarm:NOSPACE "}
			}),
		at("WaitServing", "an unready member does not count as serving", statemachine.Wait, "", "", healthyCluster(), func(s *state.Observed) {
			s.Cluster.Reconciled, s.Members = false, s.Members[:1]
			s.Members[0].Ready = false
		}),
		at("CheckMembers", "a full database keeps its alarm", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, healthyCluster(),
			func(s *state.Observed) {
				s.Cluster.QuotaBytes, s.Members[1].Etcd.Alarms, s.Members[2].Etcd.DBSize = 10, []string{"memberID:1 alarm:NOSPACE "}, 10
				s.Members[2].Defragmented = true
			}),
		at("Defragment", "a database file is near the quota", statemachine.Do, actionDefragment, backupsv1alpha1.ReasonDefragmenting,
			healthyCluster(), func(s *state.Observed) { s.Members[1].Etcd.DBSize = 900 }),
		at("Defragment", "the seed is full before other members join", statemachine.Do, actionDefragment, "", healthyCluster(),
			func(s *state.Observed) {
				s.Cluster.Reconciled, s.Members = false, []observed.Member{member("m1")}
				s.Members[0].Ready, s.Members[0].Etcd.Alarms, s.Members[0].Etcd.DBSize = false, []string{"memberID:1 alarm:NOSPACE "}, 1000
			}),
		at("CheckMembers", "a member is still compacting", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, healthyCluster(),
			func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[2].Etcd.Compacted = 2000, false }),
		at("Healthy", "near the quota after defragmentation", statemachine.Persist, actionRecordOutcome, "", healthyCluster(),
			func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[1].Defragmented = 999, true }),
		at("CheckMembers", "at the quota after defragmentation", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, healthyCluster(),
			func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[1].Defragmented = 1000, true }),
		at("ExpiredIncomplete", "never defragmented", statemachine.Persist, actionRecordOutcome, backupsv1alpha1.ReasonIncomplete,
			healthyCluster(), func(s *state.Observed) { s.Now, s.Members[1].Etcd.DBSize = s.Deadline(), 1000 }),
		at("Healthy", "near the quota is accepted at the deadline", statemachine.Persist, actionRecordOutcome, "", healthyCluster(),
			func(s *state.Observed) { s.Now, s.Members[1].Etcd.DBSize = s.Deadline(), 999 }),
	}
}

func apiServerCases() []decideCase {
	resumed := with(withOutcome(goodOutcome), func(s *state.Observed) {
		s.Cluster.DeadlineRaised, s.Release = false, &observed.Release{Name: "etcd"}
		s.Lock.Fence, s.APIServers = false, state.APIServers{Listed: true, Reported: true}
	})
	return []decideCase{
		{"ListAPIServers", "after the release is resumed", with(resumed, func(s *state.Observed) {
			s.APIServers = state.APIServers{}
		}), statemachine.Persist, actionListAPIServers, backupsv1alpha1.ReasonRestartingConsumers},
		{"RecordAPIServers", "a Pod is gone", with(resumed, func(s *state.Observed) {
			s.APIServers.Changed, s.APIServers.Reported = true, false
		}), statemachine.Persist, actionRecordAPIServers, ""},
		{"ReportAPIServers", "the report is outdated", with(resumed, func(s *state.Observed) {
			s.APIServers.Reported, s.APIServers.Next = false, "a/b"
		}), statemachine.Do, actionReportAPIServers, ""},
		{"Evict", "the next Pod", with(resumed, func(s *state.Observed) { s.APIServers.Next = "a/b" }), statemachine.Do, actionEvict, ""},
		{"AwaitAPIServers", "a replacement is not ready", with(resumed, func(s *state.Observed) {
			s.APIServers.Waiting = "waiting"
		}), statemachine.Wait, "", backupsv1alpha1.ReasonRestartingConsumers},
		{"Succeeded", "the restart is disabled", with(resumed, func(s *state.Observed) {
			s.APIServers, s.Checkpoint.SkipAPIServerRestart = state.APIServers{}, true
		}), statemachine.Succeed, "", ""},
		{"Succeeded", "the job is deleted during the restart", with(resumed, func(s *state.Observed) {
			s.APIServers.Next, s.Job.Deleting = "a/b", true
		}), statemachine.Succeed, "", ""},
		{"Succeeded", "a dry run restarts no API servers", with(dryRun(), func(s *state.Observed) {
			s.Checkpoint.Outcome, s.Lock.Fence = &goodOutcome, false
		}), statemachine.Succeed, "", ""},
		{"DeleteCheckpoint", "a dry run keeps the older checkpoint", with(finishedJob(phaseSucceeded, goodOutcome), func(s *state.Observed) {
			s.Checkpoint.DryRun, s.Checkpoint.Superseded = true, "restore-x"
		}), statemachine.Do, actionDeleteCheckpoint, ""},
	}
}
