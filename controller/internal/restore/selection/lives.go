package selection

import (
	"bytes"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/backupstrategy/changelog"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// maxLives bounds the recent deletions of a History, and the objects that it knows besides those.
const maxLives = 20_000

// life is what a change log shows of one object, from its creation to its removal.
type life struct {
	ref
	// selectedBy is the namespace whose partial restore covers the object. For a volume, it is that of its claim.
	selectedBy string
	// created is the revision of the creation, or 0 if the log lacks it.
	created int64
	// began is the first step of the deletion: a deletionTimestamp, Helm's mark, or else the removal.
	began, removed instant
	// withNamespace is the Namespace that was being deleted when that happened, or nil.
	withNamespace *life

	// automatic is true if Kubernetes or a controller presumably deleted the object, and unwanted if no restore should recreate it.
	automatic, unwanted bool
	// uninstalled is true for the record of a Helm release that Helm has marked.
	uninstalled bool
	// successor is true if the object took the name of a recently deleted one, and recreated if another one has taken its name.
	successor, recreated bool
}

// deliberate reports whether a user or a tool may have asked for the deletion of this very object.
func (l *life) deliberate() bool { return !l.automatic && !l.unwanted && l.withNamespace == nil }

// lastStep is the removal of a Helm release, which Helm deletes last. For other objects, only the start of the deletion is a step.
func (l *life) lastStep() instant {
	if l.uninstalled && l.removed.happened() {
		return l.removed
	}
	return l.began
}

// remainsAt reports whether the object still exists after a revision.
func (l *life) remainsAt(revision int64) bool {
	return !l.removed.happened() || l.removed.revision > revision
}

// lives follows the objects that a change log creates and deletes.
type lives struct {
	byRef map[ref]*life
	// recent has the latest objects whose deletion has begun, in that order. Its elements are never overwritten.
	recent []*life
}

func newLives() *lives { return &lives{byRef: map[ref]*life{}} }

// observe adds a change. If that leaves the object deleted or being deleted, it returns its life, and whether its deletion begins here.
func (all *lives) observe(r ref, e changelog.Event, at instant) (_ *life, begins bool) {
	if resources.TreatmentOf(r.Resource) == resources.LeftAlone || r.Resource == ipAddresses {
		return nil, false
	}
	var o *object
	if e.Version == 1 || mayBeMarked(r, e.Value) {
		o = decode(r.Resource, e.Value)
	}
	uninstalled := o != nil && isHelmRelease(r) && markedByHelm(e.Value)
	deleting := e.Deleted || o.terminating() || uninstalled
	// A restore can also end a deletion, by writing the earlier value over the marked one.
	reverted := !deleting && all.byRef[r] != nil && all.byRef[r].began.happened()
	if e.Version == 1 || reverted {
		all.create(r, o, at)
	}
	if !deleting {
		return nil, false
	}
	l := all.byRef[r]
	if l == nil || l.removed.happened() {
		l = all.track(r, o)
	}
	if e.Deleted {
		l.removed = at
	}
	if l.began.happened() {
		return l, false
	}
	if o != nil {
		l.describe(o)
	}
	l.uninstalled = uninstalled
	if isHelmRelease(r) {
		// Helm also prunes the records of earlier revisions at each upgrade.
		l.automatic = !uninstalled
	}
	all.begin(l, at)
	return l, true
}

func (all *lives) create(r ref, o *object, at instant) {
	previous := all.byRef[r]
	l := all.track(r, o)
	l.created = at.revision
	if previous != nil {
		previous.recreated = true
		l.successor = previous.began.happened() && at.time.Sub(previous.began.time) <= pauseInNamespace
	}
}

// track starts a life. The object is nil if the log has only its removal.
func (all *lives) track(r ref, o *object) *life {
	l := &life{ref: r, selectedBy: r.home()}
	l.describe(o)
	if _, known := all.byRef[r]; known || len(all.byRef) < maxLives+len(all.recent) {
		all.byRef[r] = l
	}
	return l
}

func (all *lives) begin(l *life, at instant) {
	l.began = at
	// The later steps of a deletion must find its life, however many objects are known. It is forgotten with the recent deletions.
	all.byRef[l.ref] = l
	namespace := all.byRef[ref{Place: keyspace.Place{Resource: namespaces}, name: l.Namespace}]
	if namespace != nil && namespace.began.happened() && !namespace.removed.happened() {
		l.withNamespace = namespace
	}
	all.recent = append(all.recent, l)
	if len(all.recent) <= maxLives {
		return
	}
	oldest := all.recent[0]
	all.recent = all.recent[1:]
	if all.byRef[oldest.ref] == oldest {
		delete(all.byRef, oldest.ref)
	}
}

// describe classifies the object by its latest value, which is nil if the log has none.
func (l *life) describe(o *object) {
	switch {
	case l.Resource == volumes:
		l.describeVolume(o)
	case resources.TreatmentOf(l.Resource) == resources.CreatedOnly:
		l.unwanted = true
	case l.isNamespace():
		// Its contents belong to the deletion, regardless of what deleted it.
		l.automatic = false
	case o == nil:
		// Jobs are often declared by users. Other generated objects nearly always have an owner.
		l.automatic = regenerated(l.ref) && l.Resource != jobs
	default:
		declarable := l.Resource == pods || l.Resource == jobs
		ofKubernetes := regenerated(l.ref) && !declarable
		l.automatic = len(o.owners) > 0 || ofKubernetes
	}
}

// describeVolume wants only a volume whose disk has outlived it.
func (l *life) describeVolume(o *object) {
	l.unwanted = o == nil || o.reclaimPolicy != "Retain" || o.claimUID == ""
	if !l.unwanted {
		l.selectedBy, _, _ = strings.Cut(o.claim, "/")
	}
}

// mayBeMarked avoids parsing the many updates in JSON that cannot be a step of a deletion.
func mayBeMarked(r ref, value []byte) bool {
	return isHelmRelease(r) || bytes.HasPrefix(value, []byte(protobufMagic)) || bytes.Contains(value, []byte(`"deletionTimestamp"`))
}

// generated reports whether controllers create and delete the objects of a resource as they need them.
func generated(resource string) bool {
	switch resource {
	case pods, jobs, "replicasets", "controllerrevisions", "endpoints", "endpointslices":
		return true
	}
	return resources.TreatmentOf(resource) == resources.LeftAlone
}

// regenerated is also true for the two objects that Kubernetes puts into every namespace.
func regenerated(r ref) bool {
	isRootCA := r.Resource == "configmaps" && r.name == "kube-root-ca.crt"
	isDefaultAccount := r.Resource == "serviceaccounts" && r.name == "default"
	return isRootCA || isDefaultAccount || generated(r.Resource)
}
