package selection

import (
	"path"
	"slices"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// maxSuggestedObjects bounds the single objects for which an undelete suggests a command.
const maxSuggestedObjects = 3

func isCustom(resource string) bool {
	return strings.Contains(resource, ".") && !resources.IsBuiltIn(resource)
}

// mayDoHarm reports whether harmOf has to see a written change, which it can only once all CRDs and Namespaces are known.
func (in *inspection) mayDoHarm(c *change) bool {
	is := c.on[after]
	if in.whole || is == nil {
		return false
	}
	returnsTerminating := in.Undeletes() && is.terminating()
	return returnsTerminating || isCustom(c.Resource) || in.undeletesDefinition()
}

// harmOf returns the warning that says why an object must not be written, or "".
func (in *inspection) harmOf(c *change) string {
	switch {
	case !in.mayDoHarm(c), c.isNamespace():
		return ""
	case in.lacksVersion(c):
		return warnVersionDropped
	case in.Undeletes() && c.on[after].terminating():
		return warnLeftTerminating
	case in.undeletesDefinition() && in.lacksNamespace(c):
		return warnNamespaceGone
	}
	return ""
}

// lacksVersion reports whether an object is stored in a version that its CRD no longer has. One such object makes every list of its type
// fail, in all namespaces.
func (in *inspection) lacksVersion(c *change) bool {
	crd := in.objects[definitions][c.Resource]
	if crd == nil || crd.on[after] == nil || crd.on[after].opaque {
		return false
	}
	if is := c.on[after]; !is.opaque {
		return !slices.Contains(crd.on[after].versions, path.Base(is.apiVersion))
	}
	// An encrypted object may be stored in any version that its CRD had in the snapshot.
	return crd.then != nil && slices.ContainsFunc(crd.then.versions, func(version string) bool {
		return !slices.Contains(crd.on[after].versions, version)
	})
}

func (in *inspection) lacksNamespace(c *change) bool {
	if c.Namespace == "" {
		return false
	}
	namespace := in.objects[namespaces][c.Namespace]
	if namespace == nil || namespace.on[after] == nil {
		return true
	}
	return namespace.on[after].terminating() || namespace.then.terminating()
}

// noteWithheld records why the snapshot's object of a change is left unwritten. harm is the result of harmOf.
func (in *inspection) noteWithheld(c *change, withheld *object, harm string) {
	if harm == "" && slices.ContainsFunc(withheld.parents(), func(uid string) bool { return in.harmful[uid] }) {
		harm = warnLeftWithOwner
	}
	if harm == "" {
		in.note(warnLeft, c)
		return
	}
	in.noteNotReturning(harm, c)
	if withheld != nil && !withheld.opaque {
		in.mark(in.harmful, withheld.uid)
	}
	if harm == warnVersionDropped && in.Undeletes() && c.ref == *in.undeleted {
		in.refusal = refuse(backupsv1alpha1.ReasonStoredVersionMissing, "%s is stored in a version that its CRD no longer has, so lists "+
			"of that type would fail in all namespaces. Add that version to the CRD, and repeat the undelete", printable(c.String()))
	}
	if harm == warnLeftTerminating {
		in.suggestUndelete(c.ref)
	}
}

func (in *inspection) suggestUndelete(r ref) {
	remainder := &in.found.Remainder
	isNameable := printable(r.String()) == r.String()
	if generated(r.Resource) || !isNameable || len(remainder.Terminating) == maxSuggestedObjects {
		return
	}
	remainder.Terminating = append(remainder.Terminating, checkpoint.Object{Type: r.Resource, Namespace: r.Namespace, Name: r.name})
}
