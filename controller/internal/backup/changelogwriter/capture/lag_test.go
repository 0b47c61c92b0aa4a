package capture

import (
	"context"
	"iter"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

// lagging is a real member whose watch holds back the last event of a backlog until resume is closed.
type lagging struct {
	Member
	resume chan struct{}
}

func (l lagging) Watch(ctx context.Context, from int64) iter.Seq2[watch.Batch, error] {
	return func(yield func(watch.Batch, error) bool) {
		for batch, err := range l.Member.Watch(ctx, from) {
			held := batch
			if len(batch.Events) > 1 {
				batch.Events, held.Events = batch.Events[:len(batch.Events)-1], batch.Events[len(batch.Events)-1:]
				if !yield(batch, nil) {
					return
				}
			}
			select {
			case <-l.resume:
			case <-ctx.Done():
				return
			}
			if !yield(held, err) {
				return
			}
		}
	}
}

// overtaken rejects the first write, as if another writer had moved the head.
type overtaken struct {
	*memoryHeads
	rejected atomic.Bool
}

func (o *overtaken) SetLogs(ctx context.Context, from changelogstate.State, logs changelogstate.Logs) (changelogstate.State, error) {
	if o.rejected.CompareAndSwap(false, true) {
		return o.get(), changelogstate.ErrMoved
	}
	return o.memoryHeads.SetLogs(ctx, from, logs)
}

// During an upgrade, the new writer may still be catching up when the old one moves the head.
func TestALaggingWatchClaimsNoLaterTimeAndSurvivesAnotherWriter(t *testing.T) {
	r := newRig(t, startServer(t), often)
	r.start()()
	through := r.heads.get().Logs.Open.Head.Through
	resume := make(chan struct{})
	first := r.put("/a/1", "delivered")
	last := r.put("/a/2", "held back")
	r.dials = func() []Dial {
		return []Dial{func(ctx context.Context) (Member, error) {
			member, err := dialTo(r.etcd.target())(ctx)
			return lagging{member, resume}, err
		}}
	}
	r.run(&Capture{Heads: &overtaken{memoryHeads: r.heads}, Access: r, Budget: r.budget})
	behind := r.awaitHead(first).Head
	assert.Equal(t, first, behind.Revision)
	assert.Equal(t, through, behind.Through)

	close(resume)
	r.requireComplete(last)
	r.read(r.awaitHead(last), func(revision changelog.Revision) { assert.Equal(t, through, revision.NotBefore) })
}

// The member that lags is another etcd with the same cluster ID. It is cut off from a peer that never starts.
func TestAMemberThatLagsIsNoLossOfData(t *testing.T) {
	r := newRig(t, startServer(t), often)
	stop := r.start()
	r.requireComplete(r.put("/a/1", "x"))
	stop()

	behind := startServer(t)
	_, err := behind.MemberAdd(t.Context(), []string{"unix://absent-peer:0"})
	require.NoError(t, err)
	r.dials = func() []Dial { return []Dial{dialTo(behind.target()), dialTo(r.etcd.target())} }
	r.start()
	r.awaitHead(r.put("/a/2", "x"))
	assert.Empty(t, r.heads.get().Logs.Ended)
}

// crowded gives all captures one slot for uploads.
type crowded struct {
	*rig
	slots chan struct{}
}

func (c crowded) Store(ctx context.Context, to changelogstate.Assignment) (Store, error) {
	s, err := c.rig.Store(ctx, to)
	s.Uploads = c.slots
	return s, err
}

func TestAnUploadHoldsASlotAndReturnsItAfterAFailure(t *testing.T) {
	r := newRig(t, startServer(t), often)
	slots := make(chan struct{}, 1)
	down := r.failStore()
	fail := r.bucket.Fail
	r.bucket.Fail = func(verb, key string) error {
		assert.True(t, verb != "PUT" || len(slots) == 1, "an upload without a slot")
		return fail(verb, key)
	}
	down.Store(true)
	stop := r.run(&Capture{Heads: r.heads, Access: crowded{r, slots}, Budget: r.budget})
	r.awaitHead(0)
	last := r.put("/a/1", "x")
	r.await("an upload has failed", func(logs changelogstate.Logs) bool { return logs.Problem != "" })
	down.Store(false)
	r.requireComplete(last)
	stop()
	require.Empty(t, slots)
}
