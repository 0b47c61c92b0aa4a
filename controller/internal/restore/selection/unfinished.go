package selection

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// A restore cannot begin while its target is still being deleted. But a user who waits for the end of that deletion may
// lose disks that are still intact. So the refusals in this file take precedence, and say how to save those disks.

const retainPatch = `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`

// maxDoomedBytes limits the names in one refusal. The refusal names each volume twice: in its text and in a command.
const maxDoomedBytes = 2800

// noteTerminating records the live object of a key if that object is being deleted.
func (insp *inspection) noteTerminating(c *comparedKey) {
	live := c.on[before]
	if !live.Terminating() {
		return
	}

	insp.terminatingNow[insp.graph.idOf(c.Ref, live)] = c.Ref
	insp.memory += 2*entryBytes + len(c.Resource) + len(c.Path())
	if insp.isUndeleted(c.Ref) {
		insp.undeletedIsTerminating = true
	}
}

// checkUnfinishedDeletions refuses a partial restore if its object or namespace is being deleted, and that deletion is
// going to destroy a disk. For an undelete, the same applies to the deletion of any other selected object.
func (insp *inspection) checkUnfinishedDeletions() *checkpoint.Refusal {
	var unfinished []kube.Ref
	if insp.undeletedIsTerminating {
		unfinished = append(unfinished, *insp.undeleted)
	}
	for _, namespace := range insp.sortedKeys(kube.Namespaces) {
		restoredInto := slices.Contains(insp.namespaces, namespace.Name) || insp.filledNamespaces[namespace.Name]
		if restoredInto && namespace.on[before].Terminating() {
			unfinished = append(unfinished, namespace.Ref)
		}
	}

	doomed := insp.doomedVolumes()
	for _, deleting := range unfinished {
		if refusal := refuseToLoseDisks(deleting, doomed); refusal != nil {
			return refusal
		}
	}

	if !insp.Undeletes() {
		return nil
	}
	return refuseToLoseDisksOfSelected(insp.selects, doomed)
}

// checkUnfinished refuses an undelete while its object, or the namespace of that object, is being deleted. It also
// refuses the undelete of a Namespace while a claim in it is about to lose its disk. It needs only the running etcd. If
// the object exists now, liveRef is its resource, namespace and name.
func (d *Deleted) checkUnfinished(liveRef kube.Ref, live kube.Snapshot) (*checkpoint.Refusal, error) {
	if d.current.Terminating() {
		return d.refuseUnfinished(liveRef, d.current, live)
	}
	if d.WantsNamespace() {
		return d.checkTerminatingClaims(live)
	}

	namespaceRef, namespace, err := d.FindNamespace(live, d.Wanted.Namespace)
	if err != nil {
		return nil, err
	}
	if namespace.Terminating() {
		return d.refuseUnfinished(namespaceRef, namespace, live)
	}
	return nil, nil
}

// refuseUnfinished returns the refusal for an object that is being deleted. If its deletion is going to destroy disks,
// the refusal says how to save them. Otherwise it advises waiting.
func (d *Deleted) refuseUnfinished(deleting kube.Ref, o *kube.Object, live kube.Snapshot) (*checkpoint.Refusal, error) {
	doomed, err := d.doomedVolumes(live)
	if err != nil {
		return nil, err
	}
	if refusal := refuseToLoseDisks(deleting, doomed); refusal != nil {
		return refusal, nil
	}

	if deleting.IsNamespace() {
		return checkLiveNamespace(deleting.Name, o), nil
	}
	return refuseExisting(deleting, o), nil
}

// checkTerminatingClaims refuses the undelete of a namespace while a claim in it is about to lose its disk. The
// Namespace itself may already be gone. The other keys are read only if a claim is being deleted.
func (d *Deleted) checkTerminatingClaims(live kube.Snapshot) (*checkpoint.Refusal, error) {
	found, err := d.hasTerminatingClaim(live)
	if err != nil {
		return nil, err
	}
	if !found {
		return nil, nil
	}

	doomed, err := d.doomedVolumes(live)
	if err != nil {
		return nil, err
	}
	inNamespace := func(r kube.Ref) bool { return r.Namespace == d.Wanted.Name }
	return refuseToLoseDisksOfSelected(inNamespace, doomed), nil
}

