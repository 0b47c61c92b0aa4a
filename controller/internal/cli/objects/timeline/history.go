package timeline

import (
	"slices"
	"time"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/catalog"
)

// Type says what happened.
type Type string

// Values of Type.
const (
	// Exists means that the object is already there when its history begins.
	Exists  Type = "Exists"
	Created Type = "Created"
	Changed Type = "Changed"
	// Terminating means that the object got its deletionTimestamp.
	Terminating Type = "Terminating"
	Removed     Type = "Removed"
	// Restored means that a restore brought the object back.
	Restored Type = "Restored"
	// Gap means that nothing was recorded from the entry's NotBefore until its Time.
	Gap Type = "Gap"
)

// Entry is one line of a history.
type Entry struct {
	Type Type `json:"type"`
	// Time is the earliest time to which a restore includes the change.
	Time time.Time `json:"time"`
	// Uncertain means that the change may have happened earlier than Time, but not before NotBefore if that is set.
	Uncertain bool      `json:"uncertain,omitempty"`
	NotBefore time.Time `json:"notBefore,omitzero"`
	Revision  int64     `json:"revision,omitempty"`
	// Fields are the paths that have changed, if the previous value is known.
	Fields []string `json:"fields,omitempty"`
	// Cause is the reason for a gap.
	Cause string `json:"cause,omitempty"`
	// RestoreJob names a job that was running at the time. Another client may still have made the change.
	RestoreJob string `json:"restoreJob,omitempty"`

	// creationTimestamp is that of the object after the change. It is zero if it is not known.
	creationTimestamp time.Time
	// alive means that the object exists after the change, and has no deletionTimestamp.
	alive bool
	// before is the last state before the change. It is nil if no window has that state.
	before *Point
}

// Deletion describes the last deletion of an object.
type Deletion struct {
	// Began is the first entry of the deletion, which may be an entry of the object's Namespace.
	Began Entry
	// Before is the last state before the deletion began. It is nil if it cannot be determined.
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
	// Exists says whether the object exists in its last known state.
	Exists bool
	// Opaque means that a value was encrypted or could not be decoded, so a deletionTimestamp may have gone unnoticed.
	Opaque bool
	// NamespaceOpaque means that of the object's Namespace. The deletion may then have begun earlier than it seems.
	NamespaceOpaque bool
}

// History returns the history of an object.
func (r *Recorder) History(object catalog.Object) History {
	built := r.build(object)
	history := History{Entries: built.entries, Exists: built.current.exists, Opaque: r.track(object).opaque}

	began, deleted := lastDeletion(built.entries)
	if !deleted {
		return history
	}
	undone := restoredAfter(built.entries, began.Time)
	history.Deletion = &Deletion{Began: began, Before: began.before, Undone: undone}
	if object.Namespace == "" || undone {
		return history
	}

	// If the object's Namespace was being deleted, the deletion began with that of the Namespace.
	namespace := namespaceOf(object)
	if r.track(namespace).opaque {
		history.Opaque = true
		history.NamespaceOpaque = true
	}
	earlier := entriesUpTo(r.build(namespace).entries, began)
	namespaceBegan, namespaceDeleted := lastDeletion(earlier)
	if namespaceDeleted && !earlier[len(earlier)-1].alive {
		history.Deletion = &Deletion{Began: namespaceBegan, Before: namespaceBegan.before, WithNamespace: true}
	}
	return history
}

// restoredAfter reports whether a restore brought the object back after a time.
func restoredAfter(entries []Entry, t time.Time) bool {
	return slices.ContainsFunc(entries, func(entry Entry) bool { return entry.Type == Restored && entry.Time.After(t) })
}

// namespaceOf returns the Namespace that a namespaced object is in.
func namespaceOf(object catalog.Object) catalog.Object {
	return catalog.Object{
		Prefix:   object.Prefix,
		Resource: namespacesResource, Name: object.Namespace,
	}
}

// entriesUpTo returns the entries that did not happen after limit. It leaves out the gaps.
func entriesUpTo(entries []Entry, limit Entry) []Entry {
	var earlier []Entry
	for _, entry := range entries {
		if entry.Type != Gap && !happenedAfter(entry, limit) {
			earlier = append(earlier, entry)
		}
	}
	return earlier
}

// happenedAfter reports whether an entry is later than another. If both have the same time, their revisions decide.
func happenedAfter(entry, other Entry) bool {
	if !entry.Time.Equal(other.Time) {
		return entry.Time.After(other.Time)
	}
	revisionIsKnown := other.Revision > 0
	return revisionIsKnown && entry.Revision > other.Revision
}

// lastDeletion returns the first entry of the last deletion. A deletion begins with Terminating, or with Removed if the
// object was not terminating before.
func lastDeletion(entries []Entry) (began Entry, found bool) {
	terminating := false
	for _, entry := range entries {
		switch {
		case entry.Type == Terminating:
			began = entry
			found = true
			terminating = true
		case entry.Type == Removed:
			if !terminating {
				began = entry
				found = true
			}
			terminating = false
		case entry.alive:
			terminating = false
		}
	}
	return began, found
}
