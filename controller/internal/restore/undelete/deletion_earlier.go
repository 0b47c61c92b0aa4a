package undelete

import (
	"fmt"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// A Deletion is a burst of steps, such as single deletes, around the step that the search has found, the anchor. Its
// members are the objects that it took. A step just before the burst is cut off if a member was created after that
// step, because no revision has both objects. This file suggests further restores for the steps that were cut off.

// maxEarlierMoments limits the restores that an undelete suggests for the steps that were cut off from its deletion.
const maxEarlierMoments = 3

// lostEarlier returns the objects of the steps that were cut off. They cannot return from the same revision as the
// members. They are ordered from the newest deletion to the oldest.
func (d *Deletion) lostEarlier() []*lifetime {
	var lost []*lifetime
	for _, l := range d.cutOff {
		// The start of a Helm uninstall can join the burst even if it precedes a step that was cut off. That step is
		// then inside the burst, and is not lost.
		precedesBurst := l.deletionBegan.revision < d.first.deletionBegan.revision
		// If the undelete selects an object that is still being deleted, the inspection already names that object, and
		// suggests a separate undelete for it.
		isLeftTerminating := d.undeleteSelects(l.Ref) && l.isBeingDeletedAt(d.Revision)
		if precedesBurst && !isLeftTerminating && !d.target.repairs.isRecreated(l) {
			lost = append(lost, l)
		}
	}
	return lost
}

// earlierSteps returns the moments from which the objects of lostEarlier can return, newest first. One moment serves
// several objects, unless one of them was created after another was deleted.
func (d *Deletion) earlierSteps() []checkpoint.EarlierSteps {
	namespace := d.anchor.HomeNamespace()
	if !kube.IsPrintable(namespace) {
		return nil
	}

	var all []checkpoint.EarlierSteps
	var newestCreation int64
	for _, l := range d.lostEarlier() {
		steps := checkpoint.EarlierSteps{Namespace: namespace, Before: l.deletionBegan.momentBefore()}

		sharesMoment := len(all) > 0 && l.deletionBegan.revision > newestCreation
		if sharesMoment {
			all[len(all)-1] = steps
			newestCreation = max(newestCreation, l.createdRevision)
			continue
		}

		if len(all) == maxEarlierMoments {
			break
		}
		all = append(all, steps)
		newestCreation = l.createdRevision
	}
	return all
}

// warnAboutEarlierSteps adds a warning that names the objects of lostEarlier. The caller must have filled
// a.Remainder.Earlier, which has the moments to suggest.
func (d *Deletion) warnAboutEarlierSteps(a *Assessment) {
	if len(a.Remainder.Earlier) == 0 {
		return
	}

	var names []string
	for _, l := range d.lostEarlier() {
		names = append(names, l.String())
	}
	var options []string
	for _, steps := range a.Remainder.Earlier {
		options = append(options, steps.Before.Option())
	}

	a.Warnings = append(a.Warnings, fmt.Sprintf(
		"an earlier deletion took %s, shortly before other deleted objects were created, so no moment has them all. "+
			"For the earlier ones, undelete their namespace again with %s",
		kube.JoinNames(names), strings.Join(options, ", and then with ")))
}
