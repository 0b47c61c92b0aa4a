package selection

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// resolveUndelete returns the Filter for one object with its dependents and its missing Namespace, or for a Namespace and its contents.
// The objects of a CRD count as its dependents.
func resolveUndelete(o checkpoint.Object, snapshot Snapshot, prefix string) (*Filter, *checkpoint.Refusal, error) {
	d, refusal, err := resolveType(o, snapshot, prefix)
	if d == nil {
		return nil, refusal, err
	}
	found, then, err := d.find(snapshot)
	if err != nil || then == nil || then.terminating() {
		return nil, notFound("%s is missing or being deleted at the recovery target. Choose an earlier one, or none", printable(o.String())), err
	}
	f := &Filter{prefix: prefix, addOnly: true, undeleted: &found, homes: map[string]bool{}}
	if home := found.home(); home != "" {
		f.namespaces, f.homes[home] = []string{home}, true
	}
	f.owned = map[ref]bool{}
	owners := map[string]bool{then.uid: true}
	for known, depth := 0, 0; !found.isNamespace() && len(owners) > known && depth < maxDepth && err == nil; depth++ {
		known = len(owners)
		err = f.findOwned(snapshot, owners)
	}
	if len(f.owned) > maxNames {
		return nil, tooLarge(), nil
	}
	return f, nil, err
}

// findOwned adds the dependents of the owners that no controller can be relied on to recreate, such as Secrets and claims.
func (f *Filter) findOwned(snapshot Snapshot, owners map[string]bool) error {
	for e, err := range f.below(snapshot, "") {
		if err != nil || len(f.owned) > maxNames {
			return err
		}
		r := refOf(e.Key[len(f.prefix):])
		inReach := r.home() == f.undeleted.Namespace || f.undeletesDefinition()
		if !inReach || generated(r.Resource) {
			continue
		}
		value, err := e.Value()
		if err != nil {
			return err
		}
		o := decode("", value)
		switch {
		case len(o.uid) > maxText || len(owners) > 2*maxNames:
			continue
		case f.definedByUndeleted(r):
			owners[o.uid] = true
		case slices.ContainsFunc(o.owners, func(o owner) bool { return owners[o.UID] }):
			f.owned[r] = true
			owners[o.uid] = true
		}
	}
	return nil
}

// Undeletes reports whether the Filter is that of an undelete. It may be nil.
func (f *Filter) Undeletes() bool { return f != nil && f.undeleted != nil }

func (f *Filter) undeletesDefinition() bool {
	return f.Undeletes() && f.undeleted.Resource == definitions
}

// definedByUndeleted reports whether an object is of the type whose CRD is undeleted.
func (f *Filter) definedByUndeleted(r ref) bool {
	return f.undeletesDefinition() && r.Resource == f.undeleted.name
}

func refuseExisting(r ref, o *object) *checkpoint.Refusal {
	name := printable(r.Resource + " " + r.path())
	if o.terminating() {
		return refuse(backupsv1alpha1.ReasonNotDeleted, "%s is still being deleted. Wait until it is gone; its finalizers say what it waits for",
			name)
	}
	return refuse(backupsv1alpha1.ReasonNotDeleted, "%s exists, and an undelete replaces nothing. For its earlier content, "+
		"restore its namespace or type to an earlier time: see 'kubectl cozy-etcd restore --help'", name)
}

// undeleteChecks are the checks that only an undelete has.
type undeleteChecks struct {
	refusal *checkpoint.Refusal
	// hazard is why API servers must not run during the write, or "".
	hazard string
}

// checkUndelete checks one key.
func (in *inspection) checkUndelete(c *change) {
	was, is := c.on[before], c.on[after]
	switch named := c.ref == *in.undeleted; {
	case named && was != nil && !c.isNamespace():
		in.refusal = refuseExisting(c.ref, was)
	case named && was != nil:
		in.hazard = fmt.Sprintf("namespace %s %s, so running controllers would create new Pods and claims in it before "+
			"the deleted ones are back", printable(c.name), existence(c))
	case named && !c.written && in.refusal == nil:
		in.refusal = refuse(backupsv1alpha1.ReasonNotDeleted, "a controller has replaced %s, or has run it. "+
			"Use its successor, or create a copy from 'kubectl cozy-etcd get'", printable(c.String()))
	case !c.written:
	case c.Resource == services && (is.opaque || is.apiVersion != ""):
		in.refusal = refuse(backupsv1alpha1.ReasonSelectionUnchecked, "Service %s is encrypted at rest or not stored as protobuf, so its "+
			"addresses cannot be reserved. Use a restore with spec.options.onlyNamespaces and spec.options.addOnly", printable(c.path()))
	case slices.ContainsFunc(is.owners, func(o owner) bool { return o.Kind == "Namespace" && o.Name == c.Namespace }):
		in.hazard = fmt.Sprintf("%s is owned by its Namespace, which is written last, so a running garbage collector could delete it",
			printable(c.Resource+" "+c.path()))
	case in.owned[c.ref]:
		in.hazard = fmt.Sprintf("%s was deleted with its owner, whose running controller could create a new one before it is back",
			printable(c.Resource+" "+c.path()))
	}
}

// existence tells a Namespace that was recreated from the one in the snapshot.
func existence(namespace *change) string {
	if namespace.then != nil && namespace.then.uid == namespace.on[before].uid {
		return "exists"
	}
	return "exists again"
}

// concludeUndelete runs the checks that need all keys.
func (in *inspection) concludeUndelete() {
	if !in.Undeletes() {
		return
	}
	in.concludeRemainder()
	if in.refusal == nil && len(in.filled) == 0 {
		in.refusal = in.refuseNothingToCreate()
	}
	// The garbage collector watches the newest version of a type. For a reference to another, it trusts its memory of deleted owners.
	crds := in.definitionsByKind()
	for w, d := range in.wanted {
		reference := schema.FromAPIVersionAndKind(w.owner.APIVersion, w.owner.Kind)
		crd := crds[reference.GroupKind()]
		if crd == nil || len(crd.versions) == 0 || in.graph.staying(w.owner.UID) != nil {
			continue
		}
		if reference.Version != slices.MaxFunc(crd.versions, version.CompareKubeAwareVersionStrings) {
			in.hazard = fmt.Sprintf("%s refers to its owner through %s, which is not the newest version, so a running garbage collector "+
				"would delete it", printable(d.first), printable(w.owner.APIVersion))
		}
	}
}

// refuseNothingToCreate refuses the undelete of an existing namespace. A refused job has no warnings, so the message repeats them.
func (in *inspection) refuseNothingToCreate() *checkpoint.Refusal {
	name := printable(in.undeleted.name)
	if warnings := in.effectWarnings(); len(warnings) > 0 {
		return refuse(backupsv1alpha1.ReasonNotDeleted, "namespace %s exists, and none of its objects can be created: %s",
			name, strings.Join(warnings, "; "))
	}
	return refuse(backupsv1alpha1.ReasonNotDeleted, "namespace %s exists, and has all its objects of the restored state. "+
		"For objects that were deleted before that, choose an earlier spec.options.recoveryTime", name)
}
