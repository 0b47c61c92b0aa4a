// Package timeline turns the revisions of change logs into the history of single objects. It keeps no values.
package timeline

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
)

const namespaces = "namespaces"

var allNamespaces = catalog.Query{Terms: []catalog.Term{{Resource: namespaces}}}

// Point is a state that can be restored. Time is zero if no time identifies it for certain.
type Point struct {
	Window   int
	Revision int64
	Time     time.Time
}

// state is what is known of an object. A number is zero if it is not known.
type state struct {
	exists                     bool
	modified, created, version int64
	// deletion is when the object got its deletionTimestamp, by the API server's clock.
	deletion time.Time
	// born is its creationTimestamp.
	born time.Time
}

func (s state) alive() bool { return s.exists && s.deletion.IsZero() }

// write is a change of one object in a log.
type write struct {
	state
	received, notBefore time.Time
	before              Point
	fields              []string
}

// track is what is known of one object.
type track struct {
	writes map[int][]write // by window
	inBase map[int]state   // by window, if its base was read
	kind   string
	opaque bool // a value could not be decoded
	last   *manifest.Object
}

// Window is one unbroken part of a change log.
type Window struct {
	Start, End time.Time
	// EndRevision is a revision with the state at End.
	EndRevision int64
	// Cause is why the log ended, if that is known.
	Cause string
}

// Restore is the period in which a RestoreJob ran.
type Restore struct {
	Job         string
	From, Until time.Time
}

// Recorder collects the changes of the objects that a query selects, and of all Namespaces.
type Recorder struct {
	// Windows are those that were read, oldest first.
	Windows []Window
	// Restores are the RestoreJobs that may have written the object. History reads them.
	Restores []Restore

	query    catalog.Query
	tracks   map[catalog.Object]*track
	received time.Time // of the previous revision
}

// NewRecorder returns an empty Recorder.
func NewRecorder(q catalog.Query) *Recorder {
	return &Recorder{query: q, tracks: map[catalog.Object]*track{}}
}

// Begin starts the next window.
func (r *Recorder) Begin(start time.Time) {
	r.Windows, r.received = append(r.Windows, Window{Start: start}), start
	for _, t := range r.tracks {
		t.last = nil
	}
}

// End ends the current window.
func (r *Recorder) End(end changelog.Point, cause string) {
	w := &r.Windows[len(r.Windows)-1]
	w.End, w.EndRevision, w.Cause = end.Time, end.Recorded, cause
}

// Add records the next revision of the current window, and reports whether it changes an object that the query selects.
func (r *Recorder) Add(revision changelog.Revision) (matches bool) {
	window := len(r.Windows) - 1
	for _, e := range revision.Events {
		o, selected := r.query.Selects(e.Key)
		if matches = matches || selected; !selected {
			if o, selected = allNamespaces.Selects(e.Key); !selected {
				continue
			}
		}
		t, w := r.track(o), r.timing(revision)
		previous := t.last
		if t.last = nil; !e.Deleted {
			w.state = t.decode(e.Value)
			w.created, w.version, w.fields = e.CreateRevision, e.Version, changedFields(previous, t.last)
		}
		w.modified = revision.Number
		t.writes[window] = append(t.writes[window], w)
	}
	if revision.Received.After(r.received) {
		r.received = revision.Received
	}
	return matches
}

// timing returns a write that has only its times.
func (r *Recorder) timing(revision changelog.Revision) write {
	window := len(r.Windows) - 1
	w := write{received: revision.Received, notBefore: revision.NotBefore, before: Point{Window: window, Revision: revision.Number - 1}}
	if start := r.Windows[window].Start; w.received.Before(start) { // it happened during the backup, and that time cannot be restored
		w.received, w.notBefore = start, cmp.Or(w.notBefore, w.received)
	}
	if w.notBefore.IsZero() {
		w.before.Time = between(r.received, w.received)
	}
	return w
}

// InBase records an object that the base of a window has. A nil value means that the base lacks it.
func (r *Recorder) InBase(window int, o catalog.Object, revision int64, value []byte) {
	t, s := r.track(o), state{}
	if value != nil {
		s = t.decode(value)
		s.modified = revision
	}
	t.inBase[window] = s
}

// Written returns the objects with writes, and the kind of each if it is known. They include all Namespaces.
func (r *Recorder) Written() map[catalog.Object]string {
	kinds := map[catalog.Object]string{}
	for o, t := range r.tracks {
		if len(t.writes) > 0 {
			kinds[o] = t.kind
		}
	}
	return kinds
}

// LastWrite returns the last window in which an object was written and whether it existed afterwards, or -1.
func (r *Recorder) LastWrite(o catalog.Object) (window int, exists bool) {
	t := r.track(o)
	if len(t.writes) == 0 {
		return -1, false
	}
	window = slices.Max(slices.Collect(maps.Keys(t.writes)))
	return window, t.writes[window][len(t.writes[window])-1].exists
}

// Knows reports whether an object's state in a window is known, from its writes or the base.
func (r *Recorder) Knows(o catalog.Object, window int) bool {
	_, inBase := r.track(o).inBase[window]
	return inBase || len(r.track(o).writes[window]) > 0
}

func (r *Recorder) track(o catalog.Object) *track {
	if r.tracks[o] == nil {
		r.tracks[o] = &track{writes: map[int][]write{}, inBase: map[int]state{}}
	}
	return r.tracks[o]
}

func (t *track) decode(value []byte) state {
	s := state{exists: true}
	o, err := manifest.Decode(value)
	if t.last = o; err != nil {
		t.opaque = true
		return s
	}
	t.kind, s.born = o.GetKind(), o.GetCreationTimestamp().Time
	if deadline := o.GetDeletionTimestamp(); deadline != nil {
		s.deletion = deadline.Time
		if grace := o.GetDeletionGracePeriodSeconds(); grace != nil {
			s.deletion = s.deletion.Add(-time.Duration(*grace) * time.Second)
		}
	}
	return s
}

// between returns the time with the fewest digits from one receipt up to, but excluding, the next. It is zero if there is none.
func between(previous, next time.Time) time.Time {
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		if t := next.Add(-time.Nanosecond).Truncate(unit); !t.Before(previous) {
			return t.UTC()
		}
	}
	return time.Time{}
}

// bookkeeping has the fields that change along with others.
var bookkeeping = []string{"metadata.managedFields", "metadata.generation", "metadata.resourceVersion"}

// changedFields returns the paths that differ, two levels deep. Either object may be nil, and then nothing is known.
func changedFields(before, after *manifest.Object) (paths []string) {
	if before == nil || after == nil {
		return nil
	}
	for _, field := range changedKeys(before.Object, after.Object) {
		a, okA := before.Object[field].(map[string]any)
		b, okB := after.Object[field].(map[string]any)
		if !okA || !okB {
			paths = append(paths, field)
			continue
		}
		for _, key := range changedKeys(a, b) {
			paths = append(paths, field+"."+key)
		}
	}
	return slices.DeleteFunc(paths, func(path string) bool { return slices.Contains(bookkeeping, path) })
}

func changedKeys(a, b map[string]any) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return reflect.DeepEqual(a[key], b[key]) })
}
