package capture

import (
	"context"
	"io"
	"iter"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

// interrupted is a real member whose watch breaks before its first event, after a call of before.
type interrupted struct {
	Member
	before func()
}

func (i interrupted) Watch(context.Context, int64) iter.Seq2[watch.Batch, error] {
	i.before()
	return func(yield func(watch.Batch, error) bool) { yield(watch.Batch{}, io.ErrUnexpectedEOF) }
}

func TestABacklogThatKillsAMemberIsNotRequestedFromTheNext(t *testing.T) {
	for name, c := range map[string]struct {
		revisions              int
		disconnects, dies, gap bool
	}{
		"the member dies under a large backlog": {revisions: largeBacklog + 1, disconnects: true, dies: true, gap: true},
		"the member dies under a small backlog": {revisions: largeBacklog, disconnects: true, dies: true},
		"only the connection breaks":            {revisions: largeBacklog + 1, disconnects: true},
		"only the watch breaks":                 {revisions: largeBacklog + 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, startServer(t), often)
			r.start()()
			var last int64
			for range c.revisions {
				last = r.put("/a/1", "missed")
			}
			var broken atomic.Bool
			first := func(ctx context.Context) (Member, error) {
				if c.dies && broken.Load() {
					return nil, syscall.ECONNREFUSED
				}
				member, err := dialTo(r.etcd.target())(ctx)
				if broken.Load() {
					return member, err
				}
				return interrupted{member, func() {
					broken.Store(true)
					if c.disconnects {
						_ = member.Close()
					}
				}}, err
			}
			r.dials = func() []Dial { return []Dial{first, dialTo(r.etcd.target())} }
			r.run(&Capture{Heads: r.heads, Access: r, Budget: r.budget})

			logs := r.await("a log is at etcd's revision", func(logs changelogstate.Logs) bool {
				return logs.Open != nil && logs.Open.Head.Revision >= last
			})
			if c.gap {
				require.Len(t, logs.Ended, 1)
				require.Equal(t, CauseCatchUpFailed, logs.Ended[0].Cause)
			} else {
				r.requireComplete(last)
				require.Empty(t, logs.Ended)
			}
		})
	}
}
