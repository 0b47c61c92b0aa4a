package selection

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
)

// These checks follow syncVolume in Kubernetes' PersistentVolume controller. It releases a volume if the claim in its claimRef is
// missing, has another UID, or is bound to another volume. The disk of a released volume is then deleted or erased, unless its reclaim
// policy is Retain. An external provisioner does that without looking at the claim again.

const (
	retainRemedy   = "Set the volume's persistentVolumeReclaimPolicy to Retain first"
	snapshotRemedy = "Leave persistentvolumes out of spec.options.onlyResources, or restore its claim and the claim's owners too. " +
		"With spec.options.onlyNamespaces, only the volumes of those namespaces are restored"
	wholeRemedy = "Choose another time or Backup, or set spec.options.allowVolumeDeletion to accept the loss"
)

// risk is why the restore could lose the disk of one volume. The problem follows the name of the volume.
type risk struct {
	volume, problem, remedy string
	// hidden is true if an unreadable object keeps the checks from knowing.
	hidden bool
}

// checkDisks describes the first disk at risk, and names the others. With onlyExisting, it skips disks that may be lost anyway.
func (in *inspection) checkDisks(onlyExisting bool) *checkpoint.Refusal {
	var first *risk
	var names []string
	note := func(r *risk) {
		if r != nil && (!onlyExisting || (!r.hidden && in.exists(in.objects[volumes][r.volume]))) {
			first, names = cmp.Or(first, r), append(names, r.volume)
		}
	}
	var opaqueVolume *change
	for _, v := range in.sorted(volumes) {
		note(in.volumeRisk(v))
		if v.on[after].unreadable() {
			opaqueVolume = cmp.Or(opaqueVolume, v)
		}
	}
	for _, c := range in.sorted(claims) {
		note(in.claimRisk(c, opaqueVolume))
	}
	if first == nil {
		return nil
	}
	if onlyExisting {
		first.remedy = wholeRemedy
	} else if in.whole {
		first.remedy = "Check the volume after the restore"
	}
	refusal := refuse(backupsv1alpha1.ReasonVolumeAtRisk, "the disk of PersistentVolume %s could be lost: %s. %s",
		printable(first.volume), first.problem, first.remedy)
	if first.hidden {
		refusal.Reason = backupsv1alpha1.ReasonSelectionUnchecked
	}
	slices.Sort(names)
	if names = slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == first.volume }); len(names) > 0 {
		refusal.Message += ". Also at risk: " + list(names)
	}
	return refusal
}

// exists reports whether a volume has a disk now that Kubernetes is not about to delete.
func (in *inspection) exists(v *change) bool {
	was := v.on[before]
	if was == nil || !was.destructive() || was.claimUID == "" {
		return was != nil
	}
	return !in.reclaimed(v, before) && in.claimOutcome(in.claimOf(v, before), before) != deleted
}

// destructive reports whether a volume's disk is deleted or erased once it is released.
func (o *object) destructive() bool {
	return o != nil && (o.reclaimPolicy == "Delete" || o.reclaimPolicy == "Recycle")
}

// claimOf returns the claim that a volume refers to on a side. It may exist on neither.
func (in *inspection) claimOf(v *change, s side) *change {
	return cmp.Or(in.objects[claims][v.on[s].claim], &change{})
}

// holds reports whether a volume's claim keeps it from being released.
func (in *inspection) holds(v *change, s side) bool {
	claim := in.claimOf(v, s).on[s]
	return claim != nil && (claim.opaque || (claim.uid == v.on[s].claimUID && cmp.Or(claim.volumeName, v.name) == v.name))
}

// reclaimed reports whether Kubernetes destroys a volume's disk, or may have begun to.
func (in *inspection) reclaimed(v *change, s side) bool {
	o := v.on[s]
	return o.destructive() && o.claimUID != "" && (o.phase == "Released" || o.phase == "Failed" || !in.holds(v, s))
}

// volumeRisk checks a volume that is bound to a claim.
func (in *inspection) volumeRisk(v *change) *risk {
	was, is := v.on[before], v.on[after]
	switch {
	case v.written && (was.unreadable() || is.unreadable()):
		return &risk{v.name, "the restore writes this volume, which is encrypted at rest or unreadable",
			"List other types in spec.options.onlyResources, or restore the whole control plane", true}
	case !in.whole && v.written && was != nil && was.claimUID != "" && (is == nil || is.uid != was.uid):
		return &risk{volume: v.name, problem: "the restore deletes this volume, which is newer than the snapshot and names the disk",
			remedy: "Set spec.options.addOnly, or delete the volume yourself first"}
	case !is.destructive() || is.claimUID == "":
		return nil
	}
	problem, hidden := in.bindingProblem(v, in.claimOf(v, after))
	if problem == "" {
		return nil
	}
	r := &risk{v.name, fmt.Sprintf("its reclaim policy is %s, and %s", is.reclaimPolicy, problem), retainRemedy, hidden}
	if v.written {
		r.remedy = snapshotRemedy
	}
	return r
}

