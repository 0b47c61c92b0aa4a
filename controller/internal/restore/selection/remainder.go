package selection

import (
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// remainderCollector is the part of an inspection that collects what an undelete cannot bring back, although the
// snapshot has it.
type remainderCollector struct {
	// returningUIDs has the UIDs of the objects that the undelete writes, except for generated objects such as Pods.
	// The undelete warns if a dependent of these objects stays absent, because no controller can be relied on to
	// recreate it. noteAbsentDependents adds each such dependent to the set, to follow longer chains of owners.
	returningUIDs map[string]bool
	// absentDependents are the objects outside the selection that have an owner, and that only the snapshot has.
	absentDependents []*comparedKey
	// takenNames are the selected keys under which a different object exists now. They include opaque objects, whose
	// identity is unknown.
	takenNames []*comparedKey
}

// collectRemainder looks at one key of an undelete.
func (insp *inspection) collectRemainder(c *comparedKey) {
	if c.inSnapshot == nil || !c.differs {
		return
	}

	switch {
	case c.written:
		if !kube.IsGenerated(c.Resource) {
			insp.addToSet(insp.returningUIDs, c.inSnapshot.UID)
		}
	case c.on[before] == nil:
		insp.collectAbsentObject(c)
	case c.selected && !c.IsNamespace():
		insp.collectExistingObject(c)
	}
}

// collectAbsentObject looks at an object of the snapshot that is missing now, and that the undelete does not write.
func (insp *inspection) collectAbsentObject(c *comparedKey) {
	isDependentOutsideSelection := !c.selected && c.inSnapshot.HasOwners()
	if isDependentOutsideSelection && !kube.IsGenerated(c.Resource) {
		insp.absentDependents = append(insp.absentDependents, c)
		// The list keeps more than its own entry in memory: the comparedKey and its object also count toward maxMemory.
		insp.memory += 2*entryBytes + c.inSnapshot.Size()
	}
}

// collectExistingObject looks at a selected object that the undelete cannot create, because its key exists.
func (insp *inspection) collectExistingObject(c *comparedKey) {
	live := c.on[before]
	if live.Terminating() {
		insp.warnNotReturning(warnStillTerminating, c)
		return
	}

	mayBeOtherObject := live.Opaque || live.UID != c.inSnapshot.UID
	if mayBeOtherObject && !kube.IsRegenerated(c.Ref) {
		insp.takenNames = append(insp.takenNames, c)
		// As in collectAbsentObject, the comparedKey and its objects count toward maxMemory.
		insp.memory += 2*entryBytes + c.inSnapshot.Size() + live.Size()
	}
}

// concludeRemainder warns about three things: objects that stay absent, objects whose names are taken, and volumes that
// have lost their claim.
func (insp *inspection) concludeRemainder() {
	insp.noteAbsentDependents()

	for _, c := range insp.takenNames {
		// The UID of an encrypted object is hidden. It is known to be another object only if its namespace was
		// recreated, because no object outlives its namespace.
		mayBeSameObject := c.on[before].Opaque && !insp.namespaceRecreated(c.Namespace)
		if mayBeSameObject {
			continue
		}
		insp.warnNotReturning(warnReplaced, c)
		insp.remainder.Replaced = insp.undeleted.IsNamespace()
	}

	for _, volume := range insp.sortedKeys(kube.Volumes) {
		if insp.lostItsClaim(volume) {
			insp.warn(warnReleased, volume)
		}
	}
}

// noteAbsentDependents warns about the dependents that stay absent although their owner returns. Each round follows the
// owner references at least one level further.
func (insp *inspection) noteAbsentDependents() {
	for range maxDepth {
		var unreached []*comparedKey
		for _, c := range insp.absentDependents {
			if c.inSnapshot.HasOwnerAmong(insp.returningUIDs) {
				insp.noteAbsentDependent(c)
			} else {
				unreached = append(unreached, c)
			}
		}

		if len(unreached) == len(insp.absentDependents) {
			return
		}
		insp.absentDependents = unreached
	}
}

// noteAbsentDependent warns about a dependent outside the selection, and adds it to the restore that the report
// suggests. The dependents of this object are then looked for too.
func (insp *inspection) noteAbsentDependent(c *comparedKey) {
	insp.returningUIDs[c.inSnapshot.UID] = true
	insp.warnNotReturning(warnDependentsOutside, c)

	// A volume is not suggested, because its disk may have been deleted too.
	worthRestoring := c.Resource != kube.Volumes && !insp.lacksNamespace(c)
	if worthRestoring {
		insp.remainder.Missing = true
		AddToExtent(&insp.remainder.Extent, c.Resource, c.HomeNamespace())
	}
}

// namespaceRecreated reports whether the live Namespace with a name has another UID than the one in the snapshot.
func (insp *inspection) namespaceRecreated(name string) bool {
	namespace := insp.lookUp(kube.Namespaces, name)
	if namespace.on[before] == nil || namespace.inSnapshot == nil {
		return false
	}
	return namespace.on[before].UID != namespace.inSnapshot.UID
}

// lostItsClaim reports whether a volume's claim was replaced by a new claim of the same name. Only claims in the
// undeleted namespace count.
func (insp *inspection) lostItsClaim(volume *comparedKey) bool {
	result := volume.on[after]
	if result == nil || result.ClaimUID == "" {
		return false
	}

	inUndeletedNamespace := insp.undeleted.IsNamespace() && kube.NamespaceOfClaim(result.Claim) == insp.undeleted.Name
	if !inUndeletedNamespace {
		return false
	}

	claim := insp.claimOf(volume, after).on[after]
	return claim.Readable() && claim.UID != result.ClaimUID
}

// AddToExtent adds an object's resource and namespace to an extent. It skips names that are not printable, because no
// option could select them, and no Kubernetes object has them.
func AddToExtent(extent *checkpoint.Extent, resource, namespace string) {
	if kube.IsPrintable(resource) && kube.IsPrintable(namespace) {
		extent.Add(resource, namespace)
	}
}
