package selection

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxNeeds limits the needs that a report lists.
const maxNeeds = 100

// notListed is the state of a need that is not worth listing: an address that is free, or an object that the selection
// itself provides.
const notListed = ""

// need identifies something that a restored object refers to: an owner, a CRD, a volume, a cluster IP or a node port.
type need struct {
	// needType is one of the types of checkpoint.Need.
	needType string
	name     string

	// owner and namespace are set for an owner. They are the reference, and the namespace of the object that has it.
	owner     kube.Owner
	namespace string
	// version is set for a CRD. It is the version in which the restored object is stored.
	version string
	// ClaimUID is set for a volume. It identifies the restored claim that names the volume.
	claimUID string
}

// neededBy describes the restored objects that have the same need.
type neededBy struct {
	// first is the name of the first such object, and others counts the rest.
	first  string
	others int
}

// needsCollector is the part of an inspection that collects what the restored objects refer to, and what the other
// objects provide or occupy.
type needsCollector struct {
	needs map[need]*neededBy
	// addressHolders has the path of the unwritten Service that holds each cluster IP and node port.
	addressHolders map[need]string
	// hasOpaqueServices is true if an unwritten Service is unreadable, so that it may hold any address.
	hasOpaqueServices bool
	// uncheckedResources are the resources of the restored objects whose needs are unknown, because they are opaque.
	uncheckedResources map[string]bool
	// nonEmpty has the custom resources and the namespaces that have objects after the restore. The entry for a
	// namespace comes from nonEmptyNamespaceEntry.
	nonEmpty map[string]bool
}

func newNeedsCollector() needsCollector {
	return needsCollector{
		needs:              map[need]*neededBy{},
		addressHolders:     map[need]string{},
		uncheckedResources: map[string]bool{},
		nonEmpty:           map[string]bool{},
	}
}

// nonEmptyNamespaceEntry returns the entry of a namespace in nonEmpty, which cannot collide with a resource.
func nonEmptyNamespaceEntry(name string) string {
	return kube.Namespaces + " " + name
}

// addressesOf returns the cluster IPs and node ports of a Service.
func addressesOf(service *kube.Object) []need {
	var addresses []need
	for _, ip := range service.ClusterIPs {
		addresses = append(addresses, need{needType: checkpoint.NeedServiceIP, name: ip})
	}
	for _, port := range service.NodePorts {
		addresses = append(addresses, need{needType: checkpoint.NeedNodePort, name: port})
	}
	return addresses
}

// collectNeeds records an object that exists after the restore.
func (insp *inspection) collectNeeds(c *comparedKey) {
	insp.addToSet(insp.nonEmpty, nonEmptyNamespaceEntry(c.Namespace))
	if c.written {
		insp.addNeedsOf(c)
	} else {
		insp.noteHeldAddresses(c)
	}
}

// noteHeldAddresses records the addresses that an unwritten Service occupies.
func (insp *inspection) noteHeldAddresses(c *comparedKey) {
	result := c.on[after]
	if result.Opaque && c.Resource == kube.Services {
		insp.hasOpaqueServices = true
	}

	for _, address := range addressesOf(result) {
		insp.addressHolders[address] = c.Path()
		insp.memory += 2*entryBytes + len(address.name) + len(c.Path())
	}
}

// addNeedsOf records everything that a written object refers to.
func (insp *inspection) addNeedsOf(c *comparedKey) {
	result := c.on[after]
	if result.Opaque {
		insp.addToSet(insp.uncheckedResources, c.Resource)
	}

	for _, reference := range result.Owners {
		insp.addNeed(c, need{
			needType:  checkpoint.NeedOwner,
			name:      reference.Kind + " " + reference.Name,
			owner:     reference,
			namespace: c.Namespace,
		})
	}

	for _, address := range addressesOf(result) {
		insp.addNeed(c, address)
	}

	if kube.IsCustom(c.Resource) {
		// For the empty APIVersion of an opaque object, path.Base returns a dot.
		version := strings.TrimPrefix(path.Base(result.APIVersion), ".")
		insp.addNeed(c, need{needType: checkpoint.NeedDefinition, name: c.Resource, version: version})
	}

	if result.VolumeName != "" {
		insp.addNeed(c, need{needType: checkpoint.NeedVolume, name: result.VolumeName, claimUID: result.UID})
	}
}

func (insp *inspection) addNeed(c *comparedKey, n need) {
	name := c.String()
	if known := insp.needs[n]; known != nil {
		// One object can have the same need twice, as a Service has with clusterIP and ClusterIPs.
		if known.first != name {
			known.others++
		}
		return
	}

	insp.needs[n] = &neededBy{first: name}
	insp.memory += 4*entryBytes + len(name) + 2*len(n.name)
	insp.memory += len(n.owner.UID) + len(n.namespace) + len(n.version) + len(n.claimUID)
}

