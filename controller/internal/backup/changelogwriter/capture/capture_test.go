package capture

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/store"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
)

// random returns text that compresses poorly.
func random(size int) string {
	b := make([]byte, size)
	_, _ = rand.Read(b)
	return string(b)
}

// failStore makes the rig's store refuse writes while the result is true.
func (r *rig) failStore() *atomic.Bool {
	down := &atomic.Bool{}
	r.bucket.Fail = func(verb, key string) error {
		if down.Load() && verb == "PUT" {
			return store.Failed("PUT "+key, store.ErrUnavailable, "")
		}
		return nil
	}
	return down
}

func (r *rig) compact(revision int64) {
	r.t.Helper()
	_, err := r.etcd.Compact(r.t.Context(), revision, clientv3.WithCompactPhysical())
	require.NoError(r.t, err)
}

func (r *rig) awaitBuffered() {
	r.t.Helper()
	// A message that is being handled is counted too, but is in the buffer before the capture does anything else.
	r.await("a change is buffered", func(changelogstate.Logs) bool {
		return r.budget.used.Load() > 0 && r.budget.used.Load() < 2*eventOverhead
	})
}

func TestOnlyWhatARestoreWritesIsRecorded(t *testing.T) {
	r := newRig(t, startServer(t), often)
	r.start()
	lease, err := r.etcd.Grant(t.Context(), 600)
	require.NoError(t, err)
	do := func(ops ...clientv3.Op) int64 {
		response, err := r.etcd.Txn(t.Context()).Then(ops...).Commit()
		require.NoError(t, err)
		return response.Header.Revision
	}
	do(clientv3.OpPut("/a/leases/kube-system/scheduler", serverValue))
	idle := r.awaitHead(do(clientv3.OpPut("/a/events/x", "seen", clientv3.WithLease(lease.ID))))
	require.Empty(t, r.bucket.Keys(), "an interval with nothing to record stores nothing")
	r.await("an idle log is complete through a later time", func(l changelogstate.Logs) bool { return l.Open.Head.Through.After(idle.Head.Through) })

	first := do(clientv3.OpPut("/a/pods/x", "1"), clientv3.OpPut("/a/pods/y", "2"))
	do(clientv3.OpPut("/a/pods/x", "3", clientv3.WithLease(lease.ID)))
	last := do(clientv3.OpDelete("/a/pods/y"))
	r.want = []string{
		fmt.Sprint(first, " put /a/pods/x=1 (1)"), fmt.Sprint(first, " put /a/pods/y=2 (1)"),
		fmt.Sprint(first+1, " delete /a/pods/x"), fmt.Sprint(last, " delete /a/pods/y"),
	}
	r.requireComplete(last)
}

func TestTheLogSurvivesRestartsOfTheWriterTheMemberAndTheStore(t *testing.T) {
	r := newRig(t, startServer(t), often)
	down := r.failStore()
	stop := r.start()
	before := r.awaitHead(r.put("/a/1", "before"))
	stop()
	stopped := r.heads.get().Logs.Open.Head.Through
	missed := r.put("/a/2", "while the writer is down")
	r.start()
	r.read(r.awaitHead(missed), func(revision changelog.Revision) {
		if revision.Number == missed {
			assert.Equal(t, stopped, revision.NotBefore, "only an interval is known for what was missed")
		}
	})

	r.etcd.restart()
	r.requireComplete(r.put("/a/3", "after the member's restart"))

	// The buffer outlasts both etcd's history and the watch.
	down.Store(true)
	r.put("/a/4", "while the store is down")
	problem := r.await("the problem is reported", func(logs changelogstate.Logs) bool { return strings.Contains(logs.Problem, "store") })
	assert.Equal(t, "store a segment: PUT changelog/"+before.ID()+"/…: the store is unavailable", problem.Problem)
	r.compact(problem.Open.Head.Revision + 1)
	r.etcd.restart()
	last := r.put("/a/5", "the store is still down")
	down.Store(false)
	r.requireComplete(last)
	assert.Equal(t, before.ID(), r.heads.get().Logs.Open.ID())
	assert.Empty(t, r.heads.get().Logs.Problem)
}

func TestFlushesBeforeTheIntervalHasPassed(t *testing.T) {
	s := startServer(t)
	t.Run("when the writer stops", func(t *testing.T) {
		r := newRig(t, s, never)
		stop := r.start()
		last := r.put("/a/1", "x")
		r.awaitBuffered()
		require.Empty(t, r.bucket.Keys())
		stop()
		r.requireComplete(last)
		assert.Zero(t, r.budget.used.Load())
	})
	t.Run("when the buffer is full", func(t *testing.T) {
		r := newRig(t, s, never)
		r.start()
		var last int64
		for i := range 4 {
			last = r.put(fmt.Sprint("/a/", i), random(1<<20+64<<10))
		}
		r.requireComplete(last)
	})
	t.Run("when etcd dies", func(t *testing.T) {
		r := newRig(t, s, never)
		r.start()
		last := r.put("/a/1", "x")
		r.awaitBuffered()
		s.Stop()
		r.requireComplete(last)
		logs := r.await("the problem is reported", func(logs changelogstate.Logs) bool { return logs.Problem != "" })
		assert.Contains(t, logs.Problem, "no member of etcd can be watched")
	})
}

