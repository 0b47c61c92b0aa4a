package selection

import (
	"slices"
	"strings"
)

// remainders collects what an undelete cannot bring back, although the snapshot has it.
type remainders struct {
	// returning has the UIDs of the written objects whose dependents no controller can be relied on to recreate.
	returning map[string]bool
	// absent are the owned objects outside the selection that only the snapshot has.
	absent []*change
	// taken are the selected objects that differ from the snapshot's, and may be other objects.
	taken []*change
}

// collectRemainder looks at one key of an undelete.
func (in *inspection) collectRemainder(c *change) {
	was := c.on[before]
	switch {
	case c.then == nil:
		return
	case c.written && !generated(c.Resource):
		in.mark(in.returning, c.then.uid)
	case c.written, !c.differs:
		return
	case was == nil && !c.selected && len(c.then.owners) > 0 && !generated(c.Resource):
		in.absent = append(in.absent, c)
		in.memory += 2*entryBytes + c.then.size()
	case was == nil, !c.selected, c.isNamespace():
		return
	case was.terminating():
		in.noteNotReturning(warnStillTerminating, c)
	case regenerated(c.ref):
		return
	case was.opaque || was.uid != c.then.uid:
		in.taken = append(in.taken, c)
		in.memory += 2*entryBytes + c.then.size() + was.size()
	}
}

// concludeRemainder names what stays absent, or exists as another object.
func (in *inspection) concludeRemainder() {
	in.noteAbsentDependents()
	for _, c := range in.taken {
		// The UID of an encrypted object is hidden, but nothing outlives its namespace.
		if c.on[before].opaque && !in.namespaceRecreated(c.Namespace) {
			continue
		}
		in.noteNotReturning(warnReplaced, c)
		in.found.Remainder.Replaced = in.undeleted.isNamespace()
	}
	for _, v := range in.sorted(volumes) {
		if in.lostItsClaim(v) {
			in.note(warnReleased, v)
		}
	}
}

// noteAbsentDependents follows the owner references from the written objects to those outside the selection.
func (in *inspection) noteAbsentDependents() {
	ownerReturns := func(o owner) bool { return in.returning[o.UID] }
	for range maxDepth {
		var rest []*change
		for _, c := range in.absent {
			if !slices.ContainsFunc(c.then.owners, ownerReturns) {
				rest = append(rest, c)
				continue
			}
			in.returning[c.then.uid] = true
			in.noteNotReturning(warnDependentsOutside, c)
			// A restored volume would name a disk that may have been deleted with it.
			if c.Resource != volumes && !in.lacksNamespace(c) {
				in.found.Remainder.Missing = true
				addToExtent(&in.found.Remainder.Extent, c.Resource, c.home())
			}
		}
		if len(rest) == len(in.absent) {
			return
		}
		in.absent = rest
	}
}

func (in *inspection) namespaceRecreated(name string) bool {
	c := in.objects[namespaces][name]
	return c != nil && c.on[before] != nil && c.then != nil && c.on[before].uid != c.then.uid
}

// lostItsClaim reports whether a volume of the undeleted namespace was bound to a claim whose name another claim has now.
func (in *inspection) lostItsClaim(v *change) bool {
	volume := v.on[after]
	if volume == nil || volume.claimUID == "" {
		return false
	}
	namespace, _, _ := strings.Cut(volume.claim, "/")
	if !in.undeleted.isNamespace() || namespace != in.undeleted.name {
		return false
	}
	claim := in.claimOf(v, after).on[after]
	return claim != nil && !claim.opaque && claim.uid != volume.claimUID
}
