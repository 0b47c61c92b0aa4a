// Package timeline turns the revisions of change logs into the history of single objects. A history has no values.
//
// A change log consists of windows, which are periods in which every change was recorded. Between two windows is a gap.
// Each window starts with a base. Windows are numbered from 0, oldest first. A Recorder collects what the windows and
// their bases say, and History derives an object's history from that.
package timeline

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
)

const namespacesResource = "namespaces"

var allNamespaces = catalog.NewQuery(nil, catalog.Term{Resource: namespacesResource})

// Point is a state of the etcd that can be restored.
type Point struct {
	Window   int
	Revision int64
	// Time is zero if no time identifies the state for certain.
	Time time.Time
}

// objectState is what is known of an object at one moment. A number or a time is zero if it is not known.
type objectState struct {
	exists bool

	// These are etcd's numbers for the object's key. The version counts the writes, and is 1 after the creation.
	modRevision    int64
	createRevision int64
	version        int64

	// terminatingSince is when the object got its deletionTimestamp, by the API server's clock.
	terminatingSince  time.Time
	creationTimestamp time.Time
}

// terminating reports whether the object is known to have a deletionTimestamp.
func (s objectState) terminating() bool { return !s.terminatingSince.IsZero() }

// alive reports whether the object exists and is not being deleted.
func (s objectState) alive() bool { return s.exists && !s.terminating() }

// write is one change of an object in a log, with the object's state afterwards.
type write struct {
	objectState
	// received is when the writer of the log received the change.
	received time.Time
	// notBefore is set if the change may have happened earlier than that. It is the earliest possible time.
	notBefore time.Time
	// before is the state of the etcd just before the change.
	before Point
	// changedFields are the paths that differ from the previous value, if that value is known.
	changedFields []string
}

// trackedObject is all that the recorder knows of one object.
type trackedObject struct {
	// writes has the object's changes in each window.
	writes map[int][]write
	// inBase has the object's state at the start of each window whose base was read.
	inBase map[int]objectState
	kind   string
	// opaque means that one of the object's values could not be decoded.
	opaque bool
	// lastValue is the value that was decoded last. The next write is compared with it.
	lastValue *manifest.Object
}

// Window is one unbroken part of a change log.
type Window struct {
	Start time.Time
	End   time.Time
	// EndRevision is a revision at which the etcd had the same state as at End.
	EndRevision int64
	// Cause is why the log ended, if that is known.
	Cause string
}

// Restore is the period in which a RestoreJob ran.
type Restore struct {
	Job   string
	From  time.Time
	Until time.Time
}

// Recorder collects the changes of the objects that a query selects. It also collects those of all Namespaces, because
// an object's deletion may have begun with that of its Namespace.
type Recorder struct {
	// Windows are the windows that were read, oldest first.
	Windows []Window
	// Restores are the RestoreJobs that may have written the object. The caller sets them before it calls History.
	Restores []Restore

	query   catalog.Query
	objects map[catalog.Object]*trackedObject
	// lastReceived is when the newest revision of the current window was received. At first it is the window's start.
	lastReceived time.Time
}

// NewRecorder returns an empty Recorder.
func NewRecorder(q catalog.Query) *Recorder {
	return &Recorder{query: q, objects: map[catalog.Object]*trackedObject{}}
}

// Begin starts the next window.
func (r *Recorder) Begin(start time.Time) {
	r.Windows = append(r.Windows, Window{Start: start})
	r.lastReceived = start
	// Objects may have changed in the gap, so their last values say nothing about the next write.
	for _, tracked := range r.objects {
		tracked.lastValue = nil
	}
}

// End ends the current window at a point of the log. cause says why the log ended there, and may be empty.
func (r *Recorder) End(end changelog.Point, cause string) {
	window := &r.Windows[len(r.Windows)-1]
	window.End = end.Time
	// Recorded is the number of the last revision that the log has up to this point, or else that of the base.
	window.EndRevision = end.Recorded
	window.Cause = cause
}

// Add records the next revision of the current window, and reports whether it changes an object that the query selects.
func (r *Recorder) Add(revision changelog.Revision) (matches bool) {
	for _, event := range revision.Events {
		if object, selected := r.query.Selects(event.Key); selected {
			matches = true
			r.addWrite(object, revision, event)
		} else if namespace, isNamespace := allNamespaces.Selects(event.Key); isNamespace {
			r.addWrite(namespace, revision, event)
		}
	}
	if revision.Received.After(r.lastReceived) {
		r.lastReceived = revision.Received
	}
	return matches
}

