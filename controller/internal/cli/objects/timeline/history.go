package timeline

import (
	"cmp"
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
)

// Type says what happened.
type Type string

// Values of Type.
const (
	Exists      Type = "Exists" // it was there when the history begins
	Created     Type = "Created"
	Changed     Type = "Changed"
	Terminating Type = "Terminating" // it got its deletionTimestamp
	Removed     Type = "Removed"
	Restored    Type = "Restored" // a restore brought it back
	Gap         Type = "Gap"      // nothing was recorded from NotBefore until Time
)

// Entry is one line of a history.
type Entry struct {
	Type Type `json:"type"`
	// Time is the first at which a restore includes the change.
	Time time.Time `json:"time"`
	// Uncertain means that it may have happened earlier, but not before NotBefore if that is set.
	Uncertain bool      `json:"uncertain,omitempty"`
	NotBefore time.Time `json:"notBefore,omitzero"`
	Revision  int64     `json:"revision,omitempty"`
	// Fields are the paths that have changed, if the previous value is known.
	Fields []string `json:"fields,omitempty"`
	Cause  string   `json:"cause,omitempty"`
	// RestoreJob was running at the time. Other clients may have written then too.
	RestoreJob string `json:"restoreJob,omitempty"`

	born   time.Time // the creationTimestamp afterwards, if it is known
	alive  bool      // the object exists afterwards, and has no deletionTimestamp
	before *Point    // nil if no window has the state before
}

// Deletion describes the last deletion of an object.
type Deletion struct {
	// Began is the first entry of the deletion, which may be of the object's Namespace.
	Began Entry
	// Before is the last state before that. It is nil if it cannot be determined.
	Before *Point
	// WithNamespace means that the object's Namespace was being deleted.
	WithNamespace bool
	// Undone means that a restore has brought the object back since.
	Undone bool
}

// History is what happened to one object.
type History struct {
	Entries []Entry
	// Deletion is nil unless the object got a deletionTimestamp or was removed.
	Deletion *Deletion
	// Exists is its last known state.
	Exists bool
	// Opaque means that a value was encrypted or could not be decoded, so that a deletionTimestamp may have gone unnoticed.
	Opaque bool
}

// History returns the history of an object.
func (r *Recorder) History(o catalog.Object) History {
	b := r.build(o)
	h := History{Entries: b.entries, Exists: b.now.exists, Opaque: r.track(o).opaque}
	began, found := lastDeletion(b.entries)
	if !found {
		return h
	}
	h.Deletion = &Deletion{Began: began, Before: began.before}
	h.Deletion.Undone = slices.ContainsFunc(b.entries, func(e Entry) bool { return e.Type == Restored && e.Time.After(began.Time) })
	if o.Namespace == "" || h.Deletion.Undone {
		return h
	}
	namespace := catalog.Object{Prefix: o.Prefix, Ref: catalog.Ref{Place: keyspace.Place{Resource: namespaces}, Name: o.Namespace}}
	h.Opaque = h.Opaque || r.track(namespace).opaque
	earlier := slices.DeleteFunc(r.build(namespace).entries, func(e Entry) bool {
		return e.Type == Gap || e.Time.After(began.Time) || e.Time.Equal(began.Time) && began.Revision > 0 && e.Revision > began.Revision
	})
	if first, found := lastDeletion(earlier); found && !earlier[len(earlier)-1].alive {
		h.Deletion = &Deletion{Began: first, Before: first.before, WithNamespace: true}
	}
	return h
}

// lastDeletion returns the first entry of the last deletion.
func lastDeletion(entries []Entry) (began Entry, found bool) {
	inProgress := false
	for _, e := range entries {
		if e.Type == Terminating || e.Type == Removed && !inProgress {
			began, found = e, true
		}
		inProgress = e.Type == Terminating || inProgress && e.Type != Removed && !e.alive
	}
	return began, found
}

// builder goes through the windows in order.
type builder struct {
	entries     []Entry
	isNamespace bool
	opaque      bool
	now         state
	// known is the end of the last window in which the object's state is known, or nil.
	known   *Point
	knownAt time.Time
}

