package undelete

import (
	"fmt"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/selection"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// This file compares a Deletion with what its undelete brings back. The members of a Deletion are the objects that it
// took, and its anchor is the delete that the search through the change log has found. The remainder is what stays
// missing, and an extent lists the namespaces and types of a set of objects.

// Assessment is what the change log says about an undelete of one revision.
type Assessment struct {
	// Remainder is the part of the deletion that the undelete does not bring back.
	Remainder checkpoint.Remainder
	// Warnings are sentences without a period.
	Warnings []string
	// Refusal is set if the deletion took other objects than the one that the undelete names.
	Refusal *checkpoint.Refusal
}

// Each of these warnings takes a list of objects, and the option that selects the moment before the deletion.
const (
	warnMembersMissing = "the same deletion also took %s, which this undelete does not bring back. " +
		"For the state before its first step, use %s"
	warnMembersReplaced = "the same deletion also took %s, whose names other objects have now. " +
		"For the old ones, restore the namespace with %s"
	warnReleasesUninstalled = "Helm has marked %s as uninstalled, so helm upgrade fails. " +
		"For the earlier record, restore that type with %s"
)

// Assess returns what an undelete of the deletion's Revision does not bring back. The snapshot is the state at that
// revision, and presence describes the undeleted object in that snapshot.
func (d *Deletion) Assess(snapshot kube.Snapshot, presence selection.Presence) (Assessment, error) {
	owned, err := d.ownedMembers(snapshot)
	if err != nil {
		return Assessment{}, err
	}
	unselectable, err := d.volumesWithoutNamespace(snapshot)
	if err != nil {
		return Assessment{}, err
	}

	a := Assessment{Remainder: d.remainder(unselectable)}
	a.Remainder.NeedsUndelete = d.bringsBackNewerObjects || unselectable[d.anchor]

	// Only a Namespace can be undeleted while an object of its name exists.
	namespaceRecreated := d.target.Exists() && !presence.Current

	var missing, replaced, releases, loneVolumes []string
	for _, l := range d.members {
		if d.staysUninstalled(l) {
			a.Remainder.Releases.Add(l.Resource, l.Namespace)
			releases = append(releases, l.String())
			continue
		}

		followsItsOwner := l.automatic || owned[l.Ref]
		if followsItsOwner || d.bringsBack(l) {
			continue
		}

		if d.target.repairs.isRecreated(l) {
			if namespaceRecreated && l.Namespace == d.target.Wanted.Name {
				replaced = append(replaced, l.String())
			}
			continue
		}

		if unselectable[l] {
			loneVolumes = append(loneVolumes, l.String())
		} else if !d.target.repairs.isSuperseded(l) {
			missing = append(missing, l.String())
		}
	}
	a.Remainder.Missing = len(missing) > 0
	a.Remainder.Replaced = len(replaced) > 0
	if len(loneVolumes) > 0 {
		a.Remainder.Incomplete = true
		a.Warnings = append(a.Warnings, fmt.Sprintf(
			"the same deletion also took %s, whose claims had already lost their namespace. Undelete each of them",
			kube.JoinNames(loneVolumes)))
	}

	a.warnAbout(missing, warnMembersMissing)
	a.warnAbout(replaced, warnMembersReplaced)
	a.warnAbout(releases, warnReleasesUninstalled)
	d.warnAboutEarlierSteps(&a)

	wentFurtherBack := d.Revision < d.anchor.deletionBegan.revision-1
	if wentFurtherBack {
		a.Warnings = append(a.Warnings, "objects in the namespace were already being deleted when its own deletion "+
			"began, so the state before the first of them is restored")
	}
	if presence.Current {
		a.Warnings = append(a.Warnings, fmt.Sprintf(
			"the deletion of %s was already undone, so only what is still missing is created, "+
				"as it was before that deletion",
			text.ExactTime(d.anchor.deletionBegan.time)))
	}
	return a, nil
}

// warnAbout adds a warning about some objects, unless there are none.
func (a *Assessment) warnAbout(names []string, format string) {
	if len(names) > 0 {
		a.Warnings = append(a.Warnings, fmt.Sprintf(format, kube.JoinNames(names), a.Remainder.Before.Option()))
	}
}

// Refuse describes a deletion inside a Namespace that still exists. An undelete undoes such a deletion only if the user
// chooses the moment before it, so the refusal names that moment.
func (d *Deletion) Refuse() Assessment {
	a := Assessment{Remainder: d.remainder(nil)}
	a.Remainder.Missing = true
	for _, l := range d.members {
		if d.staysUninstalled(l) {
			a.Remainder.Releases.Add(l.Resource, l.Namespace)
		}
	}

	d.warnAboutEarlierSteps(&a)

	message := fmt.Sprintf(
		"namespace %s exists, but a deletion that began at %s took %s. "+
			"To bring back what the namespace had before, use %s",
		kube.Printable(d.target.Wanted.Name), text.ExactTime(d.first.deletionBegan.time),
		kube.JoinNames(d.memberNames()), a.Remainder.Before.Option())
	a.Refusal = &checkpoint.Refusal{Reason: backupsv1alpha1.ReasonNotDeleted, Message: message}
	return a
}

// PreferAsLater handles a Namespace that was deleted, recreated and then emptied. d is the emptying, and earlier is the
// assessment of the undelete that restores the first Namespace. The user may well mean the emptying, so the result
// suggests the restores that undo it, and has the warnings of both deletions.
func (d *Deletion) PreferAsLater(earlier Assessment) Assessment {
	later := d.Refuse()
	later.Remainder.OfLaterDeletion = true

	warning := fmt.Sprintf(
		"this is the state of an earlier namespace of that name. A later deletion, which began at %s, took %s. "+
			"To undo that one instead, use %s",
		text.ExactTime(d.first.deletionBegan.time), kube.JoinNames(d.memberNames()),
		later.Remainder.Before.Option())
	if before := earlier.Remainder.Before; before != (checkpoint.Moment{}) {
		warning += ". For all of the earlier namespace, use " + before.Option()
	}

	return Assessment{
		Remainder: later.Remainder,
		Warnings:  slices.Concat(earlier.Warnings, []string{warning}, later.Warnings),
	}
}

// memberNames returns the names of the members, except for the members that a controller deleted.
func (d *Deletion) memberNames() []string {
	var names []string
	for _, l := range d.members {
		if !l.automatic {
			names = append(names, l.String())
		}
	}
	return names
}

// remainder returns a Remainder with the moment before the deletion, the namespaces and types of its members, and the
// steps that were cut off. Its extent does not cover the members in leftOut.
func (d *Deletion) remainder(leftOut map[*lifetime]bool) checkpoint.Remainder {
	remainder := checkpoint.Remainder{Before: d.first.deletionBegan.momentBefore(), Earlier: d.earlierSteps()}
	for _, l := range d.members {
		if leftOut[l] {
			continue
		}
		selection.AddToExtent(&remainder.Extent, l.Resource, l.selectingNamespace)
		if l.Resource == kube.Volumes {
			// A restore of the claim's namespace includes the volume only if it names the type persistentvolumes.
			// ClusterScoped makes the suggested restore name its types.
			remainder.Extent.ClusterScoped = true
		}
	}
	return remainder
}

// volumesWithoutNamespace returns the members that no partial restore can select. A restore selects a volume by the
// namespace of its claim, and refuses a namespace that its snapshot lacks. But a released volume can outlive that
// namespace.
func (d *Deletion) volumesWithoutNamespace(snapshot kube.Snapshot) (map[*lifetime]bool, error) {
	// The namespace of a member was intact before the first step, even if the snapshot no longer shows that.
	wasIntact := map[string]bool{}
	for _, l := range d.members {
		if l.IsNamespace() {
			wasIntact[l.Name] = true
		}
	}

	found := map[*lifetime]bool{}
	for _, l := range d.members {
		isClaimedVolume := l.Resource == kube.Volumes && l.selectingNamespace != ""
		if !isClaimedVolume || wasIntact[l.selectingNamespace] {
			continue
		}

		_, namespace, err := d.target.FindNamespace(snapshot, l.selectingNamespace)
		if err != nil {
			return nil, err
		}
		if namespace == nil || namespace.Terminating() {
			found[l] = true
		}
	}
	return found, nil
}

// undeleteSelects reports whether the undelete selects an object. It always selects the named object. With a Namespace
// it selects the contents, with a CRD the objects of that type, and with anything else the Namespace around it.
// Dependents that return with their owner do not count here.
func (d *Deletion) undeleteSelects(r kube.Ref) bool {
	wanted := d.target.Wanted
	switch {
	case d.target.Matches(r):
		return true
	case wanted.Resource == kube.Namespaces:
		return r.Namespace == wanted.Name
	case wanted.Resource == kube.Definitions:
		return r.Resource == wanted.Name
	}
	return r.IsNamespace() && r.Name == wanted.Namespace
}

// bringsBack reports whether the undelete selects an object that was still intact at the restored revision.
func (d *Deletion) bringsBack(l *lifetime) bool {
	return d.undeleteSelects(l.Ref) && l.deletionBegan.revision > d.Revision
}

// bringsBackAsNewer reports whether the undelete brings back an object that a user created after the first step had
// ended. Only a Helm uninstall can be such a step: see extendBackward.
func (d *Deletion) bringsBackAsNewer(l *lifetime) bool {
	createdAfterFirstStep := l.neededRevision() > d.first.lastStep().revision
	isInRestoredState := l.createdRevision <= d.Revision && d.bringsBack(l)
	return createdAfterFirstStep && isInRestoredState && !l.automatic
}

// staysUninstalled reports whether the record of a Helm release exists after the undelete, and is marked as
// uninstalled. Another undelete could not repair that, because an undelete replaces no object.
func (d *Deletion) staysUninstalled(l *lifetime) bool {
	if !l.uninstalled || d.target.repairs.isSuperseded(l) {
		return false
	}
	returnsMarked := d.undeleteSelects(l.Ref) && l.isBeingDeletedAt(d.Revision)
	stillExists := !l.removed.happened()
	return returnsMarked || stillExists
}

// ownedMembers looks at the members that stay deleted, and reports which of them have an owner. It has to read the
// snapshot, because the record of a removal in the change log has no value, and so no owners.
//
// Assess does not name such a dependent. The inspection of the undelete decides whether the dependent returns, is left
// to its controller, or has to be named.
func (d *Deletion) ownedMembers(snapshot kube.Snapshot) (map[kube.Ref]bool, error) {
	candidates := map[kube.Ref]bool{}
	for _, l := range d.members {
		mayBeNamed := !l.automatic && !d.bringsBack(l)
		if mayBeNamed && l.remainsAt(d.Revision) {
			candidates[l.Ref] = true
		}
	}

	owned := map[kube.Ref]bool{}
	if len(candidates) == 0 {
		return owned, nil
	}

	prefix := d.target.Prefix()
	for entry, err := range kube.KeysBelow(snapshot, prefix) {
		if err != nil {
			return nil, err
		}

		r := kube.RefOf(entry.Key[len(prefix):])
		if !candidates[r] {
			continue
		}

		value, err := entry.Value()
		if err != nil {
			return nil, err
		}
		returnsWithService := d.target.Matches(kube.ServiceOf(r, value))
		owned[r] = kube.DecodeMetadata(value).HasOwners() || returnsWithService
	}
	return owned, nil
}