// bindingProblem returns why the restore makes Kubernetes release a volume, or "".
func (in *inspection) bindingProblem(v, c *change) (problem string, hidden bool) {
	name := "its claim " + printable(v.on[after].claim)
	switch written := v.written || c.written; {
	case !written && in.reclaimed(v, before):
		return "", false
	case !written:
		return in.collected(c, false)
	case c.on[before].unreadable() || c.on[after].unreadable():
		return name + " is encrypted at rest or unreadable", true
	case in.holds(v, after) && (in.reclaimed(v, before) || in.reclaimed(v, after)):
		return "it is released, so the disk may be deleted although " + name + " returns", false
	case in.holds(v, after):
		return in.collected(c, true)
	case in.reclaimed(v, before) && v.on[before].claimUID == v.on[after].claimUID:
		return "", false // the restore changes nothing about that
	case c.written && c.on[after] == nil:
		return "the restore deletes " + name + ", which is newer than the snapshot (spec.options.addOnly would keep it)", false
	case c.written && !v.written:
		return "the restore replaces " + name + " with an earlier one (spec.options.addOnly would keep it)", false
	}
	return name + " is gone, recreated or bound to another volume", false
}

// collected returns why a claim is deleted after the restore, or "". Unless it is restored, only a change for the worse counts.
func (in *inspection) collected(c *change, restored bool) (problem string, hidden bool) {
	name := "its claim " + printable(c.path())
	switch f := in.claimOutcome(c, after); {
	case f == stays || (!restored && f <= in.claimOutcome(c, before)):
		return "", false
	case f == unknown:
		return "whether " + name + " is deleted afterwards depends on objects that are encrypted at rest or unreadable", true
	case c.on[after].terminating():
		return name + " is being deleted", false
	case in.scaleDownOutcome(c, after) == deleted:
		return "the restore scales down a StatefulSet whose whenScaled policy deletes " + name, false
	}
	return name + " would be garbage-collected, because it or its namespace is left without an owner", false
}

func (in *inspection) claimOutcome(c *change, s side) outcome {
	f := in.graph.outcomeOf(c, s)
	if namespace := in.objects[namespaces][c.Namespace]; namespace != nil && namespace.on[s] != nil {
		f = max(f, in.graph.outcomeOf(namespace, s))
	}
	return max(f, in.scaleDownOutcome(c, s))
}

// scaleDownOutcome is what a StatefulSet does to a claim with the name TEMPLATE-SET-ORDINAL, if it or its autoscaler is written.
func (in *inspection) scaleDownOutcome(c *change, s side) outcome {
	last := strings.LastIndexByte(c.name, '-')
	ordinal, err := strconv.ParseInt(c.name[last+1:], 10, 64)
	if err != nil || last < 0 {
		return stays
	}
	worst := stays
	for _, name, more := strings.Cut(c.name[:last], "-"); more; _, name, more = strings.Cut(name, "-") {
		path := c.Namespace + "/" + name
		set, scaler := in.objects[statefulSets][path], cmp.Or(in.autoscaled[path], &change{})
		if set == nil || set.on[s] == nil || (!set.written && !scaler.written) {
			continue
		}
		o := set.on[s]
		replicas := o.replicas
		if scaler.on[s] != nil {
			replicas = min(replicas, scaler.on[s].maxReplicas)
		}
		switch {
		case o.opaque && s == after && set.on[before] != nil:
			worst = max(worst, unknown)
		case o.whenScaled == "Delete" && (ordinal < o.start || ordinal >= o.start+replicas):
			worst = deleted
		}
	}
	return worst
}

// claimRisk checks the claims that volumeRisk does not reach: those of an unreadable volume, and those that bind an available one.
func (in *inspection) claimRisk(c, opaqueVolume *change) *risk {
	volumeOf := func(claim *object) *change {
		switch {
		case claim == nil:
			return &change{}
		case claim.opaque:
			return cmp.Or(opaqueVolume, &change{})
		}
		return cmp.Or(in.objects[volumes][claim.volumeName], &change{})
	}
	hiddenRisk := func(v *change) *risk {
		return &risk{v.name, "it is encrypted at rest or unreadable, and the restore may delete its claim " + printable(c.path()),
			"Set spec.options.addOnly, list other types in spec.options.onlyResources, or restore the whole control plane", true}
	}
	was, is := c.on[before], c.on[after]
	if v := volumeOf(was); v.on[after].unreadable() && c.written && (is == nil || is.opaque || is.uid != was.uid) {
		return hiddenRisk(v)
	}
	v := volumeOf(is)
	if v.on[after] == nil {
		return nil
	}
	switch problem, hidden := in.collected(c, c.written); {
	case problem == "":
	case v.on[after].opaque:
		return hiddenRisk(v)
	case v.on[after].destructive() && v.on[after].claimUID == "":
		return &risk{v.name, fmt.Sprintf("its reclaim policy is %s, and %s", v.on[after].reclaimPolicy, problem), retainRemedy, hidden}
	}
	return nil
}
