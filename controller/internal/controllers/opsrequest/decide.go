package opsrequest

import "github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"

type (
	// Decision is what to do next.
	Decision = statemachine.Decision[*reconcileContext, struct{}]
	// Row is one state of a request.
	Row = statemachine.Rule[Observed, *reconcileContext, struct{}]
)

// Table is what a request goes through.
var Table = statemachine.Table[Observed, *reconcileContext, struct{}]{
	{Name: "ended", When: func(s Observed) bool { return s.Ended }, Rules: []Row{
		statemachine.On("Forget", func(s Observed) bool { return s.underWay() != nil }, forget),
		statemachine.On("Wake", func(s Observed) bool { return s.Asleep && s.Kept }, wake),
		statemachine.On("Unlock", func(s Observed) bool { return s.Lock.Mine }, unlock),
		statemachine.On("LetGo", func(s Observed) bool { return s.Held }, letGo),
		statemachine.On("Finished", always, rest),
	}},
	{Name: "deleted before it began", When: func(s Observed) bool { return s.Deleting && s.Started.IsZero() }, Rules: []Row{
		statemachine.On("UnlockUntouched", func(s Observed) bool { return s.Lock.Mine }, unlock),
		statemachine.On("LetGoUntouched", func(s Observed) bool { return s.Held }, letGo),
		statemachine.On("Gone", always, rest),
	}},
	{Name: "waiting", When: func(s Observed) bool { return s.Started.IsZero() }, Rules: []Row{
		statemachine.On("Superseded", func(s Observed) bool { return s.Newer != "" }, superseded),
		statemachine.On("Proposed", func(s Observed) bool { return s.Proposed != "" && s.current() < s.total() }, proposed),
		statemachine.On("Refused", func(s Observed) bool { return s.Refused != nil && (s.Gone == "" || !s.queued()) }, refused),
		statemachine.On("Queue", Observed.queued, queue),
		statemachine.On("ClearAlarmFirst", func(s Observed) bool { return s.Resolved != "" && s.Lock.Ahead == "" }, clearAlarm),
		statemachine.On("NeverReady", func(s Observed) bool { return s.stood() && (s.incomplete() || s.unready()) }, neverReady),
		statemachine.On("AwaitMembers", Observed.incomplete, awaitMembers),
		statemachine.On("NothingToDo", func(s Observed) bool { return s.current() == s.total() }, successful),
		statemachine.On("AwaitReady", Observed.unready, awaitReady),
		statemachine.On("NeverUnblocked", func(s Observed) bool { return s.Blocked != nil && s.stood() }, neverUnblocked),
		statemachine.On("AwaitUnblocked", func(s Observed) bool { return s.Blocked != nil }, awaitUnblocked),
		statemachine.On("BeginLater", func(s Observed) bool { return s.Leaving != "" }, leave),
		statemachine.On("Hold", func(s Observed) bool { return !s.Held }, hold),
		statemachine.On("Lock", func(s Observed) bool { return !s.Lock.Mine }, takeLock),
		statemachine.On("Start", always, start),
	}},
	{Name: "left to a RestoreJob", When: func(s Observed) bool { return s.Restore != nil }, Rules: []Row{
		statemachine.On("Restored", func(s Observed) bool { return s.Restore.Ended && s.Restore.Succeeded }, madeAnew),
		statemachine.On("NotRestored", func(s Observed) bool { return s.Restore.Ended }, notMadeAnew),
		statemachine.On("HandOver", func(s Observed) bool { return s.Lock.Mine }, handOver),
		statemachine.On("LeaveAlone", func(s Observed) bool { return s.Deleting && !s.Asleep }, leaveAlone),
		statemachine.On("AwaitRestore", always, awaitRestore),
	}},
	{Name: "without its cluster", When: func(s Observed) bool { return s.Gone != "" }, Rules: []Row{
		statemachine.On("ClusterGone", always, clusterGone),
	}},
	{Name: "with a member under way", When: func(s Observed) bool { return s.underWay() != nil }, Rules: []Row{
		statemachine.On("TryAgain", func(s Observed) bool { return s.Retries > 0 && s.gaveUp() && !s.Deleting }, tryAgain),
		statemachine.On("NotBack", Observed.gaveUp, notBack),
		statemachine.On("OverruledMidway", func(s Observed) bool { return s.Overruled != "" }, overruled),
		statemachine.On("ChangeAgain", func(s Observed) bool { return s.underWay().UnderWay.Outdated && !s.underWay().UnderWay.Back }, changeAgain),
		statemachine.On("Back", func(s Observed) bool { return s.arrived() && s.underWay().Healthy }, back),
		statemachine.On("MendNext", func(s Observed) bool { return s.arrived() && s.healthy() == 0 && s.nextCrashes() }, mendNext),
		statemachine.On("PutBack", func(s Observed) bool { return (s.late() || s.underWay().hopeless()) && !s.underWay().UnderWay.Back }, putBack),
		statemachine.On("StepDown", func(s Observed) bool { return s.evictable() && s.underWay().Leads && s.heir() != nil }, moveLeader),
		statemachine.On("Evict", Observed.evictable, evict),
		statemachine.On("EvictAgain", func(s Observed) bool { return s.underWay().replaced() && s.underWay().Healthy }, again),
		statemachine.On("AwaitMember", always, awaitMember),
	}},
	{Name: "between members", Rules: []Row{
		statemachine.On("Settle", func(s Observed) bool { return s.Now.Before(s.Started.Add(startPause)) }, settle),
		statemachine.On("Stopped", func(s Observed) bool { return s.Deleting && (s.HalfDone == "" || s.awaits() != "") }, stopped),
		statemachine.On("Overruled", func(s Observed) bool { return s.Overruled != "" }, overruled),
		statemachine.On("ClearAlarm", func(s Observed) bool { return s.Resolved != "" }, clearAlarm),
		statemachine.On("Unmet", func(s Observed) bool { return s.Unmet != nil && s.current() == s.total() }, unmet),
		statemachine.On("Removed", Observed.removed, memberRemoved),
		statemachine.On("Successful", func(s Observed) bool {
			return s.Wide == "" && s.current() == s.total() && (s.Harmless || s.healthy() == s.total())
		}, successful),
		statemachine.On("GoOnLater", func(s Observed) bool { return s.Leaving != "" && s.HalfDone == "" && !s.Asleep }, leave),
		statemachine.On("LockAgain", func(s Observed) bool { return !s.Lock.Mine && s.Lock.Ahead == "" }, takeLock),
		statemachine.On("AwaitLock", func(s Observed) bool { return !s.Lock.Mine }, queue),
		statemachine.On("Wide", func(s Observed) bool { return s.Wide != "" && s.Blocked == nil }, wide),
		statemachine.On("NotInTime", func(s Observed) bool { return s.awaits() != "" && s.stood() }, notInTime),
		statemachine.On("AwaitInPlace", func(s Observed) bool { return s.awaits() != "" }, awaitInPlace),
		statemachine.On("BlockedTooLong", func(s Observed) bool { return s.Blocked != nil && s.stood() }, neverUnblocked),
		statemachine.On("Blocked", func(s Observed) bool { return s.Blocked != nil }, awaitUnblocked),
		statemachine.On("OthersNotHealthy", func(s Observed) bool { return !s.ready() && s.stood() }, othersNotHealthy),
		statemachine.On("AwaitQuorum", func(s Observed) bool { return !s.ready() }, awaitQuorum),
		statemachine.On("MoveLeader", func(s Observed) bool { return s.disrupts(s.next()) && s.next().Leads && s.heir() != nil }, moveLeader),
		statemachine.On("InPlace", func(s Observed) bool { return s.InPlace && !s.next().NeedsRestart }, inPlace),
		statemachine.On("Change", always, change),
	}},
}

func always(Observed) bool { return true }
