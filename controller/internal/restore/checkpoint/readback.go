package checkpoint

// PlannedWrites are the objects that a restore creates or updates while the API servers run. The list is saved before
// the first write. After a restart, the controller could not rebuild it, because the objects that are already written
// no longer differ.
type PlannedWrites struct {
	Objects []PlannedWrite `json:"objects,omitempty"`
	// Unlisted counts the objects for which the checkpoint has no space.
	Unlisted int `json:"unlisted,omitempty"`
}

// PlannedWrite is one object of PlannedWrites.
type PlannedWrite struct {
	// Key is relative to the restore's prefix. It need not be valid UTF-8.
	Key []byte `json:"key"`
	// UID is empty if the object is encrypted at rest.
	UID string `json:"uid,omitempty"`
}

// Count returns the number of listed and unlisted objects.
func (p *PlannedWrites) Count() int { return len(p.Objects) + p.Unlisted }

// ReadBack is what has become of the PlannedWrites shortly after the write.
type ReadBack struct {
	// Deleted names the objects that are gone, or whose name another object has taken.
	Deleted Names `json:"deleted,omitzero"`
	// Terminating names the objects that are being deleted.
	Terminating Names `json:"terminating,omitzero"`
	// Unread counts the objects whose state is unknown.
	Unread int `json:"unread,omitempty"`
}

// Lost reports whether an object was deleted again or is being deleted.
func (r *ReadBack) Lost() bool { return r.Deleted.Count+r.Terminating.Count > 0 }

// Confirmed reports whether every object was found intact.
func (r *ReadBack) Confirmed() bool { return !r.Lost() && r.Unread == 0 }