// mortal lets a number of writes to the store and the state through. The last one may take effect without being acknowledged.
type mortal struct {
	*rig
	changelog.Directory
	left  atomic.Int32
	after bool
}

var errKilled = errors.New("killed")

func (m *mortal) write(do func() error) error {
	switch left := m.left.Add(-1); {
	case left > 0:
		return do()
	case left == 0 && m.after:
		return errors.Join(do(), errKilled)
	}
	return errKilled
}

func (m *mortal) Put(ctx context.Context, name string, content []byte) error {
	return m.write(func() error { return m.Directory.Put(ctx, name, content) })
}

func (m *mortal) Load(ctx context.Context) (changelogstate.State, error) { return m.heads.Load(ctx) }

func (m *mortal) SetLogs(ctx context.Context, from changelogstate.State, logs changelogstate.Logs) (state changelogstate.State, err error) {
	err = m.write(func() (err error) {
		state, err = m.heads.SetLogs(ctx, from, logs)
		return err
	})
	return state, err
}

func (m *mortal) Store(ctx context.Context, to changelogstate.Assignment) (Store, error) {
	s, err := m.rig.Store(ctx, to)
	s.Directory = m
	return s, err
}

func TestKilledAtEachWrite(t *testing.T) {
	s := startServer(t)
	for write := int32(1); write <= 6; write++ {
		for _, after := range []bool{false, true} {
			t.Run(fmt.Sprint(write, " applied=", after), func(t *testing.T) {
				r := newRig(t, s, often)
				r.start()()
				m := &mortal{rig: r, Directory: r.dir, after: after}
				m.left.Store(write)
				r.put("/a/first", "x")
				stop := r.run(&Capture{Heads: m, Access: m, Budget: r.budget})
				r.await("the writer is killed", func(changelogstate.Logs) bool {
					r.put("/a/busy", fmt.Sprint(len(r.want)))
					return m.left.Load() <= 0
				})
				stop()
				r.put("/a/missed", "x")
				r.start()
				r.requireComplete(r.put("/a/last", "x"))
			})
		}
	}
}

func TestTwoWritersWriteOneLog(t *testing.T) {
	r := newRig(t, startServer(t), often)
	stopOld := r.run(&Capture{Heads: r.heads, Access: r, Budget: NewBudget(32 << 20)})
	r.start()
	r.await("many segments are stored", func(changelogstate.Logs) bool {
		r.put("/a/busy", fmt.Sprint(len(r.want)))
		return len(r.bucket.Keys()) > 30
	})
	stopOld()
	r.requireComplete(r.put("/a/last", "x"))
}

// A backlog arrives in fragments that split revisions.
func TestABacklogKeepsItsRevisionsWhole(t *testing.T) {
	r := newRig(t, startServer(t), often)
	r.start()()
	var last int64
	for i := range 4 {
		var puts []clientv3.Op
		for j := range 3 {
			puts = append(puts, clientv3.OpPut(fmt.Sprint("/a/", i, j), random(400<<10)))
		}
		response, err := r.etcd.Txn(t.Context()).Then(puts...).Commit()
		require.NoError(t, err)
		last = response.Header.Revision
	}
	r.budget = NewBudget(3 << 20) // flushes after each revision
	r.start()
	var sizes []int
	r.read(r.awaitHead(last), func(revision changelog.Revision) { sizes = append(sizes, len(revision.Events)) })
	assert.Equal(t, []int{3, 3, 3, 3}, sizes)
}

func TestAStalledStoreDelaysNoOtherEtcd(t *testing.T) {
	s := startServer(t)
	stalled := newRig(t, s, often)
	other := newRig(t, s, often)
	budget := NewBudget(2 << 20)
	stalled.budget = budget
	other.budget = budget
	var blocked atomic.Bool
	release := make(chan struct{})
	stalled.bucket.Fail = func(verb, _ string) error {
		if verb == "PUT" && blocked.CompareAndSwap(false, true) {
			<-release
			return store.Failed("PUT", store.ErrUnavailable, "")
		}
		return nil
	}
	stopStalled := stalled.start()
	stopOther := other.start()
	other.put("/a/0", random(600<<10))
	other.await("the store stalls", func(changelogstate.Logs) bool { return blocked.Load() })
	var last int64
	for range 20 {
		last = other.put("/a/1", random(200<<10))
	}
	other.requireComplete(last)
	stopOther()
	assert.Less(t, budget.used.Load(), int64(2<<20), "the stalled capture holds one revision and two messages, not all 4 MiB")

	close(release)
	stalled.want = other.want
	stalled.requireComplete(last)
	stopStalled()
	assert.Zero(t, budget.used.Load())
}

