package capture

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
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

func (r *rig) reassign(change func(*changelogstate.Assignment)) {
	r.heads.edit(func(s *changelogstate.State) {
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

// rewrite replaces etcd with one that has the same cluster ID and another history, up to some revisions after the head.
func (r *rig) rewrite(beyond int64) {
	r.etcd = startServer(r.t)
	for r.put("/a/before", "other") < r.heads.get().Logs.Open.Head.Revision+beyond {
	}
}

// oversized is a real member whose watches end with too large a message, as long as left is positive.
type oversized struct {
	Member
	left *atomic.Int32
}

func (o oversized) Watch(ctx context.Context, from int64) iter.Seq2[watch.Batch, error] {
	if o.left.Add(-1) < 0 {
		return o.Member.Watch(ctx, from)
	}
	return func(yield func(watch.Batch, error) bool) { yield(watch.Batch{}, watch.ErrTooLarge) }
}

func (r *rig) oversize(watches int32) {
	left := &atomic.Int32{}
	left.Store(watches)
	r.dials = func() []Dial {
		return []Dial{func(ctx context.Context) (Member, error) {
			member, err := dialTo(r.etcd.target())(ctx)
			return oversized{member, left}, err
		}}
	}
}

func TestNewUsersAndAnUnfragmentedBacklogAreNoGap(t *testing.T) {
	r := newRig(t, startServer(t), often)
	stop := r.start()
	_, err := r.etcd.UserAddWithOptions(t.Context(), "prod", "", &clientv3.UserAddOptions{NoPassword: true})
	require.NoError(t, err)
	r.requireComplete(r.put("/prod/1", "x"))
	assert.Empty(t, r.heads.get().Logs.Open.AuthChanges, "authentication is off")

	stop()
	last := r.put("/prod/2", "x")
	r.oversize(1)
	r.start()
	r.requireComplete(last)
}

func TestALogWithTheEarlierFilterEndsOnlyWhenItWouldLoseData(t *testing.T) {
	r := newRig(t, startServer(t), often)
	r.start()()
	r.heads.edit(func(s *changelogstate.State) {
		s.Logs.Open = new(*s.Logs.Open)
		s.Logs.Open.Filter = changelog.FilterByKey
	})
	r.start()
	r.awaitHead(r.put("/prod/leases/kube-system/a", serverValue))
	require.Empty(t, r.heads.get().Logs.Ended)
	r.put("/dhcp/leases/x", "10.0.0.1")
	logs := r.await("the next log is open", func(logs changelogstate.Logs) bool { return len(logs.Ended) > 0 && logs.Open != nil })
	assert.Equal(t, CauseFilterChanged, logs.Ended[0].Cause)

	r.want = nil
	r.put("/dhcp/leases/y", "10.0.0.2")
	deleted, err := r.etcd.Delete(t.Context(), "/dhcp/leases/x")
	require.NoError(t, err)
	assert.Equal(t, append(r.want, fmt.Sprint(deleted.Header.Revision, " delete /dhcp/leases/x")),
		r.recorded(r.awaitHead(deleted.Header.Revision)))
}

// Each case happens while the writer is down.
func TestAGapEndsTheLogAndStartsAnother(t *testing.T) {
	shared := startServer(t)
	for name, c := range map[string]struct {
		cause  string
		happen func(r *rig)
	}{
		"compaction": {changelogstate.CauseCompacted, func(r *rig) {
			r.put("/a/lost", "1")
			r.compact(r.put("/a/lost", "2"))
		}},
		"compaction of exactly the next revision": {changelogstate.CauseCompacted, func(r *rig) { r.compact(r.put("/a/lost", "1")) }},
		"another cluster ID at a higher revision": {changelogstate.CauseClusterChanged, func(r *rig) {
			r.etcd = startServer(r.t, "--initial-cluster-token=other")
			for r.put("/a/other", "x") <= r.heads.get().Logs.Open.Head.Revision {
			}
		}},
		"another EtcdCluster, which is empty": {changelogstate.CauseClusterChanged, func(r *rig) {
			r.etcd = startServer(r.t)
			r.reassign(func(a *changelogstate.Assignment) { a.ClusterUID = "other" })
		}},
		"another destination": {changelogstate.CauseDestinationChanged, func(r *rig) {
			r.reassign(func(a *changelogstate.Assignment) { a.Destination.Bucket = "other" })
		}},
		"a hole in the watch, of a key that would be filtered": {CauseRevisionMissing, func(r *rig) {
			r.put("/a/leases/x", serverValue)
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
			logs := r.await("the next log is open", func(logs changelogstate.Logs) bool { return len(logs.Ended) > 0 && logs.Open != nil })
			assert.Equal(t, c.cause, logs.Ended[0].Cause)
			assert.False(t, logs.Ended[0].RevisionFell)
			assert.Equal(t, kept, r.recorded(logs.Ended[0]))

			r.want = nil
			next := r.awaitHead(r.put("/a/next", "x"))
			assert.Equal(t, r.want, r.recorded(next))
			assert.Len(t, r.heads.get().Logs.Ended, 1)
		})
	}
}

func TestAfterTheRevisionFellTheNextLogWaitsForANewLineage(t *testing.T) {
	shared := startServer(t)
	for name, happen := range map[string]func(r *rig){
		"an empty volume":                         func(r *rig) { r.etcd = startServer(r.t) },
		"an empty volume, and another cluster ID": func(r *rig) { r.etcd = startServer(r.t, "--initial-cluster-token=other") },
		"the same revision was reached again":     func(r *rig) { r.rewrite(0) },
		"a higher revision was reached":           func(r *rig) { r.rewrite(2) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, shared, often)
			stop := r.start()
			r.requireComplete(r.put("/a/before", "x"))
			stop()
			kept := r.want
			happen(r)
			stop = r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget})
			logs := r.await("the writer has tried to start a log", func(logs changelogstate.Logs) bool {
				return len(logs.Ended) > 0 && (logs.Open != nil || logs.Problem != "")
			})
			require.Nil(t, logs.Open)
			assert.Equal(t, changelogstate.CauseClusterChanged, logs.Ended[0].Cause)
			assert.True(t, logs.Ended[0].RevisionFell)
			assert.Equal(t, kept, r.recorded(logs.Ended[0]))

			stop()
			r.reassign(func(a *changelogstate.Assignment) { a.Lineage = "next" })
			r.start()
			r.want = nil
			next := r.awaitHead(r.put("/a/next", "x"))
			assert.Equal(t, "next", next.Head.Lineage)
			assert.Equal(t, r.want, r.recorded(next))
			assert.Empty(t, r.heads.get().Logs.Problem)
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
	logs := r.await("the next log is open", func(logs changelogstate.Logs) bool { return len(logs.Ended) > 0 && logs.Open != nil })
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
	assert.Empty(t, r.budget.largeTurn)
}

func TestSwitchingOffEndsTheLogWithAllThatWasReceived(t *testing.T) {
	r := newRig(t, startServer(t), never)
	stop := r.start()
	r.put("/a/1", "x")
	r.awaitBuffered()
	r.heads.edit(func(s *changelogstate.State) { s.Assignment = nil })
	stop()
	r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget})
	logs := r.await("the log has ended", func(logs changelogstate.Logs) bool { return logs.Open == nil })
	assert.Equal(t, changelogstate.CauseSwitchedOff, logs.Ended[0].Cause)
	assert.Equal(t, r.want, r.recorded(logs.Ended[0]))
}

