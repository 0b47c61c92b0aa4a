package selection

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// A restore cannot begin while its target is still being deleted. Waiting for the end of that deletion may cost disks that are still
// intact, so the refusals in this file come first, and say how to save them.

const retainPatch = `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`

// maxDoomedBytes bounds the names in one refusal, which has those of the volumes twice.
const maxDoomedBytes = 2800

// noteUnfinished records an object that is being deleted now.
func (in *inspection) noteUnfinished(c *change) {
	was := c.on[before]
	if !was.terminating() {
		return
	}
	in.terminating[in.graph.id(c.ref, was)] = c.ref
	in.memory += 2*entryBytes + len(c.Resource) + len(c.path())
	if in.Undeletes() && c.ref == *in.undeleted {
		in.undeletedIsTerminating = true
	}
}

// checkUnfinishedDeletions refuses a partial restore whose object or namespace is being deleted, if that is going to destroy a disk.
// It also refuses an undelete for the other objects that it selects.
func (in *inspection) checkUnfinishedDeletions() *checkpoint.Refusal {
	var unfinished []ref
	if in.undeletedIsTerminating {
		unfinished = append(unfinished, *in.undeleted)
	}
	for _, c := range in.sorted(namespaces) {
		restoredInto := slices.Contains(in.namespaces, c.name) || in.filled[c.name]
		if restoredInto && c.on[before].terminating() {
			unfinished = append(unfinished, c.ref)
		}
	}
	doomed := in.doomedVolumes()
	for _, r := range unfinished {
		if refusal := refuseToLoseDisks(r, doomed); refusal != nil {
			return refusal
		}
	}
	if !in.Undeletes() {
		return nil
	}
	return refuseToLoseDisksOfSelected(in.selects, doomed)
}

// checkUnfinished refuses an undelete while its object or that object's namespace is being deleted. It needs only the running etcd.
// Found is the object that has the wanted name now, if there is one.
func (d *Deleted) checkUnfinished(found ref, live Snapshot) (*checkpoint.Refusal, error) {
	r, current := found, d.current
	if !current.terminating() && d.wanted.Resource != namespaces {
		var err error
		r, current, err = d.findHome(live)
		if err != nil {
			return nil, err
		}
	}
	if !current.terminating() {
		return d.checkTerminatingClaims(live)
	}
	doomed, err := d.doomedVolumes(live)
	if err != nil {
		return nil, err
	}
	if refusal := refuseToLoseDisks(r, doomed); refusal != nil {
		return refusal, nil
	}
	if r.isNamespace() {
		return refuseNamespaceNow(r.name, current), nil
	}
	return refuseExisting(r, current), nil
}

// checkTerminatingClaims refuses the undelete of a namespace, which may be gone, while a claim in it is about to lose its disk.
// It reads the other keys only if a claim is being deleted.
func (d *Deleted) checkTerminatingClaims(live Snapshot) (*checkpoint.Refusal, error) {
	if d.wanted.Resource != namespaces {
		return nil, nil
	}
	for e, err := range d.keys.below(live, claims+"/"+d.wanted.name+"/") {
		if err != nil {
			return nil, err
		}
		value, err := e.Value()
		if err != nil {
			return nil, err
		}
		if !IsTerminating(value) {
			continue
		}
		doomed, err := d.doomedVolumes(live)
		if err != nil {
			return nil, err
		}
		inNamespace := func(r ref) bool { return r.Namespace == d.wanted.name }
		return refuseToLoseDisksOfSelected(inNamespace, doomed), nil
	}
	return nil, nil
}

func (d *Deleted) doomedVolumes(live Snapshot) ([]doomedVolume, error) {
	noSnapshot := func(func(keyspace.Entry, error) bool) {}
	writesNothing := func(keyspace.Change) bool { return false }
	findings, err := d.keys.Inspect(noSnapshot, d.keys.below(live, ""), writesNothing)
	return findings.doomed, err
}

// findHome returns the Namespace that the undelete names for its object. The object is nil if that does not exist.
func (d *Deleted) findHome(live Snapshot) (ref, *object, error) {
	path := namespaces + "/" + d.wanted.Namespace
	key := d.keys.prefix + path
	for e, err := range live.Range([]byte(key), []byte(key+"\x00")) {
		if err != nil {
			return ref{}, nil, err
		}
		value, err := e.Value()
		return refOf([]byte(path)), decode(namespaces, value), err
	}
	return ref{}, nil, nil
}

// refuseToLoseDisks names the disks that the deletion of an object destroys, or returns nil if there are none.
func refuseToLoseDisks(deleting ref, doomed []doomedVolume) *checkpoint.Refusal {
	reached := slices.DeleteFunc(slices.Clone(doomed), func(v doomedVolume) bool { return !v.reachedBy(deleting) })
	if len(reached) == 0 {
		return nil
	}
	return adviseRetain(printable(deleting.Resource+" "+deleting.path()), reached)
}

// refuseToLoseDisksOfSelected names the disks that are lost once the selected objects that are being deleted are gone, or returns nil.
// Without it, an undelete would advise removing their finalizers. The end of a Pod or Job is routine, and does not count.
func refuseToLoseDisksOfSelected(selects func(ref) bool, doomed []doomedVolume) *checkpoint.Refusal {
	counts := func(r ref) bool { return selects(r) && !generated(r.Resource) }
	var reached []doomedVolume
	var causes []ref
	for _, v := range doomed {
		if i := slices.IndexFunc(v.causes, counts); i >= 0 {
			reached = append(reached, v)
			causes = append(causes, v.causes[i])
		}
	}
	if len(reached) == 0 {
		return nil
	}
	deleting := printable(causes[0].Resource + " " + causes[0].path())
	if len(slices.Compact(causes)) > 1 {
		deleting += ", among others,"
	}
	return adviseRetain(deleting, reached)
}

// adviseRetain returns the refusal with the command that saves the disks. Deleting describes the object that is being deleted.
func adviseRetain(deleting string, doomed []doomedVolume) *checkpoint.Refusal {
	var names, described []string
	count := len(doomed)
	size := 0
	for _, v := range doomed {
		name := printable(v.name)
		description := fmt.Sprintf("%s (claim %s)", name, printable(v.claim))
		size += len(name) + len(description)
		if size <= maxDoomedBytes {
			names = append(names, name)
			described = append(described, description)
		}
	}
	more := ""
	if count > len(names) {
		more = fmt.Sprintf(", and %d more, which the next attempt names", count-len(names))
	}
	return refuse(backupsv1alpha1.ReasonVolumeAtRisk,
		"act now: %s is still being deleted, and Kubernetes is about to destroy the %s of %s %s%s. "+
			"To keep the data, run this in the control plane: kubectl patch pv %s -p '%s'. Then let the deletion end, and try again",
		deleting, text.Form(count, "disk", "disks"),
		text.Form(count, "PersistentVolume", "PersistentVolumes"), strings.Join(described, ", "), more,
		strings.Join(names, " "), retainPatch)
}
