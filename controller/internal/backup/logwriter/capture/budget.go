package capture

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
)

const (
	// largeBytes is the size from which a revision is held only by one capture at a time. A single put is always smaller.
	largeBytes = 2 << 20
	// memoryWait is how long a capture waits for memory before it disconnects.
	memoryWait = time.Minute
	// backlogSlots is the number of captures that may wait for the first message of a backlog, which has up to 2 MiB.
	backlogSlots = 8
	// backlogHold ends the turn of a capture whose member is slow to send.
	backlogHold = time.Second
)

var errNoMemory = errors.New("the writer has too little memory: " +
	"raise changeLogWriter.shards or changeLogWriter.resources.limits.memory of the chart etcd-controller")

// Budget bounds the memory of all captures of a process. Half of it goes to those that ask first. The other half is divided equally, so
// that a busy or stalled etcd cannot take the share of another.
type Budget struct {
	limit          int64
	used, captures atomic.Int64

	backlog, large chan struct{}
}

// NewBudget allows about limit bytes in all buffers together, and in addition one revision of up to half that size.
func NewBudget(limit int64) *Budget {
	return &Budget{limit: limit, backlog: make(chan struct{}, backlogSlots), large: make(chan struct{}, 1)}
}

func (b *Budget) maxRevision() int64 { return min(b.limit/2, changelog.MaxRevisionBytes) }

// admit waits until there is memory for a backlog. After an outage all etcds have one. The caller ends its turn when its first message
// is counted.
func (b *Budget) admit(ctx context.Context) (done func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	select {
	case b.backlog <- struct{}{}:
	case <-ctx.Done():
		return nil, errNoMemory
	}
	done = sync.OnceFunc(func() { <-b.backlog })
	hasSpace := func(context.Context) (bool, error) { return b.used.Load() <= b.limit, nil }
	if err := wait.PollUntilContextCancel(ctx, 20*time.Millisecond, true, hasSpace); err != nil {
		done()
		return nil, errNoMemory
	}
	time.AfterFunc(backlogHold, done)
	return done, nil
}

// share is the part of a budget that one buffer holds.
type share struct {
	*Budget
	held     int64
	hasLarge bool
}

// resize records the size of the buffer. A large revision is not counted, because it would make all other captures flush.
func (s *share) resize(size int64) {
	if s.hasLarge && size < largeBytes {
		s.hasLarge = false
		<-s.large
	}
	if s.hasLarge {
		size = min(size, max(s.held, largeBytes))
	}
	s.used.Add(size - s.held)
	s.held = size
}

// allowLarge waits for the turn to hold a large revision. The turn ends when the buffer has shrunk again.
func (s *share) allowLarge(ctx context.Context) error {
	if s.hasLarge {
		return nil
	}
	select {
	case s.large <- struct{}{}:
		s.hasLarge = true
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(memoryWait):
		return errNoMemory
	}
}

// needed reports whether other captures need the memory of this buffer.
func (s *share) needed() bool {
	return s.hasLarge || s.used.Load() > s.limit/2 && s.held > s.limit/2/max(s.captures.Load(), 1)
}
