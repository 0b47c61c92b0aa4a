package keysync

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/etcd/watch"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

const (
	// maxViewBytes limits the memory of one view, and maxAllViewsBytes that of all views of a Runner.
	maxViewBytes     = 32 << 20
	maxAllViewsBytes = 64 << 20
	// differenceBytes estimates the memory of a difference, without its key.
	differenceBytes = 200
)

var (
	errTooManyDifferences = errors.New("too many keys differ to keep track of them")
	errViewClosed         = errors.New("the restore has ended")
)

// liveView presents the live keys below a prefix as the snapshot's keys, plus the keys that may differ from them. It
// reads etcd once, and follows a watch from then on. After any failure it is closed, and the restore reads etcd.
type liveView struct {
	snapshot *keyspace.Snapshot
	prefix   []byte
	log      logr.Logger
	// cluster identifies the EtcdCluster that the view shows.
	cluster string
	// member is the connection of the watch. It is nil until follow is called.
	member *watch.Member
	// allViewsBytes is the memory that this view shares with others.
	allViewsBytes *atomic.Int64
	// inspected has the last inspection of each control plane, by its prefix.
	inspected map[string]pastInspection
	// selection is that of these inspections.
	selection checkpoint.Selection
	// compared is the last comparison, or nil.
	compared *comparison
	// expiry is nil unless a dry run has left the view.
	expiry *time.Timer

	mu sync.Mutex
	// closedBy is nil while the view is open.
	closedBy    error
	differences map[string]difference
	bytes       int64
	// values stays readable until Close, because a comparison may be in progress when the view fails.
	values *valueFile
	// revision is the last revision that the watch has delivered completely.
	revision int64
	// changed is closed and replaced whenever revision or closedBy changes.
	changed chan struct{}
}

// difference is a live key that differs from the snapshot, or that was written or deleted since the watch began.
type difference struct {
	etcd.KeyValue
	missing bool
	// stored replaces Value once the difference is recorded.
	stored storedValue
}

func (d difference) size() int64 {
	return int64(differenceBytes + 2*len(d.Key))
}

// entries returns all live keys of a span, as current as a read of etcd would be. It returns nil if the view is nil or
// closed.
func (v *liveView) entries(ctx context.Context, keys span) iter.Seq2[keyspace.Entry, error] {
	if !v.isOpen() {
		return nil
	}
	if err := v.catchUp(ctx); err != nil {
		v.closeFor(err)
	}
	differences, isOpen := v.differencesIn(keys)
	if !isOpen {
		return nil
	}

	return func(yield func(keyspace.Entry, error) bool) {
		for pair, err := range keyspace.Join(v.snapshot.Range(keys.from, keys.to), v.entriesOf(differences)) {
			entry := pair.Now
			if onlyInSnapshot := pair.Verdict == keyspace.Appears; onlyInSnapshot {
				entry = pair.Then
				entry.Revision = 0
				entry.AsInSnapshot = true
			}
			missing := err == nil && entry.Value == nil
			if !missing && !yield(entry, err) {
				return
			}
		}
	}
}

// entriesOf sorts differences, and yields their entries. The entry of a missing key has no Value.
func (v *liveView) entriesOf(differences []difference) iter.Seq2[keyspace.Entry, error] {
	slices.SortFunc(differences, func(a, b difference) int { return bytes.Compare(a.Key, b.Key) })
	return func(yield func(keyspace.Entry, error) bool) {
		for _, d := range differences {
			entry := keyspace.Entry{Key: d.Key, Leased: d.Leased, Revision: d.Revision}
			if !d.missing {
				entry.Value = func() ([]byte, error) { return v.values.read(d.stored) }
			}
			if !yield(entry, nil) {
				return
			}
		}
	}
}

func (v *liveView) differencesIn(keys span) (differences []difference, isOpen bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, d := range v.differences {
		if keys.contains(d.Key) {
			differences = append(differences, d)
		}
	}
	return differences, v.closedBy == nil
}

// recordEvent records what the watch has delivered. The event may be older than what recordRead has recorded. The watch
// then delivers the newer state too, before catchUp returns.
func (v *liveView) recordEvent(d difference) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.recordLocked(d)
}

// recordRead records what a read of etcd has found, unless the watch has delivered the key. That may be a newer state.
func (v *liveView) recordRead(d difference) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if _, delivered := v.differences[string(d.Key)]; delivered {
		return nil
	}
	return v.recordLocked(d)
}

// recordLocked keeps a difference. It returns an error if the view is closed, or has to be closed now.
func (v *liveView) recordLocked(d difference) error {
	if v.closedBy != nil {
		return v.closedBy
	}
	// No comparison reads the value of a key with a lease.
	if !d.Leased {
		var err error
		if d.stored, err = v.values.add(d.Value); err != nil {
			v.closeLocked(err)
			return err
		}
	}
	d.Value = nil

	growth := d.size()
	if previous, known := v.differences[string(d.Key)]; known {
		growth -= previous.size()
	}
	v.differences[string(d.Key)] = d
	v.bytes += growth

	allBytes := v.allViewsBytes.Add(growth)
	if v.bytes > maxViewBytes || allBytes > maxAllViewsBytes {
		v.closeLocked(errTooManyDifferences)
	}
	return v.closedBy
}

// state returns how far the watch has come, a channel that is closed at the next change, and why the view was closed.
func (v *liveView) state() (revision int64, changed <-chan struct{}, closedBy error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.revision, v.changed, v.closedBy
}

// isOpen returns false for a nil view.
func (v *liveView) isOpen() bool {
	if v == nil {
		return false
	}
	_, _, closedBy := v.state()
	return closedBy == nil
}

func (v *liveView) advanceTo(revision int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.revision = revision
	v.announceLocked()
}

func (v *liveView) announceLocked() {
	close(v.changed)
	v.changed = make(chan struct{})
}

// Close ends the watch, and frees the view's memory and scratch space. No comparison may be in progress.
func (v *liveView) Close() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closeLocked(errViewClosed)
	return v.values.remove()
}

func (v *liveView) closeFor(cause error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.closeLocked(cause)
}

func (v *liveView) closeLocked(cause error) {
	if v.closedBy != nil {
		return
	}
	if !errors.Is(cause, errViewClosed) {
		v.log.Info("stopped following etcd's changes, so each comparison reads etcd", "cause", cause.Error())
	}
	if v.member != nil {
		_ = v.member.Close()
	}

	v.closedBy = cause
	v.differences = nil
	v.allViewsBytes.Add(-v.bytes)
	v.announceLocked()
}
