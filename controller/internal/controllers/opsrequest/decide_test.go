package opsrequest

import (
	"fmt"
	"math/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/quorum"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/statemachine/tabletest"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// rolling is a request that has begun, with one member done, one to go and the leader last.
func rolling() Observed {
	return Observed{
		Now: noon.Add(time.Minute), Wish: "spec.version 3.6.16", Brings: true, Held: true, Started: noon, Timeout: 10 * time.Minute, Lock: LockFacts{Mine: true}, Wanted: 3,
		Members: []Member{{Name: "a", Current: true, Healthy: true, Pod: "1"}, {Name: "b", Healthy: true, Leads: true, Pod: "2"}, {Name: "c", Healthy: true, Pod: "3"}},
	}
}

func waiting() Observed {
	s := rolling()
	s.Started, s.Held, s.Lock.Mine = time.Time{}, false, false
	return s
}

// away is rolling with member c under way.
func away(edit func(*Observed, *Member)) Observed {
	s := rolling()
	c := &s.Members[2]
	c.UnderWay = &UnderWay{At: s.Now.Add(-time.Second), Pod: "3"}
	edit(&s, c)
	return s
}

func with(s Observed, edits ...func(*Observed)) Observed {
	for _, edit := range edits {
		edit(&s)
	}
	return s
}

// scaled is a request for another number of members, of whom all that are there vote.
func scaled(target int) func(*Observed) {
	return func(s *Observed) {
		s.Target = target
		for i := range s.Members {
			s.Members[i].Current = true
		}
	}
}

func cordoned(s *Observed) { s.Blocked = &Refusal{Reason: "NodeUnavailable", Message: "cordoned"} }
func timedOut(s *Observed) { s.Waiting = s.Now.Add(-s.Timeout) }

func left(r Restore) func(*Observed) { return func(s *Observed) { s.Restore = &r } }

func isBack(_ *Observed, c *Member)   { c.Pod, c.Current = "4", true }
func restored(_ *Observed, c *Member) { c.UnderWay.Back = true }

var examples = []struct {
	name string
	seen Observed
	row  string
	verb statemachine.Verb
}{
	{"a member was under way at the end", with(away(isBack), func(s *Observed) { s.Ended = true }), "Forget", statemachine.Do},
	{"control planes sleep at the end", with(rolling(), func(s *Observed) { s.Ended, s.Asleep, s.Kept = true, true, true }), "Wake", statemachine.Do},
	{"control planes sleep, and no etcd has their data", with(rolling(), func(s *Observed) { s.Ended, s.Asleep = true, true }), "Unlock", statemachine.Do},
	{"the lock is still held at the end", with(rolling(), func(s *Observed) { s.Ended = true }), "Unlock", statemachine.Do},
	{"the finalizer goes last", with(rolling(), func(s *Observed) { s.Ended, s.Lock.Mine = true, false }), "LetGo", statemachine.Do},
	{"all is over", with(rolling(), func(s *Observed) { s.Ended, s.Lock.Mine, s.Held = true, false, false }), "Finished", statemachine.Idle},

	{"deleted with the lock, before it began", with(waiting(), func(s *Observed) { s.Deleting, s.Lock.Mine, s.Held = true, true, true }), "UnlockUntouched", statemachine.Do},
	{"deleted and held, before it began", with(waiting(), func(s *Observed) { s.Deleting, s.Held = true, true }), "LetGoUntouched", statemachine.Do},
	{"deleted before it began", with(waiting(), func(s *Observed) { s.Deleting = true }), "Gone", statemachine.Idle},

	{"a newer one does the same", with(waiting(), func(s *Observed) { s.Newer = "n" }), "Superseded", statemachine.Succeed},
	{"nobody has said go", with(waiting(), func(s *Observed) { s.Proposed = "would restart" }), "Proposed", statemachine.Wait},
	{"nobody has said go, and the difference is gone", with(waiting(), func(s *Observed) {
		s.Proposed, s.Members[1].Current, s.Members[2].Current = "would restart", true, true
	}), "NothingToDo", statemachine.Succeed},
	{"something speaks against it", with(waiting(), func(s *Observed) { s.Refused = &Refusal{Reason: "R", Message: "no"} }), "Refused", statemachine.Fail},
	{"a member is still to come", with(waiting(), func(s *Observed) { s.Wanted = 4 }), "AwaitMembers", statemachine.Wait},
	{"it does not come", with(waiting(), func(s *Observed) { s.Wanted, s.Waiting = 4, s.Now.Add(-10*time.Minute) }), "NeverReady", statemachine.Fail},
	{"it is another request that waits for it", with(waiting(), func(s *Observed) { s.Wanted, s.Waiting, s.Lock.Ahead = 4, s.Now.Add(-10*time.Minute), "EtcdOpsRequest" }), "Queue", statemachine.Wait},
	{"members that do not come are given up", with(waiting(), scaled(3), func(s *Observed) { s.Wanted, s.Wide = 5, "scaling from 5 to 3 members" }), "Hold", statemachine.Do},
	{"more members are asked for", with(waiting(), scaled(5), func(s *Observed) { s.Wide = "scaling from 3 to 5 members" }), "Hold", statemachine.Do},
	{"nothing to do", with(waiting(), func(s *Observed) { s.Members = s.Members[:1]; s.Wanted = 1 }), "NothingToDo", statemachine.Succeed},
	{"a member is away before it begins", with(waiting(), func(s *Observed) { s.IfReady, s.Members[0].Healthy = true, false }), "AwaitReady", statemachine.Wait},
	{"a member crashes before it begins: that may be what the change mends", with(waiting(), func(s *Observed) { s.IfReady, s.Members[2].Healthy, s.Members[2].Crashing = true, false, true }), "Hold", statemachine.Do},
	{"a backup runs", with(waiting(), func(s *Observed) { s.Lock.Ahead = "BackupJob" }), "Queue", statemachine.Wait},
	{"a restore has deleted the cluster for now", with(waiting(), func(s *Observed) {
		s.Lock.Ahead, s.Gone, s.Refused, s.Members, s.Wanted = "RestoreJob", "gone", &Refusal{}, nil, 0
	}), "Queue", statemachine.Wait},
	{"an alarm has outlived its cause", with(waiting(), func(s *Observed) { s.Resolved = "NOSPACE" }), "ClearAlarmFirst", statemachine.Do},
	{"a node is cordoned", with(waiting(), cordoned), "AwaitUnblocked", statemachine.Wait},
	{"a node stays cordoned", with(waiting(), cordoned, timedOut), "NeverUnblocked", statemachine.Fail},
	{"the controller is about to go", with(waiting(), func(s *Observed) { s.Leaving = "uninstalled" }), "BeginLater", statemachine.Wait},
	{"hold it first", waiting(), "Hold", statemachine.Do},
	{"then lock", with(waiting(), func(s *Observed) { s.Held = true }), "Lock", statemachine.Do},
	{"then start", with(waiting(), func(s *Observed) { s.Held, s.Lock.Mine = true, true }), "Start", statemachine.Persist},

	{"a RestoreJob has made the cluster anew", with(rolling(), left(Restore{Ended: true, Succeeded: true})), "Restored", statemachine.Succeed},
	{"a RestoreJob has failed", with(rolling(), left(Restore{Ended: true})), "NotRestored", statemachine.Fail},
	{"a RestoreJob needs the lock", with(rolling(), left(Restore{})), "HandOver", statemachine.Do},
	{"deleted while a RestoreJob is at work", with(rolling(), left(Restore{}), func(s *Observed) { s.Lock.Mine, s.Deleting = false, true }), "LeaveAlone", statemachine.Fail},
	{"deleted while control planes sleep for a RestoreJob", with(rolling(), left(Restore{}), func(s *Observed) { s.Lock.Mine, s.Deleting, s.Asleep = false, true, true }), "AwaitRestore", statemachine.Wait},
	{"a RestoreJob has deleted the cluster", with(rolling(), left(Restore{}), func(s *Observed) { s.Lock.Mine, s.Gone = false, "gone" }), "AwaitRestore", statemachine.Wait},

	{"the cluster is gone", with(rolling(), func(s *Observed) { s.Gone = "gone" }), "ClusterGone", statemachine.Fail},

	{"it has its former values again", away(func(s *Observed, c *Member) { isBack(s, c); restored(s, c) }), "NotBack", statemachine.Fail},
	{"it has its former values again, and may be tried again", with(away(func(s *Observed, c *Member) { isBack(s, c); restored(s, c) }), func(s *Observed) { s.Retries = 1 }), "TryAgain", statemachine.Do},
	{"not even those bring it back", away(func(s *Observed, c *Member) { restored(s, c); c.Pod, c.UnderWay.At = "", s.Now.Add(-21*time.Minute) }), "NotBack", statemachine.Fail},
	{"the version was set back too late", with(away(isBack), func(s *Observed) { s.Overruled = "too late" }), "OverruledMidway", statemachine.Fail},
	{"its node was cordoned before the eviction", with(away(func(*Observed, *Member) {}), cordoned), "AwaitMember", statemachine.Wait},
	{"the edit was taken back meanwhile", away(func(s *Observed, c *Member) {
		c.Pod, c.UnderWay.Outdated, c.UnderWay.At = "4", true, s.Now.Add(-10*time.Minute)
	}), "ChangeAgain", statemachine.Do},
	{"it takes too long", away(func(s *Observed, c *Member) { c.Pod, c.UnderWay.At = "4", s.Now.Add(-10*time.Minute) }), "PutBack", statemachine.Do},
	{"it crashes", away(func(_ *Observed, c *Member) { c.Pod, c.Crashing, c.Healthy = "4", true, false }), "PutBack", statemachine.Do},
	{"a restart that takes too long", with(away(func(s *Observed, c *Member) { c.Pod, c.UnderWay.At = "4", s.Now.Add(-10*time.Minute) }), func(s *Observed) { s.Brings = false }), "PutBack", statemachine.Fail},
	{"it is back", away(isBack), "Back", statemachine.Do},
	{"its Pod has to go", away(func(*Observed, *Member) {}), "Evict", statemachine.Do},
	{"its Pod has to go, but another one is away now", away(func(s *Observed, _ *Member) { s.Members[0].Healthy = false }), "AwaitMember", statemachine.Wait},
	{"the Pod with the bad values has to go, whatever the others do", away(func(s *Observed, c *Member) { restored(s, c); c.Healthy, s.Members[0].Healthy = false, false }), "Evict", statemachine.Do},
	{"it has come up after all, and the quorum needs it", away(func(s *Observed, c *Member) { restored(s, c); s.Members[0].Healthy = false }), "AwaitMember", statemachine.Wait},
	{"it was elected meanwhile", away(func(s *Observed, c *Member) { c.Leads, s.Members[1].Leads = true, false }), "StepDown", statemachine.Do},
	{"it has no quorum while the next one crashes", away(func(s *Observed, c *Member) {
		isBack(s, c)
		c.Healthy, s.Members[0].Healthy, s.Members[1].Healthy, s.Members[1].Crashing = false, false, false, true
	}), "MendNext", statemachine.Do},
	{"the new Pod has the former values", away(func(_ *Observed, c *Member) { c.Pod = "4" }), "EvictAgain", statemachine.Do},
	{"it comes up", away(func(_ *Observed, c *Member) { c.Pod, c.Healthy = "4", false }), "AwaitMember", statemachine.Wait},
	{"deleted with a member under way", with(away(func(_ *Observed, c *Member) { c.Pod, c.Healthy = "4", false }), func(s *Observed) { s.Deleting = true }), "AwaitMember", statemachine.Wait},

	{"in the second in which it began", with(rolling(), func(s *Observed) { s.Now = noon.Add(time.Second / 2) }), "Settle", statemachine.Wait},
	{"deleted between two members", with(rolling(), func(s *Observed) { s.Deleting = true }), "Stopped", statemachine.Fail},
	{"deleted, and a password is half changed", with(rolling(), func(s *Observed) { s.Deleting, s.HalfDone, s.InPlace, s.Harmless = true, "two passwords", true, true }), "InPlace", statemachine.Do},
	{"deleted, and nobody can finish it", with(rolling(), func(s *Observed) { s.Deleting, s.HalfDone, s.Members[2].Awaits = true, "two passwords", "no quorum" }), "Stopped", statemachine.Fail},
	{"all are there", with(rolling(), func(s *Observed) { s.Members[1].Current, s.Members[2].Current = true, true }), "Successful", statemachine.Succeed},
	{"all are current and one is away", with(rolling(), func(s *Observed) {
		s.Members[1].Current, s.Members[2].Current, s.Members[0].Healthy = true, true, false
	}), "AwaitQuorum", statemachine.Wait},
	{"the controller is about to go, and a member is done", with(rolling(), func(s *Observed) { s.Leaving = "uninstalled" }), "GoOnLater", statemachine.Wait},
	{"the same, and a password is half changed", with(rolling(), func(s *Observed) {
		s.Leaving, s.HalfDone, s.InPlace, s.Harmless = "uninstalled", "two passwords", true, true
	}), "InPlace", statemachine.Do},
	{"the controller is about to go, and a member is away", away(func(s *Observed, c *Member) { isBack(s, c); s.Leaving = "uninstalled" }), "Back", statemachine.Do},
	{"somebody took the Lease away", with(rolling(), func(s *Observed) { s.Lock.Mine = false }), "LockAgain", statemachine.Do},
	{"another one has the Lease", with(rolling(), func(s *Observed) { s.Lock = LockFacts{Ahead: "RestoreJob"} }), "AwaitLock", statemachine.Wait},
	{"another one is away for long", with(rolling(), func(s *Observed) { s.Members[0].Healthy, s.Waiting = false, s.Now.Add(-10*time.Minute) }), "OthersNotHealthy", statemachine.Fail},
	{"another one is away", with(rolling(), func(s *Observed) { s.Members[0].Healthy, s.Waiting = false, s.Now.Add(-time.Minute) }), "AwaitQuorum", statemachine.Wait},
	{"a node is cordoned midway", with(rolling(), cordoned), "Blocked", statemachine.Wait},
	{"a node stays cordoned midway", with(rolling(), cordoned, timedOut), "BlockedTooLong", statemachine.Fail},
	{"the database is still full", with(rolling(), scaled(0), func(s *Observed) {
		s.Unmet = &Refusal{Reason: "DatabaseFull"}
	}), "Unmet", statemachine.Fail},
	{"the replacement waits for another member", with(rolling(), scaled(0), func(s *Observed) {
		s.Replaces, s.Wanted, s.Members[2].Healthy, s.Members[2].Broken = true, 4, false, true
	}), "Removed", statemachine.Succeed},
	{"control planes are scaled down, and the controller is about to go", with(rolling(), func(s *Observed) {
		s.Leaving, s.Asleep, s.Wide = "uninstalled", true, "copying"
	}), "Wide", statemachine.Do},
	{"a defragmentation", with(rolling(), func(s *Observed) { s.InPlace = true }), "InPlace", statemachine.Do},
	{"room again, and the alarm is up", with(rolling(), func(s *Observed) {
		s.InPlace, s.Resolved, s.Members[1].Current, s.Members[2].Current = true, "NOSPACE", true, true
	}), "ClearAlarm", statemachine.Do},
	{"members vote, and there are to be more", with(rolling(), scaled(5), func(s *Observed) { s.Wide = "scaling from 3 to 5 members" }), "Wide", statemachine.Do},
	{"the number of members is not changed without the lock", with(rolling(), scaled(5), func(s *Observed) { s.Wide, s.Lock = "scaling", LockFacts{Ahead: "RestoreJob"} }), "AwaitLock", statemachine.Wait},
	{"members are still to come", with(rolling(), scaled(5)), "AwaitInPlace", statemachine.Wait},
	{"members do not come", with(rolling(), scaled(5), func(s *Observed) { s.Waiting = s.Now.Add(-10 * time.Minute) }), "NotInTime", statemachine.Fail},
	{"somebody else says how many members there are", with(rolling(), scaled(5), func(s *Observed) { s.Wide, s.Overruled = "scaling", "it is 3 again" }), "Overruled", statemachine.Fail},
	{"a member that is to go is still there", with(rolling(), scaled(1), func(s *Observed) { s.Members[1].Current, s.Members[1].Awaits = false, "it is taken out" }), "AwaitInPlace", statemachine.Wait},
	{"the leader is the last", with(rolling(), func(s *Observed) { s.Members[2].Current = true }), "MoveLeader", statemachine.Do},
	{"a follower", rolling(), "Change", statemachine.Do},
	{"a volume grows", with(rolling(), func(s *Observed) { s.InPlace, s.Harmless, s.Members[2].Awaits = true, true, "it grows" }), "AwaitInPlace", statemachine.Wait},
	{"a volume does not grow", with(rolling(), func(s *Observed) {
		s.InPlace, s.Harmless, s.Members[2].Awaits, s.Waiting = true, true, "it grows", s.Now.Add(-10*time.Minute)
	}), "NotInTime", statemachine.Fail},
	{"a larger volume needs no healthy members", with(rolling(), func(s *Observed) {
		s.InPlace, s.Harmless, s.Members[0].Healthy, s.Members[1].Healthy = true, true, false, false
	}), "InPlace", statemachine.Do},
	{"two members without downtime", with(rolling(), func(s *Observed) { s.Members, s.Wanted = s.Members[:2], 2 }), "AwaitQuorum", statemachine.Wait},
	{"one member with downtime", with(rolling(), func(s *Observed) { s.Members, s.Wanted, s.Downtime = s.Members[1:2], 1, true }), "Change", statemachine.Do},
}

func TestDecide(t *testing.T) {
	for _, e := range examples {
		t.Run(e.name, func(t *testing.T) {
			d := Table.Decide(e.seen)
			require.Equal(t, e.row, d.Rule, "%s: %s", d.Reason, d.Message)
			require.Equal(t, e.verb, d.Verb)
			require.True(t, d.Verb == statemachine.Idle || d.Message != "")
		})
	}
}

// Whatever the members do, no Pod is told to go that the quorum needs, and no second one while another is under way.
func TestDecideKeepsTheQuorum(t *testing.T) {
	seed := int64(1)
	rng := rand.New(rand.NewSource(seed))
	coin := func() bool { return rng.Intn(2) == 0 }
	for i := range 200_000 {
		n := 1 + rng.Intn(7)
		s := Observed{Now: noon.Add(time.Duration(rng.Intn(1500)) * time.Second), Held: true, Started: noon, Timeout: 10 * time.Minute, Lock: LockFacts{Mine: true}, Wanted: n, Brings: coin(), InPlace: rng.Intn(4) == 0}
		under := rng.Intn(2 * n)
		for j := range n {
			m := Member{Name: fmt.Sprint(j), Current: coin(), Healthy: rng.Intn(4) > 0, Leads: j == 0, Pod: fmt.Sprint("new", j), Going: rng.Intn(8) == 0, Crashing: rng.Intn(8) == 0}
			m.Healthy = m.Healthy && !m.Crashing
			if j == under {
				m.UnderWay = &UnderWay{At: noon.Add(time.Duration(rng.Intn(600)) * time.Second), Pod: fmt.Sprint([]string{"new", "old"}[rng.Intn(2)], j), Back: rng.Intn(4) == 0}
			}
			s.Members = append(s.Members, m)
		}
		d := Table.Decide(s)
		require.NotEmpty(t, d.Rule, "state %d: %+v", i, s)
		if d.Rule != "Change" && d.Rule != "Evict" && d.Rule != "InPlace" {
			continue
		}
		target := s.underWay()
		if d.Rule != "Evict" {
			require.Nil(t, target, "state %d: a second member", i)
			target = s.next()
		}
		healthy := 0
		for _, m := range s.Members {
			if m.Healthy && m.Name != target.Name {
				healthy++
			}
		}
		require.True(t, healthy >= quorum.Of(n) || !target.Healthy && d.Rule != "InPlace" && (target.Crashing || target.UnderWay != nil && target.UnderWay.Back), "state %d: %s of %+v", i, d.Rule, s)
	}
}

func TestStatesPageListsTheTable(t *testing.T) {
	page := tabletest.Page(t, Table)
	for _, e := range examples {
		if d := Table.Decide(e.seen); d.Verb == statemachine.Fail && e.row != "Refused" {
			require.Contains(t, page, d.Reason)
		}
	}
}

// A member that crashes again and again gets the new values first, whatever the others do: nobody misses it.
func TestDecideMendsWhatCrashes(t *testing.T) {
	s := rolling()
	for i := range s.Members {
		s.Members[i].Current, s.Members[i].Healthy, s.Members[i].Crashing = false, false, i > 0
	}
	require.Equal(t, "b", s.next().Name)
	require.Equal(t, "Change", Table.Decide(s).Rule)
}
