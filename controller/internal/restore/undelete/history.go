package undelete

import (
	"bytes"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Search looks for the deletion of one object, in one or more parts of a change log.
type Search struct {
	*selection.Deleted
	// repairs are collected from all Histories of the search.
	repairs repairs
}

// NewSearch starts the search for an object.
func NewSearch(deleted *selection.Deleted) *Search {
	return &Search{Deleted: deleted, repairs: newRepairs()}
}

// History follows the object of an undelete through a change log. It also records which other objects were deleted
// around the same time.
type History struct {
	// target is the object of the undelete.
	target  *Search
	tracker *lifetimeTracker

	// lastRevision and lastReceived are the highest revision and the latest time that were added.
	lastRevision int64
	lastReceived time.Time

	// targetCreatedRevision is the revision at which the target was last created, or 0 if that was before the log.
	targetCreatedRevision int64
	// targetDeleted is true from the start of the target's deletion until the target is created again.
	targetDeleted bool
	// targetIsCurrent is true if the target's last write has the UID of the object that exists now.
	targetIsCurrent bool
	// namespaceTerminating is true while the target's namespace is being deleted.
	namespaceTerminating bool

	// deletion surrounds the start of the target's last deletion. If the target was deleted with its namespace, the
	// anchor is the deletion of that namespace.
	deletion surroundings
	// emptying is set only if the target is a Namespace. It surrounds the last deletion of an object in that namespace,
	// unless the Namespace itself was deleted afterwards.
	emptying surroundings
}

// surroundings are the objects whose deletion began shortly before or after the deletion of one object, the anchor.
type surroundings struct {
	anchor *lifetime
	// targetCreatedRevision is the revision before which the object of the undelete did not exist.
	targetCreatedRevision int64
	// lifetimes include the anchor, and are in the order in which their deletions began.
	lifetimes []*lifetime
	// addedSinceAnchor counts the calls of extend that took effect.
	addedSinceAnchor int
}

// extend updates the surroundings after another deletion has begun. It does nothing once maxLifetimes/2 deletions have
// followed the anchor. The list of recent deletions drops its oldest entries, so further updates would lose the
// deletions before the anchor.
func (s *surroundings) extend(recent []*lifetime) {
	if s.anchor != nil && s.addedSinceAnchor < maxLifetimes/2 {
		s.lifetimes = recent
		s.addedSinceAnchor++
	}
}

// History returns an empty History for a change log whose earliest recovery time is start.
func (s *Search) History(start time.Time) *History {
	return &History{target: s, tracker: newLifetimeTracker(), lastReceived: start}
}

// EndsDeleted reports whether the object is deleted or being deleted after the last revision.
func (h *History) EndsDeleted() bool {
	return h.targetDeleted
}

// EndsCurrent reports whether the log shows that the object after its last revision is the one that exists now.
func (h *History) EndsCurrent() bool {
	return h.targetIsCurrent
}

// Deletion returns the last deletion of the object, or nil.
func (h *History) Deletion() *Deletion {
	return newDeletion(h.target, h.deletion)
}

// Emptying returns the last deletion of objects inside the target Namespace. It returns nil if there was none, or if
// the Namespace itself was deleted afterwards.
func (h *History) Emptying() *Deletion {
	d := newDeletion(h.target, h.emptying)
	if d != nil {
		d.Revision = d.first.deletionBegan.revision - 1
	}
	return d
}

// Add adds the next revision of the change log. It ignores a revision that it has already seen.
func (h *History) Add(revision changelog.Revision) error {
	if revision.Number <= h.lastRevision {
		return nil
	}

	timeIsCertain := revision.NotBefore.IsZero()
	timeAdvanced := revision.Received.After(h.lastReceived)
	at := instant{
		revision:        revision.Number,
		time:            revision.Received,
		separableByTime: timeIsCertain && timeAdvanced,
	}

	h.lastRevision = revision.Number
	if timeAdvanced {
		h.lastReceived = revision.Received
	}

	for _, event := range revision.Events {
		key, inControlPlane := bytes.CutPrefix(event.Key, []byte(h.target.Prefix()))
		if inControlPlane {
			h.addEvent(kube.RefOf(key), event, at)
		}
	}
	return nil
}

// addEvent adds the change of one object in the target's control plane.
func (h *History) addEvent(r kube.Ref, event changelog.Event, at instant) {
	h.target.repairs.observe(r, event, at.revision)
	l, deletionBegins := h.tracker.observe(r, event, at)
	deleting := l != nil

	wanted := h.target.Wanted
	isTarget := h.target.Matches(r)
	isNamespaceOfTarget := r.IsNamespace() && r.Name == wanted.Namespace
	isInsideTarget := h.target.WantsNamespace() && r.Namespace == wanted.Name

	if isTarget {
		h.targetIsCurrent = h.target.IsCurrent(event.Value)
	}
	if isTarget && isCreation(event) {
		h.targetCreatedRevision = at.revision
	}
	if isNamespaceOfTarget {
		h.namespaceTerminating = deleting && !event.Deleted
	}

	switch {
	case deleting && !h.targetDeleted:
		if isTarget || isNamespaceOfTarget {
			h.beginTargetDeletion(l)
		} else if isInsideTarget && deletionBegins {
			h.noteDeletionInsideTarget(l)
		}
	case isTarget && !deleting:
		// A write does not bring the target back while its namespace is being deleted.
		if !isNamespaceOfTarget && !h.namespaceTerminating {
			h.targetDeleted = false
		}
	}

	if deletionBegins {
		h.deletion.extend(h.tracker.recent)
		h.emptying.extend(h.tracker.recent)
	}
}

// beginTargetDeletion records that the target, or the namespace that contains it, is being deleted.
func (h *History) beginTargetDeletion(anchor *lifetime) {
	h.targetDeleted = true
	h.deletion = surroundings{
		anchor:                anchor,
		targetCreatedRevision: h.targetCreatedRevision,
		lifetimes:             h.tracker.recent,
	}
	h.emptying = surroundings{}
}

// noteDeletionInsideTarget records that an object in the target Namespace is being deleted. It ignores the routine work
// of controllers.
func (h *History) noteDeletionInsideTarget(l *lifetime) {
	if l.deliberate() && !kube.IsGenerated(l.Resource) {
		h.emptying = surroundings{anchor: l, targetCreatedRevision: h.targetCreatedRevision}
	}
}

// instant is a revision, with the time at which the writer of the change log received it.
type instant struct {
	revision int64
	time     time.Time
	// separableByTime is true if a recovery time can select the previous revision without this one.
	separableByTime bool
}

// happened is false for the zero value.
func (i instant) happened() bool {
	return i.revision > 0
}

// momentBefore returns the recovery target that ends just before the revision. The target is a time if a time can
// separate this revision from the previous one. Otherwise it is a revision.
func (i instant) momentBefore() checkpoint.Moment {
	if i.separableByTime {
		return checkpoint.Moment{RecoveryTime: text.ExactTime(i.time.Add(-time.Nanosecond))}
	}
	return checkpoint.Moment{RecoveryRevision: i.revision - 1}
}
