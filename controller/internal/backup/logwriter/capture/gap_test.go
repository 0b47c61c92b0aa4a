package capture

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

// lossy is a real member whose watch loses the events of one key.
type lossy struct {
	Member
	key string
}

func (l lossy) Watch(ctx context.Context, from int64) iter.Seq2[watch.Batch, error] {
	return func(yield func(watch.Batch, error) bool) {
		for batch, err := range l.Member.Watch(ctx, from) {
			batch.Events = slices.DeleteFunc(batch.Events, func(e *mvccpb.Event) bool { return string(e.Kv.Key) == l.key })
			if !yield(batch, err) {
				return
			}
		}
	}
}

func (r *rig) reassign(change func(*logstate.Assignment)) {
	r.heads.edit(func(s *logstate.State) {
		s.Assignment = new(*s.Assignment)
		change(s.Assignment)
	})
}

// deleteMany causes one revision whose keys have the given size in total.
func (r *rig) deleteMany(mebibytes int) int64 {
	for i := range mebibytes {
		_, err := r.etcd.Put(r.t.Context(), fmt.Sprint("/many/", i, strings.Repeat("k", 1<<20)), "")
		require.NoError(r.t, err)
	}
	deleted, err := r.etcd.Delete(r.t.Context(), "/many/", clientv3.WithPrefix())
	require.NoError(r.t, err)
	return deleted.Header.Revision
}

// Each case happens while the writer is down.
func TestAGapEndsTheLogAndStartsAnother(t *testing.T) {
	shared := startServer(t)
	for name, c := range map[string]struct {
		cause  string
		happen func(r *rig)
	}{
		"compaction": {logstate.CauseCompacted, func(r *rig) {
			r.put("/a/lost", "1")
			r.compact(r.put("/a/lost", "2"))
		}},
		"compaction of exactly the next revision": {logstate.CauseCompacted, func(r *rig) { r.compact(r.put("/a/lost", "1")) }},
		"another cluster ID at a higher revision": {logstate.CauseClusterChanged, func(r *rig) {
			r.etcd = startServer(r.t, "--initial-cluster-token=other")
			for r.put("/a/other", "x") <= r.heads.get().Logs.Open.Head.Revision {
			}
		}},
		"the same cluster ID at a lower revision": {logstate.CauseClusterChanged, func(r *rig) { r.etcd = startServer(r.t) }},
		"another EtcdCluster": {logstate.CauseClusterChanged, func(r *rig) {
			r.reassign(func(a *logstate.Assignment) { a.ClusterUID = "other" })
		}},
		"another destination": {logstate.CauseDestinationChanged, func(r *rig) {
			r.reassign(func(a *logstate.Assignment) { a.Destination.Bucket = "other" })
		}},
		"a new role": {logstate.CauseAuthChanged, func(r *rig) {
			_, err := r.etcd.RoleAdd(r.t.Context(), "new")
			require.NoError(r.t, err)
		}},
		"a hole in the watch, of a key that would be filtered": {CauseRevisionMissing, func(r *rig) {
			r.put("/a/leases/x", "lost")
			r.put("/a/after", "x")
			r.dials = func() []Dial {
				return []Dial{func(ctx context.Context) (Member, error) {
					member, err := dialTo(r.etcd.target())(ctx)
					return lossy{member, "/a/leases/x"}, err
				}}
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, shared, often)
			stop := r.start()
			r.requireComplete(r.put("/a/before", "x"))
			stop()
			kept := r.want
			c.happen(r)
			r.start()
			logs := r.await("the next log is open", func(logs logstate.Logs) bool { return len(logs.Ended) > 0 && logs.Open != nil })
			assert.Equal(t, c.cause, logs.Ended[0].Cause)
			assert.Equal(t, kept, r.recorded(logs.Ended[0]))

			r.want = nil
			next := r.awaitHead(r.put("/a/next", "x"))
			assert.Equal(t, r.want, r.recorded(next))
			assert.Len(t, r.heads.get().Logs.Ended, 1)
		})
	}
}

func TestALargeRevisionIsRecordedAndAHugeOneIsAGap(t *testing.T) {
	r := newRig(t, startServer(t), often)
	r.budget = NewBudget(8 << 20)
	stop := r.start()
	large := r.deleteMany(3)
	r.read(r.awaitHead(large), func(revision changelog.Revision) {
		if revision.Number == large {
			assert.Len(t, revision.Events, 3)
		}
	})
	require.Empty(t, r.heads.get().Logs.Ended)

	huge := r.deleteMany(5)
	logs := r.await("the next log is open", func(logs logstate.Logs) bool { return len(logs.Ended) > 0 && logs.Open != nil })
	assert.Equal(t, CauseRevisionTooLarge, logs.Ended[0].Cause)
	assert.Equal(t, huge-1, logs.Ended[0].Head.Revision)

	// The backlog of the next writer begins with the huge revision, which it skips.
	stop()
	last := r.put("/a/next", "x")
	stop = r.start()
	assert.Equal(t, r.want, r.recorded(r.awaitHead(last)))
	assert.Len(t, r.heads.get().Logs.Ended, 1)
	stop()
	assert.Zero(t, r.budget.used.Load())
	assert.Empty(t, r.budget.large)
}

func TestSwitchingOffEndsTheLogWithAllThatWasReceived(t *testing.T) {
	r := newRig(t, startServer(t), never)
	stop := r.start()
	r.put("/a/1", "x")
	r.awaitBuffered()
	r.heads.edit(func(s *logstate.State) { s.Assignment = nil })
	stop()
	r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget})
	logs := r.await("the log has ended", func(logs logstate.Logs) bool { return logs.Open == nil })
	assert.Equal(t, logstate.CauseSwitchedOff, logs.Ended[0].Cause)
	assert.Equal(t, r.want, r.recorded(logs.Ended[0]))
}

func TestGapsWithoutEndStartOnlyAFewLogs(t *testing.T) {
	r := newRig(t, startServer(t), often)
	r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget, LogDelay: time.Minute})
	roles := 0
	logs := r.await("the next log is delayed", func(logs logstate.Logs) bool {
		roles++
		_, err := r.etcd.RoleAdd(t.Context(), fmt.Sprint("role-", roles))
		require.NoError(t, err)
		return logs.Problem != "" || len(logs.Ended) > freeLogs+1
	})
	assert.Len(t, logs.Ended, freeLogs+1)
	assert.Nil(t, logs.Open)
	assert.Contains(t, logs.Problem, "last with AuthChanged; the next one starts at")
}

func TestTheDelayOfTheNextLogDoubles(t *testing.T) {
	now := time.Now()
	for recent, want := range map[int]time.Duration{4: time.Minute, 5: 2 * time.Minute, 7: 8 * time.Minute, 32: 15 * time.Minute} {
		ended := []logstate.Log{{Head: changelog.Head{Started: now.Add(-2 * time.Hour)}}}
		for range recent {
			ended = append(ended, logstate.Log{Head: changelog.Head{Started: now}})
		}
		assert.Equal(t, now.Add(want), nextStart(ended, time.Minute, now), recent)
		assert.Zero(t, nextStart(ended[:freeLogs+1], time.Minute, now))
	}
}
