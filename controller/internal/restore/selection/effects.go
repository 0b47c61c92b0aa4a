package selection

import (
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// These warnings describe what happens to objects after a restore. Each is followed by a list of objects.
const (
	warnLeft = "left as they are now, because they were replaced or have run since, or their address is taken"

	warnJobs     = "these Jobs are unfinished in the snapshot, and will run again"
	warnJobPods  = "these Pods had not finished, and do not return. Their Jobs, if present, start new ones"
	warnSkipped  = "these recreated CronJobs skip the runs that were due before the restore"
	warnRepeated = "these CronJobs may repeat their last run"

	warnAttached   = "these return to their earlier state, although the disks may be attached elsewhere now"
	warnRecreated  = "these recreated objects may refer to webhook servers or devices that are gone"
	warnFinalizers = "these are deleted without running their finalizers, " +
		"so load balancers, disks and other external resources may remain"
	warnLoadBalancer = "these recreated Services show their old external address until they get a new load balancer, " +
		"which may have another one"

	warnDeletion    = "these are being deleted in the snapshot, so Kubernetes deletes them with all their objects"
	warnTerminating = "these are being deleted in the snapshot, so Kubernetes deletes them again. " +
		"Restore an earlier state for them"
	warnDeletionUnknown = "these are encrypted, so they may be Terminating in the snapshot, and Kubernetes would " +
		"delete them again. Make sure that the restored state is from before their deletion was requested"

	warnVersionForgotten = "these CRDs return without a version in status.storedVersions that current objects have. " +
		listVersionRemedy + ". Do that after the restore"

	warnHelmStatus = "these Helm records are encrypted, so their status is unknown. " +
		"If 'helm status RELEASE -n NAMESPACE' shows uninstalling or uninstalled, " +
		"run 'helm rollback RELEASE REVISION -n NAMESPACE' with the revision that it shows"
)

// listVersionRemedy makes Kubernetes keep a version in a CRD until its objects are migrated.
const listVersionRemedy = "Without that version, lists of the type fail in all namespaces. " +
	"Wait until no StorageVersionMigration of the type runs. " +
	"If the version is gone from spec.versions, add it with its previous schema and conversion. " +
	"In any case, run in the control plane: " +
	`kubectl patch crd TYPE --subresource=status --type=json ` +
	`-p '[{"op":"add","path":"/status/storedVersions/-","value":"VERSION"}]'`

// migrateAgainRemedy lets the CRD's author remove the version later. Kubernetes refuses that while it is listed.
const migrateAgainRemedy = "Before the CRD's next upgrade, migrate the objects to its storage version"

// These warnings are followed by a list of objects that a partial restore or an undelete does not bring back.
const (
	warnVersionUnlisted = "these are left out, because their version is not in status.storedVersions of their CRD. " +
		listVersionRemedy + ". Then undelete them, or repeat the partial restore. " + migrateAgainRemedy
	warnLeftTerminating = "these are left out, because they were already being deleted. " +
		"Undelete each of them that you need"
	warnLeftWithOwner    = "these are left out with their owner"
	warnNamespaceGone    = "these are left out, because their namespace is gone or being deleted. Undelete it first"
	warnStillTerminating = "these still exist and are being deleted, so they cannot be created. " +
		"Remove their finalizers, and undelete each of them when it is gone"
	warnDependentsOutside = "these were deleted with their owner, but do not return, " +
		"because they are outside its namespace. A partial restore creates them"
	warnReplaced = "these do not return, because other objects have their names now. " +
		"A restore of their namespace puts the old ones back"
	warnReleased = "these volumes are released, because another claim has the name of theirs. " +
		"They are bound again once the old claim is restored"
)

// maxListedBytes limits the bytes of the names in one warning.
const maxListedBytes = 1500

// effect collects the objects that one warning is about.
type effect struct {
	// count includes the objects whose names did not fit.
	count     int
	names     []string
	nameBytes int
}

// warn adds the object of a key to the list that follows a warning.
func (insp *inspection) warn(warning string, c *comparedKey) {
	insp.warnByName(warning, kube.Printable(c.String()))
}

// warnByName adds a printable name to the list that follows a warning.
func (insp *inspection) warnByName(warning, name string) {
	e := insp.effects[warning]
	if e == nil {
		e = &effect{}
		insp.effects[warning] = e
	}
	e.count++

	if e.nameBytes+len(name) <= maxListedBytes {
		e.names = append(e.names, name)
		e.nameBytes += len(name)
	}
}

// warnNotReturning warns about an object of the snapshot that the user expects back. The restore then counts as
// incomplete, unless controllers generate such objects anyway.
func (insp *inspection) warnNotReturning(warning string, c *comparedKey) {
	insp.warn(warning, c)
	if !kube.IsGenerated(c.Resource) {
		insp.remainder.Incomplete = true
	}
}

// noteEffects warns about what Kubernetes does, or fails to do, once a key is written.
func (insp *inspection) noteEffects(c *comparedKey) {
	live := c.on[before]
	result := c.on[after]
	removesLiveObject := live != nil && !c.sameObject()
	createsObject := result != nil && !c.sameObject()

	skipsFinalizers := removesLiveObject && live.HasFinalizers
	if skipsFinalizers && c.Resource != kube.Pods {
		insp.warn(warnFinalizers, c)
	}
	if createsObject && result.IsLoadBalancer {
		insp.warn(warnLoadBalancer, c)
	}

	// The search for a deletion cannot see Helm's mark in an encrypted record, so it may choose or suggest a state in
	// which the uninstall had begun.
	createsEncryptedRelease := createsObject && result.Opaque && kube.IsHelmRelease(c.Ref)
	if createsEncryptedRelease && !insp.whole {
		insp.warn(warnHelmStatus, c)
	}

	deletesOtherObjects := c.IsNamespace() || c.Resource == kube.Definitions
	if deletesOtherObjects && createsObject && result.Opaque {
		insp.warn(warnDeletionUnknown, c)
	}
	if c.resumesDeletion() {
		if !insp.whole {
			insp.warn(warnTerminating, c)
		} else if deletesOtherObjects {
			insp.warn(warnDeletion, c)
		}
	}

	writesUnfinishedJob := c.Resource == kube.Jobs && result != nil && !result.Finished
	switch {
	case c.Resource == "volumeattachments":
		insp.warn(warnAttached, c)
	case writesUnfinishedJob:
		insp.warn(warnJobs, c)
	case createsObject && c.Treatment() == resources.Warned:
		insp.warn(warnRecreated, c)
	}
}

// effectWarnings returns the collected warnings in alphabetical order, each with its list of objects.
func (insp *inspection) effectWarnings() []string {
	var warnings []string
	for _, warning := range slices.Sorted(maps.Keys(insp.effects)) {
		e := insp.effects[warning]
		sentence := warning + ": " + strings.Join(e.names, ", ")
		if unlisted := e.count - len(e.names); unlisted > 0 {
			sentence += " and " + text.Count(unlisted, "other")
		}
		warnings = append(warnings, sentence)
	}
	return warnings
}