// findNeeds returns Findings with the needs, and with the warnings about the objects outside the selection.
func (insp *inspection) findNeeds() Findings {
	var all []checkpoint.Need
	for n, dependents := range insp.needs {
		state, takenBy := insp.stateOf(n)
		if state == notListed {
			continue
		}
		// No API server serves a custom object without its CRD, so that object is not back.
		isUnserved := n.needType == checkpoint.NeedDefinition && isMissingOrTerminating(state)
		if isUnserved && insp.Undeletes() {
			insp.remainder.Incomplete = true
		}
		all = append(all, checkpoint.Need{
			Type:     n.needType,
			Name:     n.name,
			UID:      n.owner.UID,
			Version:  n.version,
			State:    state,
			TakenBy:  takenBy,
			NeededBy: dependents.first,
			Others:   dependents.others,
		})
	}
	slices.SortFunc(all, compareNeeds)

	listed := slices.Clone(all[:min(len(all), maxNeeds)])
	for i := range listed {
		makePrintable(&listed[i])
	}
	return Findings{
		Needs:         listed,
		UnlistedNeeds: len(all) - len(listed),
		Warnings:      append(insp.needWarnings(all), insp.sideEffectWarnings()...),
	}
}

// compareNeeds puts the unmet needs first, so that they are listed even if there are too many needs.
func compareNeeds(a, b checkpoint.Need) int {
	aIsMet := a.State == checkpoint.NeedPresent
	bIsMet := b.State == checkpoint.NeedPresent
	switch {
	case !aIsMet && bIsMet:
		return -1
	case aIsMet && !bIsMet:
		return 1
	}
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name), cmp.Compare(a.NeededBy, b.NeededBy))
}

// makePrintable escapes the fields of a need that come from a tenant's objects.
func makePrintable(n *checkpoint.Need) {
	n.Name = kube.Printable(n.Name)
	n.UID = kube.Printable(n.UID)
	n.Version = kube.Printable(n.Version)
	n.TakenBy = kube.Printable(n.TakenBy)
	n.NeededBy = kube.Printable(n.NeededBy)
}

// stateOf returns the state of a need after the restore, or notListed. For NeedTaken, it also names the holder.
func (insp *inspection) stateOf(n need) (state, takenBy string) {
	switch n.needType {
	case checkpoint.NeedOwner:
		return insp.ownerState(n), ""
	case checkpoint.NeedDefinition:
		return insp.definitionState(n), ""
	case checkpoint.NeedVolume:
		return insp.volumeState(n)
	default:
		return insp.addressState(n)
	}
}

// isMissingOrTerminating reports whether the state of a need says that its object is missing or being deleted.
func isMissingOrTerminating(state string) bool {
	return state == checkpoint.NeedMissing || state == checkpoint.NeedTerminating
}

// stateOfPresent returns the state of a need whose object is present. Only an object outside the selection is listed.
func stateOfPresent(inSelection bool) string {
	if inSelection {
		return notListed
	}
	return checkpoint.NeedPresent
}

func (insp *inspection) ownerState(n need) string {
	owner := insp.graph.findOwner(after, insp.graph.edgeTo(n.namespace, n.owner))
	if owner == nil {
		return checkpoint.NeedMissing
	}
	if owner.written {
		return notListed
	}

	// An opaque owner has only matched by its name. Its UID is known to be right only if the owner equals the snapshot.
	// A selected owner that is not written does, unless addOnly has prevented the write.
	equalsSnapshot := owner.selected && !insp.addOnly
	if owner.opaque && !equalsSnapshot {
		return checkpoint.NeedUnknown
	}

	if insp.graph.nodeOutcome(owner, after, 0) == deleted {
		return checkpoint.NeedTerminating
	}
	return stateOfPresent(owner.selected)
}

func (insp *inspection) definitionState(n need) string {
	c := insp.lookUp(kube.Definitions, n.name)
	definition := c.on[after]
	switch {
	case definition == nil:
		return checkpoint.NeedMissing
	case definition.Opaque:
		return checkpoint.NeedUnknown
	case definition.Terminating():
		return checkpoint.NeedTerminating
	}
	return stateOfPresent(c.selected)
}

// volumeState follows syncBoundClaim in Kubernetes' PersistentVolume controller.
func (insp *inspection) volumeState(n need) (state, takenBy string) {
	c := insp.lookUp(kube.Volumes, n.name)
	volume := c.on[after]
	switch {
	case volume == nil:
		return checkpoint.NeedMissing, ""
	case volume.Opaque:
		return checkpoint.NeedUnknown, ""
	case volume.Claim != kube.NoClaim && volume.ClaimUID != n.claimUID:
		return checkpoint.NeedTaken, "another claim, " + volume.Claim
	case volume.Terminating():
		return checkpoint.NeedTerminating, ""
	}
	return stateOfPresent(c.selected), ""
}

