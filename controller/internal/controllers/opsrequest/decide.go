package opsrequest

import "github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/engine"

type (
	// Decision is what to do next.
	Decision = engine.Decision[*pass, struct{}]
	// Row is one state of a request.
	Row = engine.Row[Seen, *pass, struct{}]
)

// Table is what a request goes through.
var Table = engine.Table[Seen, *pass, struct{}]{
	{Name: "ended", When: func(s Seen) bool { return s.Ended }, Rows: []Row{
		engine.On("Forget", func(s Seen) bool { return s.underWay() != nil }, forget),
		engine.On("Wake", func(s Seen) bool { return s.Asleep && s.Kept }, wake),
		engine.On("Unlock", func(s Seen) bool { return s.Lock.Mine }, unlock),
		engine.On("LetGo", func(s Seen) bool { return s.Held }, letGo),
		engine.On("Finished", always, rest),
	}},
	{Name: "deleted before it began", When: func(s Seen) bool { return s.Deleting && s.Started.IsZero() }, Rows: []Row{
		engine.On("UnlockUntouched", func(s Seen) bool { return s.Lock.Mine }, unlock),
		engine.On("LetGoUntouched", func(s Seen) bool { return s.Held }, letGo),
		engine.On("Gone", always, rest),
	}},
	{Name: "waiting", When: func(s Seen) bool { return s.Started.IsZero() }, Rows: []Row{
		engine.On("Superseded", func(s Seen) bool { return s.Newer != "" }, superseded),
		engine.On("Proposed", func(s Seen) bool { return s.Proposed != "" && s.current() < s.total() }, proposed),
		engine.On("Refused", func(s Seen) bool { return s.Refused != nil && (s.Gone == "" || !s.queued()) }, refused),
		engine.On("Queue", Seen.queued, queue),
		engine.On("ClearAlarmFirst", func(s Seen) bool { return s.Resolved != "" && s.Lock.Ahead == "" }, clearAlarm),
		engine.On("NeverReady", func(s Seen) bool { return s.stood() && (s.incomplete() || s.unready()) }, neverReady),
		engine.On("AwaitMembers", Seen.incomplete, awaitMembers),
		engine.On("NothingToDo", func(s Seen) bool { return s.current() == s.total() }, successful),
		engine.On("AwaitReady", Seen.unready, awaitReady),
		engine.On("NeverUnblocked", func(s Seen) bool { return s.Blocked != nil && s.stood() }, neverUnblocked),
		engine.On("AwaitUnblocked", func(s Seen) bool { return s.Blocked != nil }, awaitUnblocked),
		engine.On("BeginLater", func(s Seen) bool { return s.Leaving != "" }, leave),
		engine.On("Hold", func(s Seen) bool { return !s.Held }, hold),
		engine.On("Lock", func(s Seen) bool { return !s.Lock.Mine }, takeLock),
		engine.On("Start", always, start),
	}},
	{Name: "left to a RestoreJob", When: func(s Seen) bool { return s.Restore != nil }, Rows: []Row{
		engine.On("Restored", func(s Seen) bool { return s.Restore.Ended && s.Restore.Succeeded }, madeAnew),
		engine.On("NotRestored", func(s Seen) bool { return s.Restore.Ended }, notMadeAnew),
		engine.On("HandOver", func(s Seen) bool { return s.Lock.Mine }, handOver),
		engine.On("LeaveAlone", func(s Seen) bool { return s.Deleting && !s.Asleep }, leaveAlone),
		engine.On("AwaitRestore", always, awaitRestore),
	}},
	{Name: "without its cluster", When: func(s Seen) bool { return s.Gone != "" }, Rows: []Row{
		engine.On("ClusterGone", always, clusterGone),
	}},
	{Name: "with a member under way", When: func(s Seen) bool { return s.underWay() != nil }, Rows: []Row{
		engine.On("TryAgain", func(s Seen) bool { return s.Retries > 0 && s.gaveUp() && !s.Deleting }, tryAgain),
		engine.On("NotBack", Seen.gaveUp, notBack),
		engine.On("OverruledMidway", func(s Seen) bool { return s.Overruled != "" }, overruled),
		engine.On("ChangeAgain", func(s Seen) bool { return s.underWay().UnderWay.Outdated && !s.underWay().UnderWay.Back }, changeAgain),
		engine.On("Back", func(s Seen) bool { return s.arrived() && s.underWay().Healthy }, back),
		engine.On("MendNext", func(s Seen) bool { return s.arrived() && s.healthy() == 0 && s.nextCrashes() }, mendNext),
		engine.On("PutBack", func(s Seen) bool { return (s.late() || s.underWay().hopeless()) && !s.underWay().UnderWay.Back }, putBack),
		engine.On("StepDown", func(s Seen) bool { return s.evictable() && s.underWay().Leads && s.heir() != nil }, moveLeader),
		engine.On("Evict", Seen.evictable, evict),
		engine.On("EvictAgain", func(s Seen) bool { return s.underWay().replaced() && s.underWay().Healthy }, again),
		engine.On("AwaitMember", always, awaitMember),
	}},
	{Name: "between members", Rows: []Row{
		engine.On("Settle", func(s Seen) bool { return s.Now.Before(s.Started.Add(startPause)) }, settle),
		engine.On("Stopped", func(s Seen) bool { return s.Deleting && (s.HalfDone == "" || s.awaits() != "") }, stopped),
		engine.On("Overruled", func(s Seen) bool { return s.Overruled != "" }, overruled),
		engine.On("ClearAlarm", func(s Seen) bool { return s.Resolved != "" }, clearAlarm),
		engine.On("Unmet", func(s Seen) bool { return s.Unmet != nil && s.current() == s.total() }, unmet),
		engine.On("Removed", Seen.removed, memberRemoved),
		engine.On("Successful", func(s Seen) bool {
			return s.Wide == "" && s.current() == s.total() && (s.Harmless || s.healthy() == s.total())
		}, successful),
		engine.On("GoOnLater", func(s Seen) bool { return s.Leaving != "" && s.HalfDone == "" && !s.Asleep }, leave),
		engine.On("LockAgain", func(s Seen) bool { return !s.Lock.Mine && s.Lock.Ahead == "" }, takeLock),
		engine.On("AwaitLock", func(s Seen) bool { return !s.Lock.Mine }, queue),
		engine.On("Wide", func(s Seen) bool { return s.Wide != "" && s.Blocked == nil }, wide),
		engine.On("NotInTime", func(s Seen) bool { return s.awaits() != "" && s.stood() }, notInTime),
		engine.On("AwaitInPlace", func(s Seen) bool { return s.awaits() != "" }, awaitInPlace),
		engine.On("BlockedTooLong", func(s Seen) bool { return s.Blocked != nil && s.stood() }, neverUnblocked),
		engine.On("Blocked", func(s Seen) bool { return s.Blocked != nil }, awaitUnblocked),
		engine.On("OthersNotHealthy", func(s Seen) bool { return !s.ready() && s.stood() }, othersNotHealthy),
		engine.On("AwaitQuorum", func(s Seen) bool { return !s.ready() }, awaitQuorum),
		engine.On("MoveLeader", func(s Seen) bool { return s.disrupts(s.next()) && s.next().Leads && s.heir() != nil }, moveLeader),
		engine.On("InPlace", func(s Seen) bool { return s.InPlace && !s.next().NeedsRestart }, inPlace),
		engine.On("Change", always, change),
	}},
}

func always(Seen) bool { return true }
