package undelete

import (
	"bytes"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
)

// maxLifetimes limits the recent deletions that a History keeps. It keeps at most as many other objects besides them.
const maxLifetimes = 20_000

// lifetime is what a change log shows of one object, from its creation to its removal.
type lifetime struct {
	kube.Ref
	// selectingNamespace is the namespace whose partial restore covers the object. For a volume, that is the namespace
	// of its claim.
	selectingNamespace string

	// createdRevision is the revision of the object's creation, or 0 if the log lacks the creation.
	createdRevision int64
	// deletionBegan is when the object got a deletionTimestamp or Helm's mark, or else when it was removed.
	deletionBegan instant
	// removed is when the object's key was deleted.
	removed instant
	// deletedWithNamespace is the object's Namespace, if that was already being deleted at deletionBegan.
	deletedWithNamespace *lifetime

	// automatic is true if Kubernetes or a controller presumably deleted the object.
	automatic bool
	// unwanted is true if no restore should recreate the object.
	unwanted bool
	// uninstalled is true for the record of a Helm release that Helm has marked as uninstalling or uninstalled.
	uninstalled bool
	// isSuccessor is true if the object took the name of a recently deleted object.
	isSuccessor bool
	// recreated is true if a later object has taken the name of this object.
	recreated bool
}

// deliberate reports whether a user or a tool may have asked for the deletion of this particular object.
func (l *lifetime) deliberate() bool {
	return !l.automatic && !l.unwanted && l.deletedWithNamespace == nil
}

// lastStep returns the last moment at which a user or a tool acted on the object. That is normally the start of its
// deletion. For a Helm release it is the removal, because Helm removes the record at the end of an uninstall.
func (l *lifetime) lastStep() instant {
	if l.uninstalled && l.removed.happened() {
		return l.removed
	}
	return l.deletionBegan
}

// remainsAt reports whether the object has not yet been removed at a revision.
func (l *lifetime) remainsAt(revision int64) bool {
	return !l.removed.happened() || l.removed.revision > revision
}

// isBeingDeletedAt reports whether the object's deletion has begun at a revision, but has not yet ended.
func (l *lifetime) isBeingDeletedAt(revision int64) bool {
	return l.deletionBegan.revision <= revision && l.remainsAt(revision)
}

// neededRevision returns the earliest revision from which a restore can bring the object back. It returns 0 for a
// successor, because older revisions have the predecessor under the same name.
func (l *lifetime) neededRevision() int64 {
	if l.isSuccessor {
		return 0
	}
	return l.createdRevision
}

// classify decides whether the object's deletion is automatic, and whether the object is unwanted. It takes the latest
// value of the object, which is nil if the log has none.
func (l *lifetime) classify(latest *kube.Object) {
	switch {
	case l.Resource == kube.Volumes:
		l.classifyVolume(latest)
	case l.Treatment() == resources.CreatedOnly:
		l.unwanted = true
	case l.IsNamespace():
		// The contents of a Namespace belong to the deletion, regardless of what deleted the Namespace.
		l.automatic = false
	case latest == nil:
		// The owners are unknown. Users often declare Jobs, but other generated objects nearly always have an owner.
		l.automatic = kube.IsRegenerated(l.Ref) && l.Resource != kube.Jobs
	default:
		// Kubernetes gives an owner to each object that it generates, except for Endpoints.
		usersMayDeclare := kube.IsGenerated(l.Resource) && l.Resource != kube.Endpoints
		createdByKubernetes := kube.IsRegenerated(l.Ref) && !usersMayDeclare
		l.automatic = latest.HasOwners() || createdByKubernetes
	}
}

// classifyVolume marks a volume as unwanted, unless it had a claim and its reclaim policy has retained the disk.
func (l *lifetime) classifyVolume(latest *kube.Object) {
	diskRetained := latest != nil && latest.ReclaimPolicy == "Retain" && latest.ClaimUID != ""
	l.unwanted = !diskRetained
	if diskRetained {
		l.selectingNamespace = kube.NamespaceOfClaim(latest.Claim)
	}
}

// lifetimeTracker follows the objects that a change log creates and deletes.
type lifetimeTracker struct {
	// byRef has the latest lifetime of each name.
	byRef map[kube.Ref]*lifetime
	// recent has the latest objects whose deletion has begun, in the order of those beginnings. Its elements are never
	// overwritten, so a History can keep an earlier value of the slice.
	recent []*lifetime
}

func newLifetimeTracker() *lifetimeTracker {
	return &lifetimeTracker{byRef: map[kube.Ref]*lifetime{}}
}

