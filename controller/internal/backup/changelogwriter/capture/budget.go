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
	// A revision above largeRevisionBytes is large. Only one capture at a time may hold a large revision. A single put
	// is never that large.
	largeRevisionBytes = 2 << 20
	// memoryWait is how long a capture waits for memory before it disconnects.
	memoryWait = time.Minute
	// memoryPollInterval is how often a waiting capture checks whether memory has become free.
	memoryPollInterval = 20 * time.Millisecond
	// backlogSlots limits how many captures wait at once for the first message of a backlog. A backlog is the past
	// revisions that a new watch has to catch up on. Its first message has up to 2 MiB, and cannot be counted before it
	// has arrived.
	backlogSlots = 8
	// maxBacklogTurn ends the turn of a capture whose member is slow to send that first message.
	maxBacklogTurn = time.Second
)

var errNoMemory = errors.New("the writer has too little memory: " +
	"raise changeLogWriter.shards or changeLogWriter.resources.limits.memory of the chart etcd-controller")

// Budget limits the memory of all captures of a process. Half of the memory goes to the captures that ask first. The
// other half is divided equally, so that a busy or stalled etcd cannot take the share of another etcd.
type Budget struct {
	limit int64
	// used is the number of bytes in all buffers, and in the messages that are on their way to a buffer.
	used atomic.Int64
	// captures is the number of captures that are running.
	captures atomic.Int64

	// backlogTurns holds a value for each capture that waits for the first message of a backlog.
	backlogTurns chan struct{}
	// largeTurn holds a value while a capture holds a large revision.
	largeTurn chan struct{}
}

// NewBudget allows about limit bytes in all buffers together, and in addition one revision of up to half that size.
func NewBudget(limit int64) *Budget {
	return &Budget{
		limit:        limit,
		backlogTurns: make(chan struct{}, backlogSlots),
		largeTurn:    make(chan struct{}, 1),
	}
}

func (b *Budget) maxRevisionBytes() int64 { return min(b.limit/2, changelog.MaxRevisionBytes) }

// waitForBacklogTurn waits until a capture may start a watch that begins with past revisions. After an outage all etcds
// have such a backlog, and their first messages together would exceed the budget.
//
// The caller calls endTurn when it has counted its first message. Further calls of endTurn do nothing.
func (b *Budget) waitForBacklogTurn(ctx context.Context) (endTurn func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()

	select {
	case b.backlogTurns <- struct{}{}:
	case <-ctx.Done():
		return nil, errNoMemory
	}
	endTurn = sync.OnceFunc(func() { <-b.backlogTurns })

	hasFreeMemory := func(context.Context) (bool, error) { return b.used.Load() <= b.limit, nil }
	const immediately = true
	if err := wait.PollUntilContextCancel(ctx, memoryPollInterval, immediately, hasFreeMemory); err != nil {
		endTurn()
		return nil, errNoMemory
	}

	time.AfterFunc(maxBacklogTurn, endTurn)
	return endTurn, nil
}

// budgetShare is the part of a Budget that one buffer holds.
type budgetShare struct {
	*Budget
	// held is the number of bytes that this share has added to Budget.used.
	held int64
	// hasLargeTurn means that it is this buffer's turn to hold a large revision.
	hasLargeTurn bool
}

// resize records the size of the buffer. A size below largeRevisionBytes ends the buffer's turn to hold a large
// revision.
func (s *budgetShare) resize(size int64) {
	if s.hasLargeTurn && size < largeRevisionBytes {
		s.hasLargeTurn = false
		<-s.largeTurn
	}
	if s.hasLargeTurn {
		// The bulk of a large revision is not counted, because it would make all other captures flush.
		countedAtMost := max(s.held, largeRevisionBytes)
		size = min(size, countedAtMost)
	}

	s.used.Add(size - s.held)
	s.held = size
}

// waitForLargeTurn waits for the turn to hold a large revision. The turn ends when the buffer has shrunk again.
func (s *budgetShare) waitForLargeTurn(ctx context.Context) error {
	if s.hasLargeTurn {
		return nil
	}

	select {
	case s.largeTurn <- struct{}{}:
		s.hasLargeTurn = true
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(memoryWait):
		return errNoMemory
	}
}

// neededByOthers reports whether other captures need the memory of this buffer. They do while the buffer has the only
// turn for a large revision. They also do if over half of the Budget is used, and the buffer exceeds its equal share.
func (s *budgetShare) neededByOthers() bool {
	if s.hasLargeTurn {
		return true
	}

	half := s.limit / 2
	if s.used.Load() <= half {
		return false
	}
	equalShare := half / max(s.captures.Load(), 1)
	return s.held > equalShare
}