func (r *Recorder) build(o catalog.Object) *builder {
	t := r.track(o)
	b := &builder{isNamespace: o.Resource == namespaces, opaque: t.opaque}
	for i, w := range r.Windows {
		if i > 0 {
			b.entries = append(b.entries, Entry{Type: Gap, Time: w.Start, NotBefore: r.Windows[i-1].End, Cause: r.Windows[i-1].Cause})
		}
		start, known := t.inBase[i]
		if writes := t.writes[i]; !known && len(writes) > 0 {
			start, known = b.before(writes[0], w.Start), true
		}
		if !known {
			continue
		}
		b.cross(start, w.Start)
		for _, write := range t.writes[i] {
			b.apply(write)
		}
		b.known, b.knownAt = &Point{Window: i, Revision: w.EndRevision}, w.End
	}
	r.markRestores(b.entries)
	return b
}

// clockSkew is how far the clock of an API server may be behind that of the writer.
const clockSkew = time.Minute

// markRestores recognizes a restore by what no API server does: an object appears with an old creationTimestamp, or goes back to one.
// That needs no RestoreJob, which may have been deleted.
func (r *Recorder) markRestores(entries []Entry) {
	var born time.Time // of the previous entry
	for i := range entries {
		e := &entries[i]
		earliest := cmp.Or(e.NotBefore, e.Time)
		old := !e.born.IsZero() && e.born.Before(earliest.Add(-clockSkew))
		for _, restore := range r.Restores {
			if e.Type != Exists && !restore.From.After(e.Time) && !restore.Until.Before(earliest) {
				e.RestoreJob, old = restore.Job, old || e.born.Before(restore.From)
			}
		}
		if e.Type == Created && old || e.Type == Changed && !e.born.IsZero() && e.born.Before(born) {
			e.Type = Restored
		}
		if e.Type != Gap {
			born = e.born
		}
	}
}

// before infers the state at the start of a window from its first write, which saves the download of the base.
func (b *builder) before(first write, start time.Time) state {
	switch {
	case !first.exists:
		return state{exists: true, deletion: b.now.deletion}
	case first.version == 1:
		return state{}
	}
	s := state{exists: true, born: first.born, created: first.created, version: first.version - 1}
	if first.deletion.Before(start.Truncate(time.Second)) { // a deletionTimestamp has whole seconds
		s.deletion = first.deletion
	}
	return s
}

// cross adds what must have happened while nothing was recorded.
func (b *builder) cross(next state, at time.Time) {
	add := func(t Type) {
		b.entries = append(b.entries,
			Entry{Type: t, Time: at, Uncertain: true, NotBefore: b.knownAt, before: b.known, born: next.born, alive: t != Removed && next.alive()})
	}
	differ := func(x, y int64) bool { return x != 0 && y != 0 && x != y }
	if b.now.exists && (!next.exists || differ(b.now.created, next.created)) {
		add(Removed)
		b.now = state{}
	}
	switch {
	case !next.exists:
	case b.known == nil:
		b.entries = append(b.entries, Entry{Type: Exists, Time: at, Revision: next.modified, alive: next.alive()})
	case !b.now.exists:
		add(Created)
		b.known = nil // that state lacks the object
	case differ(b.now.version, next.version), differ(b.now.modified, next.modified):
		if next.alive() || !b.now.alive() {
			add(Changed)
		}
	}
	if !next.deletion.IsZero() && b.now.deletion.IsZero() {
		add(Terminating)
	}
	b.now = next
}

func (b *builder) apply(w write) {
	e := Entry{Time: w.received, Uncertain: !w.notBefore.IsZero(), NotBefore: w.notBefore, Revision: w.modified, before: &w.before}
	switch e.alive, e.born = w.alive(), w.born; {
	case !w.exists:
		e.Type = Removed
		switch { // a Namespace is empty by now, unless it is known not to be Terminating
		case b.isNamespace && b.opaque:
			e.before = nil
		case b.isNamespace && b.now.modified == 0:
			e.before = b.known
		}
	case w.version == 1:
		e.Type = Created
	case !w.deletion.IsZero() && b.now.deletion.IsZero():
		e.Type = Terminating
	case e.alive && !b.opaque && !b.now.deletion.IsZero(): // no API server removes a deletionTimestamp
		e.Type = Restored
	default:
		e.Type, e.Fields = Changed, w.fields
	}
	b.entries, b.now = append(b.entries, e), w.state
}