func (insp *inspection) addressState(n need) (state, takenBy string) {
	if holder := insp.addressHolders[n]; holder != "" {
		return checkpoint.NeedTaken, "Service " + holder
	}
	if insp.hasOpaqueServices {
		return checkpoint.NeedUnknown, ""
	}
	return notListed, ""
}

// unmetNeedWarnings has the warning for each type of unmet need. Each format takes the list of those needs.
var unmetNeedWarnings = []struct{ needType, format string }{
	{
		needType: checkpoint.NeedOwner,
		format: "restored objects are garbage-collected unless they have another owner, " +
			"because these owners are gone, recreated or being deleted: %s. " +
			"Restore the owners first, or in the same selection",
	},
	{
		needType: checkpoint.NeedDefinition,
		format: "restored objects cannot be read, or are deleted again, " +
			"because their CRDs are missing or being deleted: %s. Restore or install the CRDs first",
	},
	{
		needType: checkpoint.NeedVolume,
		format: "restored claims are Lost or will be, " +
			"because their PersistentVolumes are gone, being deleted or bound to another claim: %s. " +
			"A restore does not bring back the data on a disk. To start with an empty one, " +
			"delete the claim and its Pod, and create the claim again unless a StatefulSet does",
	},
	{
		needType: checkpoint.NeedServiceIP,
		format: "other Services now have these cluster IPs: %s. " +
			"Recreate the restored Services, which then get new ones",
	},
	{
		needType: checkpoint.NeedNodePort,
		format:   "other Services now have these node ports: %s. Recreate the restored Services with other ports",
	},
}

// needWarnings returns one warning for each type of unmet need, and one for the needs whose state is unknown.
func (insp *inspection) needWarnings(all []checkpoint.Need) []string {
	unmetByType := map[string][]string{}
	var unknownNeeds []string
	for _, n := range all {
		if n.State == checkpoint.NeedPresent {
			continue
		}
		name := n.Name + " for " + n.NeededBy
		if n.State == checkpoint.NeedUnknown {
			unknownNeeds = append(unknownNeeds, name)
		} else {
			unmetByType[n.Type] = append(unmetByType[n.Type], name)
		}
	}

	var warnings []string
	for _, warning := range unmetNeedWarnings {
		unmet := unmetByType[warning.needType]
		if len(unmet) == 0 {
			continue
		}

		format := warning.format
		isAddress := warning.needType == checkpoint.NeedServiceIP || warning.needType == checkpoint.NeedNodePort
		if isAddress && insp.Undeletes() {
			format = "other Services now have these addresses, so the restored ones get free ones instead: %s"
		}
		warnings = append(warnings, fmt.Sprintf(format, kube.JoinNames(unmet)))
	}

	if len(unknownNeeds) > 0 {
		warnings = append(warnings, fmt.Sprintf(
			"objects that are encrypted at rest or unreadable hide whether these are available: %s",
			kube.JoinNames(unknownNeeds)))
	}
	return warnings
}

// sideEffectWarnings warns about restored objects that could not be checked. It also warns about unselected objects
// that lose their owner, their Namespace or their CRD.
func (insp *inspection) sideEffectWarnings() []string {
	var warnings []string
	if len(insp.uncheckedResources) > 0 {
		warnings = append(warnings, fmt.Sprintf(
			"restored %s are encrypted at rest or unreadable, so their owners and other needs were not checked",
			kube.JoinNames(slices.Sorted(maps.Keys(insp.uncheckedResources)))))
	}

	if orphaned := insp.graph.countOrphaned(); orphaned > 0 {
		warnings = append(warnings,
			"Kubernetes will garbage-collect "+text.Count(orphaned, "more object")+" whose owners the restore removes")
	}

	if names := insp.deletedWithoutContents(); len(names) > 0 {
		warnings = append(warnings,
			"the restore deletes newer Namespaces or CRDs, but not their objects, which stay in etcd: "+
				kube.JoinNames(names)+". Delete them yourself first, or set spec.options.addOnly")
	}
	return warnings
}

// deletedWithoutContents names the Namespaces and CRDs that the restore deletes while their objects stay.
func (insp *inspection) deletedWithoutContents() []string {
	var names []string
	for _, c := range slices.Concat(insp.sortedKeys(kube.Namespaces), insp.sortedKeys(kube.Definitions)) {
		entry := c.Name
		if c.IsNamespace() {
			entry = nonEmptyNamespaceEntry(c.Name)
		}

		isDeleted := c.written && c.on[after] == nil
		if isDeleted && insp.nonEmpty[entry] {
			names = append(names, c.Name)
		}
	}
	return names
}