// observe adds the change of one object. If the object is then deleted or being deleted, observe returns its lifetime,
// and whether the deletion begins with this change. Otherwise it returns nil.
func (t *lifetimeTracker) observe(r kube.Ref, event changelog.Event, at instant) (_ *lifetime, deletionBegins bool) {
	if !selection.CanUndelete(r.Resource) {
		return nil, false
	}

	var decoded *kube.Object
	if isCreation(event) || mayBeMarked(r, event.Value) {
		decoded = kube.Decode(r.Resource, event.Value)
	}
	uninstalled := decoded != nil && kube.IsHelmRelease(r) && kube.MarkedByHelm(event.Value)
	deleting := event.Deleted || decoded.Terminating() || uninstalled

	// A restore can end a deletion, by writing the earlier value over the marked one. That counts as a creation.
	deletionReverted := !deleting && t.deletionHasBegun(r)
	if isCreation(event) || deletionReverted {
		t.recordCreation(r, decoded, at)
	}
	if !deleting {
		return nil, false
	}

	l := t.byRef[r]
	if l == nil || l.removed.happened() {
		l = t.startLifetime(r, decoded)
	}
	if event.Deleted {
		l.removed = at
	}
	if l.deletionBegan.happened() {
		return l, false
	}

	if decoded != nil {
		l.classify(decoded)
	}
	l.uninstalled = uninstalled
	if kube.IsHelmRelease(r) {
		// Helm deletes an unmarked record when it prunes the earlier revisions of a release, at each upgrade.
		l.automatic = !uninstalled
	}
	t.beginDeletion(l, at)
	if r.Resource == kube.Endpoints && l.deletedWithNamespace == nil {
		// Kubernetes deletes Endpoints only after their Service.
		l.automatic = t.deletionHasBegun(kube.ServiceOf(r, nil))
	}
	return l, true
}

// deletionHasBegun reports whether the latest object with a name is deleted or being deleted.
func (t *lifetimeTracker) deletionHasBegun(r kube.Ref) bool {
	l := t.byRef[r]
	return l != nil && l.deletionBegan.happened()
}

// recordCreation starts the lifetime of a new object, and relates it to the previous object of the same name.
func (t *lifetimeTracker) recordCreation(r kube.Ref, decoded *kube.Object, at instant) {
	previous := t.byRef[r]

	l := t.startLifetime(r, decoded)
	l.createdRevision = at.revision
	if previous == nil {
		return
	}

	previous.recreated = true
	deleted := previous.deletionBegan
	l.isSuccessor = deleted.happened() && at.time.Sub(deleted.time) <= pauseInNamespace
}

// startLifetime returns a new lifetime, and remembers it if there is space. The object is nil if the log has only its
// removal.
func (t *lifetimeTracker) startLifetime(r kube.Ref, decoded *kube.Object) *lifetime {
	l := &lifetime{Ref: r, selectingNamespace: r.HomeNamespace()}
	l.classify(decoded)

	_, known := t.byRef[r]
	hasSpace := len(t.byRef) < maxLifetimes+len(t.recent)
	if known || hasSpace {
		t.byRef[r] = l
	}
	return l
}

// beginDeletion adds an object to the recent deletions.
func (t *lifetimeTracker) beginDeletion(l *lifetime, at instant) {
	l.deletionBegan = at

	// Store the lifetime even if startLifetime had no space for it, because later events of this deletion must find it.
	// forgetOldestDeletion removes it again.
	t.byRef[l.Ref] = l
	l.deletedWithNamespace = t.terminatingNamespace(l.Namespace)

	t.recent = append(t.recent, l)
	if len(t.recent) > maxLifetimes {
		t.forgetOldestDeletion()
	}
}

// terminatingNamespace returns the Namespace with a name if it is being deleted, and otherwise nil.
func (t *lifetimeTracker) terminatingNamespace(name string) *lifetime {
	namespace := t.byRef[kube.Ref{Resource: kube.Namespaces, Name: name}]
	if namespace == nil {
		return nil
	}
	if namespace.deletionBegan.happened() && !namespace.removed.happened() {
		return namespace
	}
	return nil
}

func (t *lifetimeTracker) forgetOldestDeletion() {
	oldest := t.recent[0]
	t.recent = t.recent[1:]
	if t.byRef[oldest.Ref] == oldest {
		delete(t.byRef, oldest.Ref)
	}
}

// isCreation reports whether an event creates its key. etcd counts the versions of a key from 1.
func isCreation(event changelog.Event) bool {
	return event.Version == 1
}

// mayBeMarked reports whether a value may have a deletionTimestamp or Helm's mark. It saves parsing the many updates
// in JSON that have neither. Protobuf is cheap to parse.
func mayBeMarked(r kube.Ref, value []byte) bool {
	return kube.IsHelmRelease(r) || kube.IsProtobuf(value) || bytes.Contains(value, []byte(`"deletionTimestamp"`))
}
