package restorejob

import (
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/finish"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/prepare"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/replace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/state"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/controllers/restorejob/step"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/observed"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
)

// dryRun has proven the snapshot and written its report.
func dryRun() state.Observed {
	return with(captured(), func(s *state.Observed) {
		s.Checkpoint.DryRun, s.Checkpoint.PreparedKey, s.Gates.Prepared = true, "", false
		s.Checkpoint.SuspendIntended, s.Checkpoint.HasRelease, s.Release = false, false, &observed.Release{Name: "etcd"}
	})
}

func reportCases() []decideCase {
	at := func(row, name string, verb statemachine.Verb, action string, reason string, change func(*state.Observed)) decideCase {
		return decideCase{row, name, with(captured(), change), verb, action, reason}
	}
	return []decideCase{
		at("Report", "not reported", statemachine.Do, prepare.ActionReport.Name, backupsv1alpha1.ReasonReporting, func(s *state.Observed) { s.Reported = false }),
		at("Unfit", "what is refused leaves no report", statemachine.Persist, step.ActionConclude.Name, "x", func(s *state.Observed) { s.Unfit, s.Reported = &observed.Problem{Reason: "x", Message: "y"}, false }),
		{"Report", "a dry run reports what does not fit", with(dryRun(), func(s *state.Observed) { s.Unfit, s.Reported = &observed.Problem{Reason: "x", Message: "y"}, false }), statemachine.Do, prepare.ActionReport.Name, ""},
		{"Unfit", "and fails for it", with(dryRun(), func(s *state.Observed) { s.Unfit = &observed.Problem{Reason: "x", Message: "y"} }), statemachine.Persist, step.ActionConclude.Name, "x"},
		{"DryRun", "a dry run ends here", dryRun(), statemachine.Persist, step.ActionConclude.Name, backupsv1alpha1.ReasonDryRun},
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
		at("Disarm", "an alarm came along", statemachine.Do, replace.ActionDisarm.Name, backupsv1alpha1.ReasonDisarming, whole3(), func(s *state.Observed) {
			s.Cluster.QuotaBytes, s.Members[1].Etcd.Alarms = 10, []string{"memberID:1 alarm:NOSPACE "}
		}),
		at("Disarm", "an alarm keeps the first member from being ready", statemachine.Do, replace.ActionDisarm.Name, "", whole3(), func(s *state.Observed) {
			s.Cluster.QuotaBytes, s.Cluster.Reconciled, s.Members = 10, false, []observed.Member{member("m1")}
			s.Members[0].Ready, s.Members[0].Etcd.Alarms = false, []string{"memberID:1 alarm:NOSPACE "}
		}),
		at("WaitServing", "an answer of a member that is not ready serves nobody", statemachine.Wait, "", "", whole3(), func(s *state.Observed) {
			s.Cluster.Reconciled, s.Members = false, s.Members[:1]
			s.Members[0].Ready = false
		}),
		at("Verify", "a full database keeps its alarm", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Observed) {
			s.Cluster.QuotaBytes, s.Members[1].Etcd.Alarms, s.Members[2].Etcd.DBSize = 10, []string{"memberID:1 alarm:NOSPACE "}, 10
			s.Members[2].Defragmented = true
		}),
		at("Defragment", "a file has come near the quota", statemachine.Do, replace.ActionDefragment.Name, backupsv1alpha1.ReasonDefragmenting, whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize = 900 }),
		at("Defragment", "the seed is full before others come", statemachine.Do, replace.ActionDefragment.Name, "", whole3(), func(s *state.Observed) {
			s.Cluster.Reconciled, s.Members = false, []observed.Member{member("m1")}
			s.Members[0].Ready, s.Members[0].Etcd.Alarms, s.Members[0].Etcd.DBSize = false, []string{"memberID:1 alarm:NOSPACE "}, 1000
		}),
		at("Verify", "a member still deletes", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[2].Etcd.Compacted = 2000, false }),
		at("Whole", "its data come near the quota", statemachine.Persist, step.ActionConclude.Name, "", whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[1].Defragmented = 999, true }),
		at("Verify", "its data are too many", statemachine.Wait, "", backupsv1alpha1.ReasonVerifying, whole3(), func(s *state.Observed) { s.Members[1].Etcd.DBSize, s.Members[1].Defragmented = 1000, true }),
		at("ExpiredIncomplete", "it was never defragmented", statemachine.Persist, step.ActionConclude.Name, backupsv1alpha1.ReasonIncomplete, whole3(), func(s *state.Observed) { s.Now, s.Members[1].Etcd.DBSize = s.Deadline(), 1000 }),
		at("Whole", "near is good enough at the deadline", statemachine.Persist, step.ActionConclude.Name, "", whole3(), func(s *state.Observed) { s.Now, s.Members[1].Etcd.DBSize = s.Deadline(), 999 }),
	}
}

