package selection

import (
	"path"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// A difference is withheld if it is selected, but must not be written. This file finds the objects that are withheld
// because they would do harm, and warns about every withheld key.

// maxSuggestedObjects limits the single objects for which an undelete suggests a command.
const maxSuggestedObjects = 3

// mayDoHarm reports whether harmOf has to check a written key. Such a key stays pending, because harmOf needs to know
// all CRDs and Namespaces.
func (insp *inspection) mayDoHarm(c *comparedKey) bool {
	result := c.on[after]
	if insp.whole || result == nil {
		return false
	}
	undeletesTerminatingObject := insp.Undeletes() && result.Terminating()
	return undeletesTerminatingObject || kube.IsCustom(c.Resource) || insp.undeletesDefinition()
}

// harmOf returns the warning that says why the snapshot's object must not be written. It returns "" if writing that
// object does no harm.
func (insp *inspection) harmOf(c *comparedKey) string {
	if !insp.mayDoHarm(c) || c.IsNamespace() {
		return ""
	}

	switch {
	case insp.lacksVersion(c):
		return warnVersionDropped
	case insp.Undeletes() && c.on[after].Terminating():
		return warnLeftTerminating
	case insp.undeletesDefinition() && insp.lacksNamespace(c):
		return warnNamespaceGone
	}
	return ""
}

// lacksVersion reports whether an object is stored in a version that its CRD no longer has. One such object makes every
// list of its type fail, in all namespaces.
func (insp *inspection) lacksVersion(c *comparedKey) bool {
	definition := insp.lookUp(kube.Definitions, c.Resource)
	if !definition.on[after].Readable() {
		return false
	}
	versions := definition.on[after].Versions

	if result := c.on[after]; !result.Opaque {
		return !slices.Contains(versions, path.Base(result.APIVersion))
	}

	// An encrypted object may be stored in any version that its CRD had in the snapshot.
	if definition.inSnapshot == nil {
		return false
	}
	for _, version := range definition.inSnapshot.Versions {
		if !slices.Contains(versions, version) {
			return true
		}
	}
	return false
}

// lacksNamespace reports whether an object has no usable namespace. The namespace is unusable if it is missing or
// terminating after the restore, or if it is terminating in the snapshot.
func (insp *inspection) lacksNamespace(c *comparedKey) bool {
	if c.Namespace == "" {
		return false
	}

	namespace := insp.lookUp(kube.Namespaces, c.Namespace)
	if namespace.on[after] == nil {
		return true
	}
	return namespace.on[after].Terminating() || namespace.inSnapshot.Terminating()
}

// noteWithheld records why a key is withheld. snapshotObject is the object that is not written, and is nil if the key
// was going to be deleted. harm is the result of harmOf.
func (insp *inspection) noteWithheld(c *comparedKey, snapshotObject *kube.Object, harm string) {
	if harm == "" && insp.hasHarmfulParent(snapshotObject) {
		harm = warnLeftWithOwner
	}
	if harm == "" {
		insp.warn(warnLeft, c)
		return
	}

	insp.warnNotReturning(harm, c)
	if snapshotObject.Readable() {
		insp.addToSet(insp.harmful, snapshotObject.UID)
	}

	if harm == warnVersionDropped && insp.isUndeleted(c.Ref) {
		insp.undeleteRefusal = refuse(backupsv1alpha1.ReasonStoredVersionMissing,
			"%s is stored in a version that its CRD no longer has, so lists of that type would fail in all "+
				"namespaces. Add that version to the CRD, and repeat the undelete",
			kube.Printable(c.String()))
	}
	if harm == warnLeftTerminating {
		insp.suggestUndelete(c.Ref)
	}
}

func (insp *inspection) hasHarmfulParent(o *kube.Object) bool {
	return slices.ContainsFunc(o.Parents(), func(uid string) bool { return insp.harmful[uid] })
}

// suggestUndelete suggests a separate undelete for an object that was already being deleted in the snapshot.
func (insp *inspection) suggestUndelete(r kube.Ref) {
	worthSuggesting := !kube.IsGenerated(r.Resource) && kube.IsPrintable(r.String())
	listIsFull := len(insp.remainder.Terminating) == maxSuggestedObjects
	if !worthSuggesting || listIsFull {
		return
	}

	suggested := checkpoint.Object{Type: r.Resource, Namespace: r.Namespace, Name: r.Name}
	insp.remainder.Terminating = append(insp.remainder.Terminating, suggested)
}