func TestFailsOverAndLogsInAgain(t *testing.T) {
	dead := startServer(t)
	r := newRig(t, startServer(t, "--bcrypt-cost=4"), often)
	dead.Stop()
	ctx := t.Context()
	_, err := r.etcd.UserAdd(ctx, "root", "first")
	require.NoError(t, err)
	_, err = r.etcd.UserGrantRole(ctx, "root", "root")
	require.NoError(t, err)
	var password atomic.Value
	password.Store("first")
	r.dials = func() []Dial {
		target := r.etcd.target()
		target.User = "root"
		target.Password = password.Load().(string)
		return []Dial{dialTo(dead.target()), dialTo(target)}
	}
	r.start()
	r.requireComplete(r.put("/a/1", "a password is ignored while authentication is off"))

	_, err = r.etcd.AuthEnable(ctx)
	require.NoError(t, err)
	r.await("the change is noted", func(logs changelogstate.Logs) bool { return len(logs.Open.AuthChanges) == 1 })

	target := r.etcd.target()
	target.User = "root"
	target.Password = "first"
	passwords, err := etcd.NetDialer{}.DialPasswords(ctx, target)
	require.NoError(t, err)
	defer func() { _ = passwords.Close() }()
	require.NoError(t, passwords.Change(ctx, "root", "second"))
	logs := r.await("the problem is reported", func(logs changelogstate.Logs) bool { return logs.Problem != "" })
	assert.NotContains(t, logs.Problem, "first")
	password.Store("second")
	logs = r.await("the next change is noted", func(logs changelogstate.Logs) bool { return len(logs.Open.AuthChanges) == 2 })
	assert.Empty(t, logs.Ended)
	_, crossed := logs.Open.AuthChangeBetween(logs.Open.Head.Started, time.Now())
	assert.True(t, crossed)
	_, crossed = logs.Open.AuthChangeBetween(time.Now(), time.Now())
	assert.False(t, crossed, "a later base has the new users")
}

func TestAFullEtcdIsStillWatched(t *testing.T) {
	r := newRig(t, startServer(t, "--quota-backend-bytes=1048576"), often)
	r.put("/a/1", "x")
	r.await("etcd is full", func(changelogstate.Logs) bool {
		_, err := r.etcd.Put(t.Context(), "/a/big", random(300<<10))
		return err != nil
	})
	r.start()
	deleted, err := r.etcd.Delete(t.Context(), "/a/1")
	require.NoError(t, err)
	r.want = []string{fmt.Sprint(deleted.Header.Revision, " delete /a/1")}
	r.requireComplete(deleted.Header.Revision)
}

func TestNextTickSpreadsNamesOverTheInterval(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	perSlot := map[time.Duration]int{}
	for i := range 1000 {
		name := fmt.Sprintf("tenant-%d/etcd", i)
		next := NextTick(name, time.Minute, now)
		require.True(t, next.After(now))
		require.Equal(t, next.Add(time.Minute), NextTick(name, time.Minute, next))
		perSlot[(next.Sub(now)-1)/(6*time.Second)]++
	}
	require.Len(t, perSlot, 10)
	for _, n := range perSlot {
		assert.InDelta(t, 100, n, 40)
	}
}

// fixedMerger has merged up to a position, and passes on what is scheduled.
type fixedMerger struct {
	position  int64
	blocked   bool
	scheduled chan changelogstate.Log
}

func (m fixedMerger) Position(changelog.Identity) int64 { return m.position }

func (m fixedMerger) Blocked(changelog.Identity) (blocked, known bool) {
	return m.blocked, m.position > 0
}

func (m fixedMerger) Schedule(_ Store, log changelogstate.Log) { m.scheduled <- log }

func TestThePositionOfTheMergerOutlastsTheWriter(t *testing.T) {
	r := newRig(t, startServer(t), often)
	first := fixedMerger{position: 2, blocked: true, scheduled: make(chan changelogstate.Log, 10)}
	stop := r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget, Merger: first})
	r.await("a log is open", func(logs changelogstate.Logs) bool { return logs.Open != nil })
	require.EqualValues(t, 2, r.awaitHead(r.put("/a", "1")).MergeFrom)
	stop()

	next := fixedMerger{scheduled: make(chan changelogstate.Log, 10)}
	r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget, Merger: next})
	r.awaitHead(r.put("/a", "2"))
	scheduled := <-next.scheduled
	require.EqualValues(t, 2, scheduled.MergeFrom)
	require.True(t, scheduled.MergeBlocked)
}
