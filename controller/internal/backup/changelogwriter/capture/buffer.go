package capture

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/changelogstate"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
)

const (
	// eventOverhead estimates the memory that an event takes in addition to its key and value.
	eventOverhead = 128
	mebibyte      = 1 << 20
)

// buffer is an open log, together with what was received after the log's last segment. It outlives each watch.
// The log's head says how far the log has been stored, and is kept in the state that the controller reads.
type buffer struct {
	// flushed is the log as of the last flush. The head in the state is older if the state could not be written.
	flushed changelogstate.Log
	// builder holds the whole revisions that were received after the last flush.
	builder *changelog.Builder
	share   budgetShare

	// revision is the last whole revision that was received, whether or not any of its events are recorded.
	revision int64
	// fingerprint has the checksums of that revision's events, if they are known.
	fingerprint changelogstate.Fingerprint
	// through is the time up to which the buffer is complete: every revision that happened by then has been received.
	through time.Time

	// headMovedAt is when this buffer has last moved the head in the state. It is zero until it has done so.
	headMovedAt time.Time
	// oversizedWatches counts the watches in a row that have ended with too large a message.
	oversizedWatches int

	// partial is the revision whose events are still arriving. Its Number is zero between two revisions.
	partial            changelog.Revision
	partialFingerprint changelogstate.Fingerprint
	partialBytes       int64
}

func newBuffer(open changelogstate.Log, budget *Budget) *buffer {
	return &buffer{
		flushed:     open,
		builder:     changelog.NewBuilder(open.Head),
		share:       budgetShare{Budget: budget},
		revision:    open.Head.Revision,
		fingerprint: open.Last,
		through:     open.Head.Through,
	}
}

// checkContinues returns a gapError, which ends the log, if the cluster does not have the history of this log.
//
// The position must come from a linearizable read that began after the last revision was received. Otherwise a member
// that lags could be mistaken for a cluster that has lost data.
func (b *buffer) checkContinues(current watch.Position) error {
	recordedID := b.flushed.Head.ClusterID
	if currentID := formatClusterID(current); currentID != recordedID {
		return &gapError{
			cause:        changelogstate.CauseClusterChanged,
			detail:       fmt.Sprintf("the cluster ID was %s and is %s", recordedID, currentID),
			revisionFell: current.Revision < b.revision,
		}
	}
	if current.Revision < b.revision {
		return &gapError{
			cause:        changelogstate.CauseClusterChanged,
			detail:       fmt.Sprintf("the revision went back from %d to %d", b.revision, current.Revision),
			revisionFell: true,
		}
	}
	return nil
}

// addEvent appends an event to the partial revision, unless the log's filter leaves the event out. It returns a
// gapError if the log cannot continue with the event. For a large revision, it first waits for its turn in the Budget.
func (b *buffer) addEvent(ctx context.Context, watched *mvccpb.Event) error {
	// Every revision has at least one event. Before filtering, the numbers must therefore follow without a break.
	kv := watched.GetKv()
	number := kv.GetModRevision()
	if number != b.revision+1 {
		return &gapError{
			cause:  CauseRevisionMissing,
			detail: fmt.Sprintf("etcd sent revision %d after %d", number, b.revision),
		}
	}
	if b.filterLosesData(kv) {
		return &gapError{
			cause:  CauseFilterChanged,
			detail: "the filter of this log leaves out a key that no API server has written",
		}
	}
	b.partial.Number = number
	b.partialFingerprint = addToFingerprint(b.partialFingerprint, watched)

	leased := kv.GetLease() != 0
	event, recorded := b.flushed.Filter.Filter(toLogEvent(watched), leased)
	if !recorded {
		return nil
	}

	b.partialBytes += int64(len(event.Key) + len(event.Value) + eventOverhead)
	if b.partialBytes > b.share.maxRevisionBytes() {
		return b.tooLargeGap()
	}
	if b.partialBytes > largeRevisionBytes {
		if err := b.share.waitForLargeTurn(ctx); err != nil {
			return err
		}
	}
	b.partial.Events = append(b.partial.Events, event)
	b.updateShare()
	return nil
}

func toLogEvent(watched *mvccpb.Event) changelog.Event {
	kv := watched.GetKv()
	return changelog.Event{
		Key:            kv.GetKey(),
		Value:          kv.GetValue(),
		CreateRevision: kv.GetCreateRevision(),
		Version:        kv.GetVersion(),
		Deleted:        watched.GetType() == mvccpb.Event_DELETE,
	}
}

// filterLosesData reports whether this log would leave out a put that a new log would record. That can happen only if
// the log was started with filter 0.
func (b *buffer) filterLosesData(kv *mvccpb.KeyValue) bool {
	// A deletion does not show which client wrote the key, and a key with a lease is never restored.
	isPut := kv.GetVersion() > 0
	leased := kv.GetLease() != 0
	if !isPut || leased {
		return false
	}

	key := kv.GetKey()
	value := kv.GetValue()
	filterOfNewLogs := changelog.FilterByValue
	return b.flushed.Filter.Omits(key, value) && !filterOfNewLogs.Omits(key, value)
}

// noteAuth takes the latest result of Member.Auth. If that differs from the previous result, it records that etcd's
// users or roles have changed. A change does not count while authentication is off. Users and roles then have no
// effect, and Kamaji recreates the users and roles that it needs.
func (b *buffer) noteAuth(auth string, now time.Time) {
	previous := b.flushed.Auth
	authInUse := watch.AuthEnabled(previous) || watch.AuthEnabled(auth)
	if auth != previous && authInUse {
		b.flushed = b.flushed.WithAuthChange(changelogstate.Period{From: b.flushed.Head.Through, To: now.UTC()})
	}
	b.flushed.Auth = auth
}

func (b *buffer) tooLargeGap() error {
	return &gapError{
		cause:  CauseRevisionTooLarge,
		detail: fmt.Sprintf("revision %d needs more than %d MiB", b.revision+1, b.share.maxRevisionBytes()/mebibyte),
	}
}

// completePartial moves the partial revision into the next segment. A revision that has arrived late may have happened
// at any time after b.through, and is recorded with that interval.
func (b *buffer) completePartial(received time.Time, late bool) error {
	b.partial.Received = received
	if late {
		b.partial.NotBefore = b.through
	}

	err := b.builder.Add(b.partial)
	if errors.Is(err, changelog.ErrTooLarge) {
		return b.tooLargeGap()
	}
	if err != nil {
		return err
	}

	b.revision = b.partial.Number
	b.fingerprint = b.partialFingerprint
	b.oversizedWatches = 0
	b.dropPartial()
	return nil
}

func (b *buffer) dropPartial() {
	b.partial = changelog.Revision{}
	b.partialFingerprint = changelogstate.Fingerprint{}
	b.partialBytes = 0
	b.updateShare()
}

// markCompleteThrough records that all revisions that happened by a time have been received.
func (b *buffer) markCompleteThrough(through time.Time) {
	b.through = through
	b.builder.Progress(b.revision, through)
}

// updateShare counts the buffer's current size in the Budget.
func (b *buffer) updateShare() { b.share.resize(int64(b.builder.Size()) + b.partialBytes) }

// full reports whether the buffer must be flushed before it takes another revision.
func (b *buffer) full() bool {
	if b.builder.Empty() {
		return false
	}
	return b.builder.Size() >= changelog.FullBytes || b.share.neededByOthers()
}
