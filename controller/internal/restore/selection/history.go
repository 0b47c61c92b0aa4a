package selection

import (
	"bytes"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// History follows a deleted object through a change log, together with what was deleted around the same time.
type History struct {
	of    *Deleted
	lives *lives

	last         int64
	lastReceived time.Time
	// created is the revision at which the object was last created, or 0 if that was before the log.
	created int64
	// deleted is true from the start of the object's deletion, and terminating while its namespace is being deleted.
	deleted, terminating bool
	// deletion is around the start of the object's last deletion. For an object that was deleted with its namespace, that is the
	// namespace's. emptying is around the last deletion inside a Namespace since then.
	deletion, emptying surroundings
}

// surroundings are the deletions that began before and after one.
type surroundings struct {
	anchor *life
	// created is the revision before which the object of the undelete did not exist.
	created int64
	lives   []*life
	// later counts the lives that were added after the anchor.
	later int
}

// follow extends the surroundings, as long as the recent deletions still reach far enough back.
func (s *surroundings) follow(recent []*life) {
	if s.anchor != nil && s.later < maxLives/2 {
		s.lives = recent
		s.later++
	}
}

// History returns an empty History for a change log whose earliest recovery time is start.
func (d *Deleted) History(start time.Time) *History {
	return &History{of: d, lives: newLives(), lastReceived: start}
}

// EndsDeleted reports whether the object is deleted or being deleted after the last revision.
func (h *History) EndsDeleted() bool { return h.deleted }

// Deletion returns the last deletion of the object, or nil.
func (h *History) Deletion() *Deletion { return newDeletion(h.of, h.deletion) }

// Emptying returns the last deletion of objects inside a Namespace that was not deleted itself afterwards, or nil.
func (h *History) Emptying() *Deletion {
	d := newDeletion(h.of, h.emptying)
	if d != nil {
		d.Revision = d.first.began.revision - 1
	}
	return d
}

// Add adds the next revision. It ignores one that it has seen.
func (h *History) Add(revision changelog.Revision) error {
	if revision.Number <= h.last {
		return nil
	}
	at := instant{revision: revision.Number, time: revision.Received}
	at.separate = revision.NotBefore.IsZero() && revision.Received.After(h.lastReceived)
	h.last = revision.Number
	if revision.Received.After(h.lastReceived) {
		h.lastReceived = revision.Received
	}
	for _, e := range revision.Events {
		if key, below := bytes.CutPrefix(e.Key, []byte(h.of.keys.prefix)); below {
			h.add(refOf(key), e, at)
		}
	}
	return nil
}

func (h *History) add(r ref, e changelog.Event, at instant) {
	l, begins := h.lives.observe(r, e, at)
	wanted := h.of.wanted
	isHome := r.isNamespace() && r.name == wanted.Namespace
	isWanted := h.of.is(r)
	isInside := wanted.Resource == namespaces && r.Namespace == wanted.name
	deleting := l != nil
	if isWanted && e.Version == 1 {
		h.created = at.revision
	}
	if isHome {
		h.terminating = deleting && !e.Deleted
	}
	isOwnDeletion := isHome || isWanted
	switch {
	case isOwnDeletion && deleting && !h.deleted:
		h.deleted = true
		h.deletion = surroundings{anchor: l, created: h.created, lives: h.lives.recent}
		h.emptying = surroundings{}
	case isWanted && !deleting && !isHome && !h.terminating:
		h.deleted = false
	case isInside && begins && !h.deleted && l.deliberate() && !generated(r.Resource):
		h.emptying = surroundings{anchor: l, created: h.created}
	}
	if begins {
		h.deletion.follow(h.lives.recent)
		h.emptying.follow(h.lives.recent)
	}
}

// instant is a revision with the time of its receipt.
type instant struct {
	revision int64
	time     time.Time
	// separate is true if a recovery time can select the revision before this one.
	separate bool
}

func (i instant) happened() bool { return i.revision > 0 }

// before returns the recovery target that ends just before the revision.
func (i instant) before() checkpoint.Moment {
	if i.separate {
		return checkpoint.Moment{RecoveryTime: checkpoint.FormatTime(i.time.Add(-time.Nanosecond))}
	}
	return checkpoint.Moment{RecoveryRevision: i.revision - 1}
}
