package selection

import (
	"fmt"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// Assessment is what the change log says about an undelete of one revision.
type Assessment struct {
	Remainder checkpoint.Remainder
	// Warnings are sentences without a period.
	Warnings []string
	// Refusal is set if the deletion is not one of the requested object.
	Refusal *checkpoint.Refusal
}

// Assess returns what an undelete of the deletion's Revision does not bring back. The snapshot is the state at that revision, and
// presence is that of the undeleted object in it.
func (d *Deletion) Assess(snapshot Snapshot, presence Presence) (Assessment, error) {
	a := Assessment{Remainder: d.remainder()}
	owned, err := d.ownedMembers(snapshot)
	if err != nil {
		return a, err
	}
	inAnotherNamespace := d.of.Exists() && !presence.Current
	var missing, replaced, releases []string
	for _, l := range d.members {
		if d.staysUninstalled(l) {
			a.Remainder.Releases.Add(l.Resource, l.Namespace)
			releases = append(releases, l.String())
			continue
		}
		if l.automatic || owned[l.ref] || d.returns(l) {
			continue
		}
		if !l.recreated {
			missing = append(missing, l.String())
		} else if inAnotherNamespace && l.Namespace == d.of.wanted.name {
			replaced = append(replaced, l.String())
		}
	}
	a.Remainder.Missing = len(missing) > 0
	a.Remainder.Replaced = len(replaced) > 0

	before := a.Remainder.Before.Option()
	warn := func(names []string, format string) {
		if len(names) > 0 {
			a.Warnings = append(a.Warnings, fmt.Sprintf(format, list(names), before))
		}
	}
	warn(missing, "the same deletion also took %s, which this undelete does not bring back. For the state before its first step, use %s")
	warn(replaced, "the same deletion also took %s, whose names other objects have now. For the old ones, restore the namespace with %s")
	warn(releases, "Helm has marked %s as uninstalled, so helm upgrade fails. For the earlier record, restore that type with %s")
	a.Warnings = append(a.Warnings, d.earlierWarnings()...)
	if d.Revision < d.anchor.began.revision-1 {
		a.Warnings = append(a.Warnings, "objects in the namespace were already being deleted when its own deletion began, so the state "+
			"before the first of them is restored")
	}
	if presence.Current {
		a.Warnings = append(a.Warnings, fmt.Sprintf("the deletion of %s was already undone, so only what is still missing is created, "+
			"as it was before that deletion", checkpoint.FormatTime(d.anchor.began.time)))
	}
	return a, nil
}

// earlierWarnings names what was deleted just before the deletion, but cannot return from the same moment as its members.
func (d *Deletion) earlierWarnings() []string {
	var (
		names  []string
		oldest *life
	)
	for _, l := range d.earlier {
		// Helm's mark can move the first step to before such an object.
		if l.began.revision < d.first.began.revision && !l.recreated {
			names = append(names, l.String())
			oldest = l
		}
	}
	if oldest == nil {
		return nil
	}
	return []string{fmt.Sprintf("an earlier deletion took %s, shortly before other deleted objects were created, so no moment has "+
		"them all. For the earlier ones, undelete their namespace again with %s", list(names), oldest.began.before().Option())}
}

// Refuse describes a deletion inside a Namespace that still exists. An undelete does not choose it unless it is given that moment.
func (d *Deletion) Refuse() Assessment {
	a := Assessment{Remainder: d.remainder()}
	a.Remainder.Missing = true
	for _, l := range d.members {
		if d.staysUninstalled(l) {
			a.Remainder.Releases.Add(l.Resource, l.Namespace)
		}
	}
	a.Refusal = refuse(backupsv1alpha1.ReasonNotDeleted, "namespace %s exists, but a deletion that began at %s took %s. "+
		"To bring back what the namespace had before, use %s",
		printable(d.of.wanted.name), checkpoint.FormatTime(d.first.began.time), list(d.names()), a.Remainder.Before.Option())
	return a
}

// WarnAsLater describes a deletion inside a recreated Namespace, for an undelete that has chosen the deletion of its predecessor.
func (d *Deletion) WarnAsLater() string {
	return fmt.Sprintf("this is the state of an earlier namespace of that name. A later deletion, which began at %s, took %s. "+
		"To undo that one instead, use %s",
		checkpoint.FormatTime(d.first.began.time), list(d.names()), d.first.began.before().Option())
}

// names returns the members that no controller deleted.
func (d *Deletion) names() []string {
	var names []string
	for _, l := range d.members {
		if !l.automatic {
			names = append(names, l.String())
		}
	}
	return names
}

func (d *Deletion) remainder() checkpoint.Remainder {
	r := checkpoint.Remainder{Before: d.first.began.before()}
	for _, l := range d.members {
		addToExtent(&r.Extent, l.Resource, l.selectedBy)
		if l.Resource == volumes {
			// The namespace of its claim selects a volume only if the restore also names its type.
			r.Extent.ClusterScoped = true
		}
	}
	return r
}

// addToExtent leaves out what no option could select. Such names are not those of Kubernetes objects.
func addToExtent(e *checkpoint.Extent, resource, namespace string) {
	if printable(resource) == resource && printable(namespace) == namespace {
		e.Add(resource, namespace)
	}
}

// covers reports whether the undelete selects an object, regardless of its owner.
func (d *Deletion) covers(r ref) bool {
	wanted := d.of.wanted
	switch {
	case d.of.is(r):
		return true
	case wanted.Resource == namespaces:
		return r.Namespace == wanted.name
	case wanted.Resource == definitions:
		return r.Resource == wanted.name
	}
	return r.isNamespace() && r.name == wanted.Namespace
}

func (d *Deletion) returns(l *life) bool { return d.covers(l.ref) && l.began.revision > d.Revision }

// staysUninstalled reports whether the marked record of a Helm release exists after the undelete. No undelete can replace it.
func (d *Deletion) staysUninstalled(l *life) bool {
	if !l.uninstalled {
		return false
	}
	returnsMarked := d.covers(l.ref) && l.began.revision <= d.Revision && l.remainsAt(d.Revision)
	return returnsMarked || !l.removed.happened()
}

// ownedMembers returns the members that have an owner in the snapshot. The log lacks the owners of an object that it only removes.
// The inspection of the undelete decides whether such a dependent returns, is left to its controller, or has to be named.
func (d *Deletion) ownedMembers(snapshot Snapshot) (map[ref]bool, error) {
	open := map[ref]bool{}
	for _, l := range d.members {
		if !l.automatic && !d.returns(l) && l.remainsAt(d.Revision) {
			open[l.ref] = true
		}
	}
	owned := map[ref]bool{}
	if len(open) == 0 {
		return owned, nil
	}
	keys := d.of.keys
	for e, err := range keys.below(snapshot, "") {
		if err != nil {
			return nil, err
		}
		r := refOf(e.Key[len(keys.prefix):])
		if !open[r] {
			continue
		}
		value, err := e.Value()
		if err != nil {
			return nil, err
		}
		owned[r] = len(decode("", value).owners) > 0
	}
	return owned, nil
}