// addWrite records one event of a revision in the current window.
func (r *Recorder) addWrite(object catalog.Object, revision changelog.Revision, event changelog.Event) {
	tracked := r.track(object)
	change := r.newWrite(revision)
	if event.Deleted {
		tracked.lastValue = nil
	} else {
		previous := tracked.lastValue
		change.objectState = tracked.observe(event.Value)
		change.createRevision = event.CreateRevision
		change.version = event.Version
		change.changedFields = changedFields(previous, tracked.lastValue)
	}
	change.modRevision = revision.Number

	window := len(r.Windows) - 1
	tracked.writes[window] = append(tracked.writes[window], change)
}

// newWrite returns a write that has the times of a revision, and no state yet.
func (r *Recorder) newWrite(revision changelog.Revision) write {
	window := len(r.Windows) - 1
	change := write{
		received:  revision.Received,
		notBefore: revision.NotBefore,
		before:    Point{Window: window, Revision: revision.Number - 1},
	}

	// A change from before the window's start happened while the base was taken. No time before the start can be
	// restored, so the change counts as an uncertain one at the start.
	start := r.Windows[window].Start
	if revision.Received.Before(start) {
		change.received = start
		change.notBefore = cmp.Or(revision.NotBefore, revision.Received)
	}

	// A time identifies the previous state only if the time of this change is certain.
	if change.notBefore.IsZero() {
		change.before.Time = roundestTimeBetween(r.lastReceived, change.received)
	}
	return change
}

// InBase records the state of an object in the base of a window. A nil value means that the base lacks the object.
func (r *Recorder) InBase(window int, object catalog.Object, revision int64, value []byte) {
	tracked := r.track(object)
	var state objectState
	if value != nil {
		state = tracked.observe(value)
		state.modRevision = revision
	}
	tracked.inBase[window] = state
}

// NotInBase records that the base of a window lacks an object.
func (r *Recorder) NotInBase(window int, object catalog.Object) {
	r.track(object).inBase[window] = objectState{exists: false}
}

// Written maps each object that has writes to its kind, or to "" if the kind is unknown. The result includes the
// written Namespaces, even if the query does not select them.
func (r *Recorder) Written() map[catalog.Object]string {
	kinds := map[catalog.Object]string{}
	for object, tracked := range r.objects {
		if len(tracked.writes) > 0 {
			kinds[object] = tracked.kind
		}
	}
	return kinds
}

// LastWrite returns the last window in which an object was written, and whether the object existed afterwards. The
// window is -1 if the object was never written.
func (r *Recorder) LastWrite(object catalog.Object) (window int, exists bool) {
	tracked := r.track(object)
	if len(tracked.writes) == 0 {
		return -1, false
	}
	window = slices.Max(slices.Collect(maps.Keys(tracked.writes)))
	writes := tracked.writes[window]
	return window, writes[len(writes)-1].exists
}

// Knows reports whether an object's state in a window is known, either from its writes or from the window's base.
func (r *Recorder) Knows(object catalog.Object, window int) bool {
	tracked := r.track(object)
	_, baseWasRead := tracked.inBase[window]
	return baseWasRead || len(tracked.writes[window]) > 0
}

// track returns what is known of an object, and starts to track the object if it is new.
func (r *Recorder) track(object catalog.Object) *trackedObject {
	if r.objects[object] == nil {
		r.objects[object] = &trackedObject{writes: map[int][]write{}, inBase: map[int]objectState{}}
	}
	return r.objects[object]
}

// observe decodes a value of the object, keeps it as the last value, and returns the state that the value shows.
func (t *trackedObject) observe(value []byte) objectState {
	state := objectState{exists: true}
	object, err := manifest.Decode(value)
	if err != nil {
		t.lastValue = nil
		t.opaque = true
		return state
	}
	t.lastValue = object
	t.kind = object.GetKind()

	state.creationTimestamp = object.GetCreationTimestamp().Time
	// The deletionTimestamp is a deadline: the time of the request to delete, plus the grace period.
	if deadline := object.GetDeletionTimestamp(); deadline != nil {
		state.terminatingSince = deadline.Time
		if grace := object.GetDeletionGracePeriodSeconds(); grace != nil {
			state.terminatingSince = deadline.Add(-time.Duration(*grace) * time.Second)
		}
	}
	return state
}

// roundestTimeBetween returns a time t with previous <= t < next, and with as few digits as possible. It is zero if
// there is no such time.
func roundestTimeBetween(previous, next time.Time) time.Time {
	latest := next.Add(-time.Nanosecond)
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		if rounded := latest.Truncate(unit); !rounded.Before(previous) {
			return rounded.UTC()
		}
	}
	return time.Time{}
}
