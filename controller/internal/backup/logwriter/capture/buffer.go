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
	// last is the fingerprint of revision, if that is known.
	last logstate.Fingerprint
	// oversized counts the watches in a row that ended with too large a message.
	oversized int

	partial      changelog.Revision // its Number is zero between revisions
	partialPrint logstate.Fingerprint
	partialBytes int64
}

func newBuffer(open logstate.Log, budget *Budget) *buffer {
	return &buffer{
		stored: open, builder: changelog.NewBuilder(open.Head), share: share{Budget: budget},
		revision: open.Head.Revision, through: open.Head.Through, last: open.Last,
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
	if b.dropsData(kv) {
		return &gap{CauseFilterChanged, "the filter of this log leaves out a key that no API server has written"}
	}
	b.partial.Number, b.partialPrint = b.revision+1, withEvent(b.partialPrint, e)
	event, recorded := b.stored.Filter.Filter(changelog.Event{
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

// dropsData reports whether the log has an earlier filter, and would lose a put that a new log records. A deletion does not show who wrote
// the key, and a key with a lease is not restored.
func (b *buffer) dropsData(kv *mvccpb.KeyValue) bool {
	key, value := kv.GetKey(), kv.GetValue()
	return kv.GetVersion() > 0 && kv.GetLease() == 0 && b.stored.Filter.Omits(key, value) && !changelog.FilterByValue.Omits(key, value)
}

// noteAuth records a change of etcd's users or roles. Without authentication they have no effect, and Kamaji recreates those it needs.
func (b *buffer) noteAuth(auth string, now time.Time) {
	if before := b.stored.Auth; auth != before && (watch.AuthEnabled(before) || watch.AuthEnabled(auth)) {
		b.stored = b.stored.WithAuthChange(logstate.Period{From: b.stored.Head.Through, To: now.UTC()})
	}
	b.stored.Auth = auth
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
	b.revision, b.last, b.oversized = b.partial.Number, b.partialPrint, 0
	b.dropPartial()
	return nil
}

func (b *buffer) dropPartial() {
	b.partial, b.partialPrint, b.partialBytes = changelog.Revision{}, logstate.Fingerprint{}, 0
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
