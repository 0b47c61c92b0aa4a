package selection

import (
	"bytes"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// sameAccident is the longest pause between the deletions of one tool, such as Helm, which deletes a Namespace last.
const sameAccident = time.Minute

// History follows a deleted object through a change log.
type History struct {
	// DeletedAt is the revision at which its last deletion began, or 0. For an object that was deleted with its namespace, it is that of
	// the namespace.
	DeletedAt int64
	// Emptied is when the deletions began that emptied a Namespace just before its own. It is zero if there were none.
	Emptied time.Time

	of   *Deleted
	last int64
	// deleted is true from the start of the object's deletion, and terminating while its namespace is being deleted.
	deleted, terminating bool
	// firstLoss and lastLoss bound the latest series of deletions inside a Namespace.
	firstLoss, lastLoss time.Time
}

// History returns an empty History.
func (d *Deleted) History() *History { return &History{of: d} }

// EndsDeleted reports whether the object is deleted or being deleted after the last revision.
func (h *History) EndsDeleted() bool { return h.deleted }

// Add adds the next revision. It ignores one that it has seen.
func (h *History) Add(revision changelog.Revision) error {
	if revision.Number <= h.last {
		return nil
	}
	h.last = revision.Number
	if revision.Received.Sub(h.lastLoss) > sameAccident {
		h.firstLoss = time.Time{}
	}
	for _, e := range revision.Events {
		if key, below := bytes.CutPrefix(e.Key, []byte(h.of.keys.prefix)); below {
			h.add(refOf(key), e, revision.Received)
		}
	}
	return nil
}

func (h *History) add(r ref, e changelog.Event, at time.Time) {
	wanted := h.of.wanted
	isHome := r.isNamespace() && r.name == wanted.Namespace
	if !isHome && !h.of.is(r) {
		inside := wanted.Resource == namespaces && r.Namespace == wanted.name
		if inside && e.Deleted && !h.deleted && !generated(r.Resource) {
			if h.lastLoss = at; h.firstLoss.IsZero() {
				h.firstLoss = at
			}
		}
		return
	}
	deleting := e.Deleted || decode("", e.Value).terminating()
	if isHome {
		h.terminating = deleting && !e.Deleted
	}
	switch {
	case deleting && !h.deleted:
		h.deleted, h.DeletedAt, h.Emptied, h.firstLoss = true, h.last, h.firstLoss, time.Time{}
	case !deleting && !isHome && !h.terminating:
		h.deleted = false
	}
}

// generated reports whether controllers create and delete the objects of a resource as they need them.
func generated(resource string) bool {
	switch resource {
	case pods, jobs, "replicasets", "controllerrevisions", "endpoints", "endpointslices":
		return true
	}
	return resources.TreatmentOf(resource) == resources.LeftAlone
}
