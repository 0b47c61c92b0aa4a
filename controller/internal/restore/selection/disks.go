package selection

import (
	"cmp"
	"fmt"
	"slices"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// These checks follow syncVolume in Kubernetes' PersistentVolume controller. That controller releases a volume if the
// claim in its claimRef is missing, has another UID, or is bound to another volume. The disk of a released volume is
// then deleted or erased, unless its reclaim policy is Retain. An external provisioner does that without looking at the
// claim again.

const (
	retainRemedy   = "Set the volume's persistentVolumeReclaimPolicy to Retain first"
	snapshotRemedy = "Leave persistentvolumes out of spec.options.onlyResources, " +
		"or restore its claim and the claim's owners too. " +
		"With spec.options.onlyNamespaces, only the volumes of those namespaces are restored"
	wholeRemedy = "Choose another time or Backup, or set spec.options.allowVolumeDeletion to accept the loss"
)

// diskScope says which risks checkDisks reports.
type diskScope int

const (
	// allDisks covers every risk.
	allDisks diskScope = iota
	// existingDisks ignores uncertain risks. It also ignores disks that are gone, or that are lost even without the
	// restore.
	existingDisks
)

// diskRisk says why the restore could lose the disk of one volume.
type diskRisk struct {
	volume *comparedKey
	// problem continues a sentence that has named the volume.
	problem string
	remedy  string
	// uncertain is true if an unreadable object keeps the checks from knowing whether the disk is lost.
	uncertain bool
}

// checkDisks describes the first disk at risk, and names the others. It returns nil if no disk is at risk.
func (insp *inspection) checkDisks(scope diskScope) *checkpoint.Refusal {
	risks := insp.findDiskRisks(scope)
	if len(risks) == 0 {
		return nil
	}
	first := risks[0]

	remedy := first.remedy
	if scope == existingDisks {
		remedy = wholeRemedy
	} else if insp.whole {
		remedy = "Check the volume after the restore"
	}

	reason := backupsv1alpha1.ReasonVolumeAtRisk
	if first.uncertain {
		reason = backupsv1alpha1.ReasonSelectionUnchecked
	}
	refusal := refuse(reason, "the disk of PersistentVolume %s could be lost: %s. %s",
		kube.Printable(first.volume.Name), first.problem, remedy)

	var others []string
	for _, risk := range risks {
		if risk.volume.Name != first.volume.Name {
			others = append(others, risk.volume.Name)
		}
	}
	if len(others) > 0 {
		slices.Sort(others)
		refusal.Message += ". Also at risk: " + kube.JoinNames(slices.Compact(others))
	}
	return refusal
}

// findDiskRisks checks all volumes, and then all claims. The result can have several risks for one volume.
func (insp *inspection) findDiskRisks(scope diskScope) []*diskRisk {
	var risks []*diskRisk
	var firstOpaqueVolume *comparedKey
	for _, volume := range insp.sortedKeys(kube.Volumes) {
		if risk := insp.volumeRisk(volume); insp.isInScope(risk, scope) {
			risks = append(risks, risk)
		}
		if firstOpaqueVolume == nil && volume.on[after].Unreadable() {
			firstOpaqueVolume = volume
		}
	}

	for _, claim := range insp.sortedKeys(kube.Claims) {
		if risk := insp.claimRisk(claim, firstOpaqueVolume); insp.isInScope(risk, scope) {
			risks = append(risks, risk)
		}
	}
	return risks
}

// isInScope reports whether there is a risk, and whether the scope covers it.
func (insp *inspection) isInScope(risk *diskRisk, scope diskScope) bool {
	if risk == nil {
		return false
	}
	if scope == allDisks {
		return true
	}
	return !risk.uncertain && insp.hasLastingDisk(risk.volume)
}

// hasLastingDisk reports whether a volume exists now, and Kubernetes is not about to destroy its disk.
func (insp *inspection) hasLastingDisk(volume *comparedKey) bool {
	live := volume.on[before]
	if live == nil {
		return false
	}
	if !live.LosesDiskWithClaim() {
		return true
	}
	if insp.isReclaimed(volume, before) {
		return false
	}
	return insp.claimOutcome(insp.claimOf(volume, before), before) != deleted
}

// claimOf returns the key of the claim that a volume refers to on a side. That claim may exist on neither side.
func (insp *inspection) claimOf(volume *comparedKey, s side) *comparedKey {
	return insp.lookUp(kube.Claims, volume.on[s].Claim)
}

// isHeldByClaim reports whether a volume's claim keeps the volume from being released. An unreadable claim is assumed
// to do so.
func (insp *inspection) isHeldByClaim(volume *comparedKey, s side) bool {
	claim := insp.claimOf(volume, s).on[s]
	if claim == nil {
		return false
	}
	if claim.Opaque {
		return true
	}

	isReferencedClaim := claim.UID == volume.on[s].ClaimUID
	boundToOtherVolume := claim.VolumeName != "" && claim.VolumeName != volume.Name
	return isReferencedClaim && !boundToOtherVolume
}

// isReclaimed reports whether Kubernetes destroys a volume's disk, or may already have begun to.
func (insp *inspection) isReclaimed(volume *comparedKey, s side) bool {
	state := volume.on[s]
	if !state.LosesDiskWithClaim() {
		return false
	}
	alreadyReleased := state.Phase == "Released" || state.Phase == "Failed"
	return alreadyReleased || !insp.isHeldByClaim(volume, s)
}

// volumeRisk checks a volume that the restore writes, or that is bound to a claim after the restore.
func (insp *inspection) volumeRisk(volume *comparedKey) *diskRisk {
	live := volume.on[before]
	result := volume.on[after]

	unreadable := live.Unreadable() || result.Unreadable()
	if volume.written && unreadable {
		return &diskRisk{
			volume:    volume,
			problem:   "the restore writes this volume, which is encrypted at rest or unreadable",
			remedy:    "List other types in spec.options.onlyResources, or restore the whole control plane",
			uncertain: true,
		}
	}

	removesBoundVolume := volume.mayRemoveLiveObject() && live.ClaimUID != ""
	if removesBoundVolume && !insp.whole {
		return &diskRisk{
			volume:  volume,
			problem: "the restore deletes this volume, which is newer than the snapshot and names the disk",
			remedy:  "Set spec.options.addOnly, or delete the volume yourself first",
		}
	}

	if !result.LosesDiskWithClaim() {
		return nil
	}
	problem, uncertain := insp.releaseProblem(volume, insp.claimOf(volume, after))
	if problem == "" {
		return nil
	}

	risk := reclaimRisk(volume, problem, uncertain)
	if volume.written {
		risk.remedy = snapshotRemedy
	}
	return risk
}

// reclaimRisk describes a volume that is released after the restore, and whose reclaim policy then destroys its disk.
func reclaimRisk(volume *comparedKey, problem string, uncertain bool) *diskRisk {
	return &diskRisk{
		volume:    volume,
		problem:   fmt.Sprintf("its reclaim policy is %s, and %s", volume.on[after].ReclaimPolicy, problem),
		remedy:    retainRemedy,
		uncertain: uncertain,
	}
}

// releaseProblem says why the restore makes Kubernetes release a volume. It returns "" if the restore does not.
func (insp *inspection) releaseProblem(volume, claim *comparedKey) (problem string, uncertain bool) {
	reclaimedNow := insp.isReclaimed(volume, before)

	if !volume.written && !claim.written {
		if reclaimedNow {
			return "", false
		}
		// The restore may still remove an owner of the claim.
		const bindingRestored = false
		return insp.claimDeletionProblem(claim, bindingRestored)
	}

	itsClaim := "its claim " + kube.Printable(volume.on[after].Claim)
	if claim.on[before].Unreadable() || claim.on[after].Unreadable() {
		return itsClaim + " is encrypted at rest or unreadable", true
	}

	if insp.isHeldByClaim(volume, after) {
		if reclaimedNow || insp.isReclaimed(volume, after) {
			return "it is released, so the disk may be deleted although " + itsClaim + " returns", false
		}
		const bindingRestored = true
		return insp.claimDeletionProblem(claim, bindingRestored)
	}

	// No claim holds the volume after the restore. That is not the restore's doing if the volume has already lost the
	// same claim.
	if reclaimedNow && volume.on[before].ClaimUID == volume.on[after].ClaimUID {
		return "", false
	}

	const addOnlyHint = " (spec.options.addOnly would keep it)"
	switch {
	case claim.written && claim.on[after] == nil:
		return "the restore deletes " + itsClaim + ", which is newer than the snapshot" + addOnlyHint, false
	case claim.written && !volume.written:
		return "the restore replaces " + itsClaim + " with an earlier one" + addOnlyHint, false
	}
	return itsClaim + " is gone, recreated or bound to another volume", false
}

// claimRisk checks the two cases in which only the claim shows the binding, so that volumeRisk misses it. Either the
// volume is unreadable, or it is still available and the claim is going to bind it.
//
// An unreadable claim does not show its volume either. It is assumed to belong to opaqueVolume, which is the first
// unreadable volume, or nil if there is none.
func (insp *inspection) claimRisk(claim, opaqueVolume *comparedKey) *diskRisk {
	liveVolume := insp.volumeOf(claim.on[before], opaqueVolume)
	if liveVolume.on[after].Unreadable() && claim.mayRemoveLiveObject() {
		return opaqueVolumeRisk(liveVolume, claim)
	}

	volume := insp.volumeOf(claim.on[after], opaqueVolume)
	result := volume.on[after]
	if result == nil {
		return nil
	}

	problem, uncertain := insp.claimDeletionProblem(claim, claim.written)
	if problem == "" {
		return nil
	}
	if result.Opaque {
		return opaqueVolumeRisk(volume, claim)
	}

	isAvailable := result.ClaimUID == ""
	if isAvailable && result.HasDestructivePolicy() {
		return reclaimRisk(volume, problem, uncertain)
	}
	return nil
}

// volumeOf returns the key of the volume that a claim names, or opaqueVolume for an unreadable claim. It returns an
// empty comparedKey if there is no such volume.
func (insp *inspection) volumeOf(claim *kube.Object, opaqueVolume *comparedKey) *comparedKey {
	if claim == nil {
		return &comparedKey{}
	}
	if claim.Opaque {
		return cmp.Or(opaqueVolume, &comparedKey{})
	}
	return insp.lookUp(kube.Volumes, claim.VolumeName)
}

// opaqueVolumeRisk describes the risk that the restore deletes the claim of an unreadable volume.
func opaqueVolumeRisk(volume, claim *comparedKey) *diskRisk {
	return &diskRisk{
		volume: volume,
		problem: "it is encrypted at rest or unreadable, and the restore may delete its claim " +
			kube.Printable(claim.Path()),
		remedy: "Set spec.options.addOnly, list other types in spec.options.onlyResources, " +
			"or restore the whole control plane",
		uncertain: true,
	}
}