func TestGapsWithoutEndStartOnlyAFewLogs(t *testing.T) {
	r := newRig(t, startServer(t), often)
	r.oversize(1000)
	r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget, LogDelay: time.Minute})
	logs := r.await("the next log is delayed", func(logs changelogstate.Logs) bool {
		return strings.Contains(logs.Problem, "starts at") || len(logs.Ended) > freeLogs+1
	})
	assert.Len(t, logs.Ended, freeLogs+1)
	assert.Nil(t, logs.Open)
	assert.Contains(t, logs.Problem, "last with RevisionTooLarge; the next one starts at")
}

func TestTheDelayOfTheNextLogDoubles(t *testing.T) {
	now := time.Now()
	for recent, want := range map[int]time.Duration{4: time.Minute, 5: 2 * time.Minute, 7: 8 * time.Minute, 32: 15 * time.Minute} {
		ended := []changelogstate.Log{{Head: changelog.Head{Started: now.Add(-2 * time.Hour)}}}
		for range recent {
			ended = append(ended, changelogstate.Log{Head: changelog.Head{Started: now}})
		}
		assert.Equal(t, now.Add(want), nextLogStart(ended, "", time.Minute, now), recent)
		assert.Zero(t, nextLogStart(ended[:freeLogs+1], "", time.Minute, now))
		assert.Zero(t, nextLogStart(ended, "restored", time.Minute, now), "a restore is not delayed")
	}
}
