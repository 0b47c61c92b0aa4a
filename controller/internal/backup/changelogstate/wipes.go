package changelogstate

import (
	"bytes"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
)

// A wipe deletes all keys of a control plane in one revision. Kamaji does that when the control plane is deleted.
// Cozystack's restore does it too, and then rewrites the keys: it creates them one at a time, in ascending order, while
// no API server runs. The log alone thus shows that restore, long after its RestoreJob is gone, and also in a mirror.

const (
	// A rewrite is certain once it has created adminRoleKey after minKeysBeforeAdminRole other keys. An API server that
	// outlives its data never writes that key, and one that starts does not write in ascending order.
	adminRoleKey           = "/clusterroles/cluster-admin"
	minKeysBeforeAdminRole = 20
	// lastCommonKey is the last of the keys that every control plane has.
	lastCommonKey = "/services/specs/default/kubernetes"
	// maxRewritePause is more than the time between two keys of a rewrite. The end of a rewrite may show only as a
	// pause, because the log leaves out most of what an idle API server writes.
	maxRewritePause = 15 * time.Second
)

// Wipes follows the wipes in a change log, and tells restores from deletions. The zero value is ready to use.
type Wipes struct {
	lastRevision int64
	bySchema     map[backupstrategy.Schema]*schemaWipes
}

type schemaWipes struct {
	// deletions has all wipes that have deleted kube-system, except those that a rewrite has undone.
	deletions []Deletion
	// last is what has followed the last wipe.
	last Rewrite
}

// Rewrite is what has followed the last wipe of a control plane.
type Rewrite struct {
	// Certain means that a restore has made the wipe. Otherwise the keys since the wipe may as well be the remains of a
	// deleted control plane.
	Certain bool

	// began is the wipe, or the first one if a restore was repeated after it had failed.
	began Deletion
	// keys counts the keys that were created in order. The last one is lastKey, and lastAt is its time or the wipe's.
	keys    int
	lastKey []byte
	lastAt  time.Time
	// ended means that another client has written since.
	ended bool
}

// Observe records the next revision. If a log is read again from its base, Wipes starts again too.
func (w *Wipes) Observe(revision changelog.Revision) {
	if w.bySchema == nil || revision.Number <= w.lastRevision {
		w.bySchema = map[backupstrategy.Schema]*schemaWipes{}
	}
	w.lastRevision = revision.Number

	deletions := DeletionsIn(revision)
	for _, event := range revision.Events {
		schema, path := SplitKey(event.Key)
		wipes := w.bySchema[backupstrategy.Schema(schema)]
		if wipes == nil || wipes.last.ended {
			continue
		}
		isWiped := slices.ContainsFunc(deletions, func(d Deletion) bool { return d.Schema == backupstrategy.Schema(schema) })
		if !isWiped {
			wipes.observe(revision, path)
		}
		// An API server's transaction has one key, and those of a restore or a wipe are of one control plane.
		break
	}

	for _, deletion := range deletions {
		wipes := w.bySchema[deletion.Schema]
		if wipes == nil {
			wipes = &schemaWipes{last: Rewrite{ended: true}}
			w.bySchema[deletion.Schema] = wipes
		}
		wipes.deletions = append(wipes.deletions, deletion)
		began := deletion
		if isRepeated := !wipes.last.ended && !wipes.last.hasCommonKeys(); isRepeated {
			began = wipes.last.began
		}
		wipes.last = Rewrite{began: began, lastAt: revision.Received}
	}
}

// observe records a revision that changes the key with this path, and is no deletion of kube-system.
func (s *schemaWipes) observe(revision changelog.Revision, path []byte) {
	r := &s.last
	switch {
	case r.continuesWith(revision, path):
		provesRewrite := string(path) == adminRoleKey && r.keys >= minKeysBeforeAdminRole
		r.Certain = r.Certain || provesRewrite
		r.keys++
		r.lastKey = append(r.lastKey[:0], path...)
		r.lastAt = revision.Received
	case r.isWipedBy(revision):
		*r = Rewrite{began: r.began, lastAt: revision.Received}
	default:
		r.ended = true
	}

	// After a restore has failed, the next client is another restore, or an API server that a user has started.
	isInUseAgain := r.hasCommonKeys() || r.Certain && r.ended
	if isInUseAgain {
		s.deletions = slices.DeleteFunc(s.deletions, r.Includes)
	}
}

// continuesWith reports whether a revision creates the next key of the rewrite.
func (r *Rewrite) continuesWith(revision changelog.Revision, path []byte) bool {
	createsOneKey := len(revision.Events) == 1 && revision.Events[0].Version == 1
	// In between, a pause may be the time that it took to write Leases, which the log leaves out.
	mustBePrompt := r.keys == 0 || r.hasCommonKeys()
	isLate := mustBePrompt && earliestTimeOf(revision).Sub(r.lastAt) > maxRewritePause
	return createsOneKey && !isLate && bytes.Compare(path, r.lastKey) > 0
}

// isWipedBy reports whether a revision deletes all keys of a rewrite that had not reached kube-system.
func (r *Rewrite) isWipedBy(revision changelog.Revision) bool {
	isPut := func(event changelog.Event) bool { return !event.Deleted }
	return r.keys > 0 && len(revision.Events) >= r.keys && !slices.ContainsFunc(revision.Events, isPut)
}

// hasCommonKeys reports whether a restore has written the keys that every control plane has.
func (r *Rewrite) hasCommonKeys() bool {
	return r.Certain && string(r.lastKey) >= lastCommonKey
}

// Includes reports whether a deletion of the same control plane is the rewrite's wipe, or that of an earlier attempt.
func (r *Rewrite) Includes(d Deletion) bool { return d.Revision >= r.began.Revision }

// Ended reports whether another client has written since the rewrite.
func (r *Rewrite) Ended() bool { return r.ended }

// FinishedBy reports whether the restore had written all keys at the time up to which the log was read. The log cannot
// tell that from a restore that has failed among its last few keys.
func (r *Rewrite) FinishedBy(at time.Time) bool {
	return r.hasCommonKeys() && (r.ended || at.Sub(r.lastAt) > maxRewritePause)
}

// Period returns the rewrite in the form in which the lock records this controller's own restores.
func (r *Rewrite) Period(controlPlane string, finished bool) lock.LiveWrite {
	period := lock.LiveWrite{ControlPlane: controlPlane, From: metav1.NewTime(r.began.At), After: r.began.Revision - 1}
	if finished {
		period.Until = metav1.NewTime(r.lastAt)
	}
	return period
}

// Deletions returns the deletions of a control plane's data, oldest first. They include the wipe of a restore that has
// not finished, because the last complete state is the one before that wipe.
func (w *Wipes) Deletions(schema backupstrategy.Schema) []Deletion {
	if wipes := w.bySchema[schema]; wipes != nil {
		return wipes.deletions
	}
	return nil
}

// Rewrite returns what has followed the last wipe of a control plane, or nil if no restore can have made that wipe.
func (w *Wipes) Rewrite(schema backupstrategy.Schema) *Rewrite {
	wipes := w.bySchema[schema]
	if wipes == nil || wipes.last.ended && !wipes.last.Certain {
		return nil
	}
	return &wipes.last
}

// HasRewrites reports whether Rewrite returns one for any schema.
func (w *Wipes) HasRewrites() bool {
	for schema := range w.bySchema {
		if w.Rewrite(schema) != nil {
			return true
		}
	}
	return false
}
