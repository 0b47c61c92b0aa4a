package capture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/logstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

// eventOverhead estimates the memory of an event beside its key and value.
const eventOverhead = 128

// buffer is an open log, and what was received after its last segment. It outlives watches.
type buffer struct {
	// stored has the head after the last flush. The state has an older one if it could not be written.
	stored  logstate.Log
	builder *changelog.Builder
	share   share
	// revision is the last whole revision, whether or not anything of it is recorded.
	revision int64
	// through is a time by which nothing after revision had happened.
	through time.Time
	// moved is when this buffer last moved the head.
	moved time.Time

	partial      changelog.Revision // its Number is zero between revisions
	partialBytes int64
}

func newBuffer(open logstate.Log, budget *Budget) *buffer {
	return &buffer{
		stored: open, builder: changelog.NewBuilder(open.Head), share: share{Budget: budget},
		revision: open.Head.Revision, through: open.Head.Through,
	}
}

// checkContinues returns a gap if the cluster does not have the history of this log. The position must come from a linearizable read that
// began after the last revision was received, so that a member that lags is not mistaken for lost data.
func (b *buffer) checkContinues(current watch.Position) error {
	if id := clusterID(current); id != b.stored.Head.ClusterID {
		return &gap{logstate.CauseClusterChanged, fmt.Sprintf("the cluster ID was %s and is %s", b.stored.Head.ClusterID, id)}
	}
	if current.Revision < b.revision {
		return &gap{logstate.CauseClusterChanged, fmt.Sprintf("the revision went back from %d to %d", b.revision, current.Revision)}
	}
	return nil
}

// add appends an event to the next revision. Every revision has an event, so the numbers are checked before anything is filtered.
func (b *buffer) add(ctx context.Context, e *mvccpb.Event) error {
	kv := e.GetKv()
	if number := kv.GetModRevision(); number != b.revision+1 {
		return &gap{CauseRevisionMissing, fmt.Sprintf("etcd sent revision %d after %d", number, b.revision)}
	}
	b.partial.Number = b.revision + 1
	event, recorded := changelog.Filter(changelog.Event{
		Key: kv.GetKey(), Value: kv.GetValue(), CreateRevision: kv.GetCreateRevision(), Version: kv.GetVersion(),
		Deleted: e.GetType() == mvccpb.Event_DELETE,
	}, kv.GetLease() != 0)
	if !recorded {
		return nil
	}
	b.partialBytes += int64(len(event.Key) + len(event.Value) + eventOverhead)
	if b.partialBytes > b.share.maxRevision() {
		return b.tooLarge()
	}
	if b.partialBytes > largeBytes {
		if err := b.share.allowLarge(ctx); err != nil {
			return err
		}
	}
	b.partial.Events = append(b.partial.Events, event)
	b.account()
	return nil
}

func (b *buffer) tooLarge() error {
	return &gap{CauseRevisionTooLarge, fmt.Sprintf("revision %d needs more than %d MiB", b.revision+1, b.share.maxRevision()>>20)}
}

// complete moves the partial revision into the next segment. If it arrived late, it may have happened at any time after through.
func (b *buffer) complete(received time.Time, late bool) error {
	b.partial.Received = received
	if late {
		b.partial.NotBefore = b.through
	}
	if err := b.builder.Add(b.partial); errors.Is(err, changelog.ErrTooLarge) {
		return b.tooLarge()
	} else if err != nil {
		return err
	}
	b.revision = b.partial.Number
	b.dropPartial()
	return nil
}

func (b *buffer) dropPartial() {
	b.partial, b.partialBytes = changelog.Revision{}, 0
	b.account()
}

// confirm records that all revisions up to a probe's have been received.
func (b *buffer) confirm(p probe) {
	b.through = p.at
	b.builder.Progress(b.revision, p.at)
}

func (b *buffer) account() { b.share.resize(int64(b.builder.Size()) + b.partialBytes) }

// full reports whether the buffer must be flushed before it takes another revision.
func (b *buffer) full() bool {
	return !b.builder.Empty() && (b.builder.Size() >= changelog.FullBytes || b.share.needed())
}