// hasTerminatingClaim reports whether a claim is being deleted in the namespace that the undelete names.
func (d *Deleted) hasTerminatingClaim(live kube.Snapshot) (bool, error) {
	for entry, err := range d.controlPlane.keysBelow(live, kube.Claims+"/"+d.Wanted.Name+"/") {
		if err != nil {
			return false, err
		}
		value, err := entry.Value()
		if err != nil {
			return false, err
		}
		if kube.IsTerminating(value) {
			return true, nil
		}
	}
	return false, nil
}

// doomedVolumes finds the volumes of the running etcd whose disks Kubernetes is going to destroy. It does so by
// inspecting a restore that writes nothing.
func (d *Deleted) doomedVolumes(live kube.Snapshot) ([]doomedVolume, error) {
	emptySnapshot := func(func(keyspace.Entry, error) bool) {}
	writesNothing := func(keyspace.Change) bool { return false }

	findings, err := d.controlPlane.Inspect(emptySnapshot, d.controlPlane.keysBelow(live, ""), writesNothing)
	if err != nil {
		return nil, err
	}
	return findings.doomed, nil
}

// refuseToLoseDisks names the disks that the deletion of an object destroys. It returns nil if there are none.
func refuseToLoseDisks(deleting kube.Ref, doomed []doomedVolume) *checkpoint.Refusal {
	var reached []doomedVolume
	for _, volume := range doomed {
		if volume.reachedBy(deleting) {
			reached = append(reached, volume)
		}
	}
	if len(reached) == 0 {
		return nil
	}
	return adviseRetain(kube.Printable(deleting.String()), reached)
}

// refuseToLoseDisksOfSelected names the disks that are lost when the deletion of selected objects ends. It returns nil
// if there are none. Without this refusal, an undelete would advise removing the finalizers of those objects.
//
// Generated objects do not count, because the end of a Pod or a Job is routine.
func refuseToLoseDisksOfSelected(selects func(kube.Ref) bool, doomed []doomedVolume) *checkpoint.Refusal {
	var reached []doomedVolume
	var causes []kube.Ref
	for _, volume := range doomed {
		for _, cause := range volume.causes {
			if selects(cause) && !kube.IsGenerated(cause.Resource) {
				reached = append(reached, volume)
				causes = append(causes, cause)
				break
			}
		}
	}
	if len(reached) == 0 {
		return nil
	}

	subject := kube.Printable(causes[0].String())
	hasSeveralCauses := len(slices.Compact(causes)) > 1
	if hasSeveralCauses {
		subject += ", among others,"
	}
	return adviseRetain(subject, reached)
}

// adviseRetain returns the refusal with the command that saves the disks. subject names the object that is being
// deleted.
func adviseRetain(subject string, doomed []doomedVolume) *checkpoint.Refusal {
	var names, descriptions []string
	size := 0
	for _, volume := range doomed {
		name := kube.Printable(volume.name)
		description := fmt.Sprintf("%s (claim %s)", name, kube.Printable(volume.claim))
		size += len(name) + len(description)
		if size > maxDoomedBytes {
			break
		}
		names = append(names, name)
		descriptions = append(descriptions, description)
	}

	count := len(doomed)
	more := ""
	if count > len(names) {
		more = ", " + text.More(count-len(names)) + ", which the next attempt names"
	}

	return refuse(backupsv1alpha1.ReasonVolumeAtRisk,
		"act now: %s is still being deleted, and Kubernetes is about to destroy the %s of %s %s%s. "+
			"To keep the data, run this in the control plane: kubectl patch pv %s -p '%s'. "+
			"Then let the deletion end, and try again",
		subject,
		text.Form(count, "disk", "disks"),
		text.Form(count, "PersistentVolume", "PersistentVolumes"),
		strings.Join(descriptions, ", "), more,
		strings.Join(names, " "), retainPatch)
}
