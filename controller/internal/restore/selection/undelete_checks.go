package selection

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// undeleteChecks is the part of an inspection that holds the results of the checks that only an undelete has.
type undeleteChecks struct {
	undeleteRefusal *checkpoint.Refusal
	// hazard says why API servers must not run during the write. It is empty if they may.
	hazard string
}

// checkUndelete checks one key of an undelete.
func (insp *inspection) checkUndelete(c *comparedKey) {
	isNamedObject := insp.isUndeleted(c.Ref)
	switch {
	case isNamedObject && c.on[before] != nil:
		insp.checkExistingNamedObject(c)
	case c.written:
		insp.checkCreatedObject(c)
	case isNamedObject && insp.undeleteRefusal == nil:
		insp.undeleteRefusal = refuseWithheld(c.Ref)
	}
}

// refuseWithheld refuses the undelete of an object that is missing, but that the planner has withheld.
func refuseWithheld(r kube.Ref) *checkpoint.Refusal {
	if r.Resource == kube.Nodes {
		return refuse(backupsv1alpha1.ReasonNotDeleted,
			"another Node has taken the Pod range of Node %s. "+
				"Restart the kubelet of the deleted Node, which then registers again and gets a free range",
			kube.Printable(r.Name))
	}
	return refuse(backupsv1alpha1.ReasonNotDeleted,
		"a controller has replaced %s, or has run it. Use its successor, or create a copy from 'kubectl cozy-etcd get'",
		kube.Printable(r.String()))
}

// checkExistingNamedObject refuses the undelete of an object that exists. An existing Namespace can get its missing
// contents back, but only while no controller runs.
func (insp *inspection) checkExistingNamedObject(c *comparedKey) {
	live := c.on[before]
	if !c.IsNamespace() {
		insp.undeleteRefusal = refuseExisting(c.Ref, live)
		return
	}

	existence := "exists again"
	if c.inSnapshot != nil && c.inSnapshot.UID == live.UID {
		existence = "exists"
	}
	insp.hazard = fmt.Sprintf(
		"namespace %s %s, so running controllers would create new Pods and claims in it "+
			"before the deleted ones are back",
		kube.Printable(c.Name), existence)
}

// refuseExisting refuses the undelete of an object that exists, or that is still being deleted.
func refuseExisting(r kube.Ref, live *kube.Object) *checkpoint.Refusal {
	name := kube.Printable(r.String())
	if live.Terminating() {
		return refuse(backupsv1alpha1.ReasonNotDeleted,
			"%s is still being deleted. Wait until it is gone; its finalizers say what it waits for", name)
	}
	return refuse(backupsv1alpha1.ReasonNotDeleted,
		"%s exists, and an undelete replaces nothing. For its earlier content, "+
			"pipe 'kubectl cozy-etcd get' into 'kubectl replace -f -', "+
			"or restore its namespace or type to an earlier time: see 'kubectl cozy-etcd restore --help'",
		name)
}

// checkCreatedObject checks an object that the undelete writes.
func (insp *inspection) checkCreatedObject(c *comparedKey) {
	result := c.on[after]
	storedAsJSON := result.APIVersion != ""
	isReadableProtobuf := !result.Opaque && !storedAsJSON

	switch {
	case c.Resource == kube.Services && !isReadableProtobuf:
		insp.undeleteRefusal = refuse(backupsv1alpha1.ReasonSelectionUnchecked,
			"Service %s is encrypted at rest or not stored as protobuf, so its addresses cannot be reserved. "+
				"Use a restore with spec.options.onlyNamespaces and spec.options.addOnly",
			kube.Printable(c.Path()))
	case result.OwnedByNamespace(c.Namespace):
		insp.hazard = fmt.Sprintf(
			"%s is owned by its Namespace, which is written last, so a running garbage collector could delete it",
			kube.Printable(c.String()))
	case insp.dependents[c.Ref] && result.HasOwners():
		insp.hazard = fmt.Sprintf(
			"%s was deleted with its owner, whose running controller could create a new one before it is back",
			kube.Printable(c.String()))
	}
}

// concludeUndelete runs the checks of an undelete that need all keys.
func (insp *inspection) concludeUndelete() {
	insp.concludeRemainder()

	createsNothing := len(insp.filledNamespaces) == 0
	if createsNothing && insp.undeleteRefusal == nil {
		insp.undeleteRefusal = insp.refuseNothingToCreate()
	}

	insp.checkOwnerVersions()
}

// checkOwnerVersions reports a hazard if a restored object refers to a deleted owner through an older version of the
// owner's CRD.
//
// The garbage collector watches only the newest version of a type. For a reference to another version, it trusts its
// memory of deleted owners, and so does not notice that the owner has returned.
func (insp *inspection) checkOwnerVersions() {
	byKind := insp.definitionsByKind()
	for n, dependents := range insp.needs {
		reference := schema.FromAPIVersionAndKind(n.owner.APIVersion, n.owner.Kind)
		definition := byKind[reference.GroupKind()]
		if definition == nil || len(definition.Versions) == 0 {
			continue
		}

		ownerWasNotDeleted := insp.graph.findOnBothSides(n.owner.UID) != nil
		if ownerWasNotDeleted {
			continue
		}

		newestVersion := slices.MaxFunc(definition.Versions, version.CompareKubeAwareVersionStrings)
		if reference.Version != newestVersion {
			insp.hazard = fmt.Sprintf(
				"%s refers to its owner through %s, which is not the newest version, "+
					"so a running garbage collector would delete it",
				kube.Printable(dependents.first), kube.Printable(n.owner.APIVersion))
		}
	}
}

// refuseNothingToCreate refuses an undelete that would write nothing into an existing namespace. A refused job shows no
// warnings, so the message repeats them.
func (insp *inspection) refuseNothingToCreate() *checkpoint.Refusal {
	name := kube.Printable(insp.undeleted.Name)
	if warnings := insp.effectWarnings(); len(warnings) > 0 {
		return refuse(backupsv1alpha1.ReasonNotDeleted,
			"namespace %s exists, and none of its objects can be created: %s", name, strings.Join(warnings, "; "))
	}
	return refuse(backupsv1alpha1.ReasonNotDeleted,
		"namespace %s exists, and has all its objects of the restored state. "+
			"For objects that were deleted before that, choose an earlier spec.options.recoveryTime",
		name)
}
