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

// doomedVolume is a PersistentVolume whose disk Kubernetes is going to delete or erase.
type doomedVolume struct {
	name string
	// claim is namespace/name.
	claim string
}

// doomedVolumes returns the volumes whose claims are deleted or about to be, whatever the restore does. A released volume counts, because
// its disk may be waiting to be detached.
func (in *inspection) doomedVolumes() []doomedVolume {
	var doomed []doomedVolume
	for _, v := range in.sorted(volumes) {
		was := v.on[before]
		if was != nil && !in.exists(v) {
			doomed = append(doomed, doomedVolume{name: v.name, claim: was.claim})
		}
	}
	return doomed
}

// noteUnfinished records whether the object of an undelete is still being deleted.
func (in *inspection) noteUnfinished(c *change) {
	if in.Undeletes() && c.ref == *in.undeleted && c.on[before].terminating() {
		in.undeletedIsTerminating = true
	}
}

// checkUnfinishedDeletions refuses a partial restore whose object or namespace is being deleted, if that is going to destroy a disk.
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
	if len(unfinished) == 0 {
		return nil
	}
	doomed := in.doomedVolumes()
	for _, r := range unfinished {
		if refusal := refuseToLoseDisks(r, doomed); refusal != nil {
			return refusal
		}
	}
	return nil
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
		return nil, nil
	}
	noSnapshot := func(func(keyspace.Entry, error) bool) {}
	writesNothing := func(keyspace.Change) bool { return false }
	findings, err := d.keys.Inspect(noSnapshot, d.keys.below(live, ""), writesNothing)
	if err != nil {
		return nil, err
	}
	if refusal := refuseToLoseDisks(r, findings.doomed); refusal != nil {
		return refusal, nil
	}
	if r.isNamespace() {
		return refuseNamespaceNow(r.name, current), nil
	}
	return refuseExisting(r, current), nil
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

// refuseToLoseDisks names the disks that the deletion of an object destroys, or returns nil if there are none. The deletion of a
// cluster-scoped object, such as a CRD, can reach claims in any namespace.
func refuseToLoseDisks(deleting ref, doomed []doomedVolume) *checkpoint.Refusal {
	var names, described []string
	count, size := 0, 0
	for _, v := range doomed {
		if deleting.home() != "" && !strings.HasPrefix(v.claim, deleting.home()+"/") {
			continue
		}
		count++
		name := printable(v.name)
		description := fmt.Sprintf("%s (claim %s)", name, printable(v.claim))
		size += len(name) + len(description)
		if size <= maxDoomedBytes {
			names = append(names, name)
			described = append(described, description)
		}
	}
	if count == 0 {
		return nil
	}
	more := ""
	if count > len(names) {
		more = fmt.Sprintf(", and %d more, which the next attempt names", count-len(names))
	}
	return refuse(backupsv1alpha1.ReasonVolumeAtRisk,
		"act now: %s is still being deleted, and Kubernetes is about to destroy the %s of %s %s%s. "+
			"To keep the data, run this in the control plane: kubectl patch pv %s -p '%s'. Then let the deletion end, and try again",
		printable(deleting.Resource+" "+deleting.path()), text.Form(count, "disk", "disks"),
		text.Form(count, "PersistentVolume", "PersistentVolumes"), strings.Join(described, ", "), more,
		strings.Join(names, " "), retainPatch)
}