func consumerCases() []decideCase {
	resumed := with(ended3(good), func(s *state.Observed) {
		s.Cluster.DeadlineRaised, s.Release = false, &observed.Release{Name: "etcd"}
		s.Lock.Fence, s.Consumers = false, state.ConsumersFacts{Listed: true, Told: true}
	})
	return []decideCase{
		{"ListConsumers", "then the consumers", with(resumed, func(s *state.Observed) { s.Consumers = state.ConsumersFacts{} }), statemachine.Persist, finish.ActionListConsumers.Name, backupsv1alpha1.ReasonRestartingConsumers},
		{"NoteConsumers", "a Pod has gone", with(resumed, func(s *state.Observed) { s.Consumers.Changed, s.Consumers.Told = true, false }), statemachine.Persist, finish.ActionNoteConsumers.Name, ""},
		{"TellConsumers", "the report is behind", with(resumed, func(s *state.Observed) { s.Consumers.Told, s.Consumers.Next = false, "a/b" }), statemachine.Do, finish.ActionTellConsumers.Name, ""},
		{"Evict", "the next Pod", with(resumed, func(s *state.Observed) { s.Consumers.Next = "a/b" }), statemachine.Do, finish.ActionEvict.Name, ""},
		{"WaitConsumers", "a replacement is not ready", with(resumed, func(s *state.Observed) { s.Consumers.Waiting = "waiting" }), statemachine.Wait, "", backupsv1alpha1.ReasonRestartingConsumers},
		{"Succeeded", "the consumers are not to be restarted", with(resumed, func(s *state.Observed) { s.Consumers, s.Checkpoint.KeepConsumers = state.ConsumersFacts{}, true }), statemachine.Succeed, "", ""},
		{"Succeeded", "the job is deleted while consumers wait", with(resumed, func(s *state.Observed) { s.Consumers.Next, s.Job.Deleting = "a/b", true }), statemachine.Succeed, "", ""},
		{"Succeeded", "a dry run leaves older records and consumers alone", with(dryRun(), func(s *state.Observed) { s.Checkpoint.Outcome, s.Lock.Fence = &good, false }), statemachine.Succeed, "", ""},
		{"Forget", "a dry run leaves the older record", with(finished3(okPhase, good), func(s *state.Observed) { s.Checkpoint.DryRun, s.Checkpoint.Superseded = true, "restore-x" }), statemachine.Do, finish.ActionForget.Name, ""},
	}
}

// brokenReportRule names the rule of dry runs, alarms and consumers that a decision breaks.
func brokenReportRule(s state.Observed, d step.Decision) string {
	if s.Checkpoint != nil && s.Checkpoint.DryRun && state.Reversible(s) && slices.Contains([]string{prepare.ActionIntendPrepare.Name, prepare.ActionPrepare.Name, prepare.ActionIntendSafety.Name, prepare.ActionRequestSafety.Name, prepare.ActionIntendKeep.Name, prepare.ActionIntendSuspend.Name, step.ActionSuspend.Name, step.ActionFence.Name}, d.Action.Name) {
		return "a dry run changes nothing"
	}
	if slices.Contains([]string{finish.ActionEvict.Name, replace.ActionDisarm.Name, replace.ActionDefragment.Name}, d.Action.Name) && (!s.Ours() || !s.Latched()) {
		return "consumers and alarms have their turn on a restored cluster only"
	}
	return ""
}
