package selection

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// maxMemory limits the bytes that one inspection keeps. That is enough for about 500,000 objects.
const maxMemory = 64 << 20

const (
	// entryBytes estimates the memory of an entry in a map or list, without its strings. The estimates are rough, and
	// use a multiple of it where an entry also keeps a struct in memory.
	entryBytes = 150
	// nodeIDBytes estimates the memory of a nodeID in a list, including the spare capacity of that list.
	nodeIDBytes = 16
)

// Findings are what Kubernetes would make of a restore.
type Findings struct {
	// Refusal is set if the restore must not be written.
	Refusal *checkpoint.Refusal
	// Displaced is the less urgent refusal, if there are two. It still applies if the user accepts the risk that
	// Refusal describes.
	Displaced *checkpoint.Refusal
	// Hazard says why an undelete is unsafe while API servers run. It is empty if the undelete is safe.
	Hazard string

	// Needs are what the restored objects refer to outside the selection. The unmet needs come first.
	Needs []checkpoint.Need
	// UnlistedNeeds counts the needs that exceed the limit of that list.
	UnlistedNeeds int
	// Warnings are sentences without a period.
	Warnings []string
	// Incomplete is true if the inspection has given up at its memory limit.
	Incomplete bool

	// Left has the withheld keys. They are selected and differ, but must not be written.
	Left map[string]bool
	// Values has the values that must be written in place of the snapshot's values, by key.
	Values map[string][]byte
	// Remainder is what an undelete does not bring back.
	Remainder checkpoint.Remainder

	// doomed are the volumes that lose their disks whatever the restore does. It is set only for a whole restore.
	doomed []doomedVolume
}

// inspection collects what the checks need, in one pass over all keys. readKey compares each key, the planner decides
// whether it is withheld, and recordKey keeps the facts about it. conclude then runs the checks.
type inspection struct {
	*Filter
	graph *ownerGraph
	// memory estimates the bytes that the inspection keeps besides the graph. The inspection gives up when the two
	// together exceed maxMemory.
	memory int

	// objects has all keys of the few resources that the checks look up, by resource and path.
	objects map[string]map[string]*comparedKey
	// filledNamespaces are the namespaces in which the restore creates or updates an object. reducedNamespaces are the
	// namespaces in which it may remove an owner. In both sets, "" stands for the cluster-scoped objects.
	filledNamespaces  map[string]bool
	reducedNamespaces map[string]bool
	// opaqueObjects has the opaque objects that are not written, by namespace.
	opaqueObjects map[string][]nodeID
	// setAutoscalers has the autoscalers of StatefulSets, by the path of the StatefulSet.
	setAutoscalers map[string]*comparedKey
	// customObjects has the custom objects that exist after the restore, by resource.
	customObjects map[string][]nodeID
	// storedVersions has the versions in which unwritten custom objects are stored, each with the path of one example.
	storedVersions map[storedVersion]string
	// terminatingNow has the objects that are being deleted before the restore.
	terminatingNow map[nodeID]kube.Ref
	// undeletedIsTerminating is true if the object of an undelete is still being deleted.
	undeletedIsTerminating bool

	// effects has the objects that each warning is about, by the text of the warning.
	effects map[string]*effect
	// withheldKeys, adjustedValues and remainder become Left, Values and Remainder in the Findings.
	withheldKeys   map[string]bool
	adjustedValues map[string][]byte
	remainder      checkpoint.Remainder

	planner
	needsCollector
	undeleteChecks
	remainderCollector
}

func newInspection(f *Filter) *inspection {
	return &inspection{
		Filter: f,
		graph:  newOwnerGraph(),
		objects: map[string]map[string]*comparedKey{
			kube.Namespaces:   {},
			kube.Volumes:      {},
			kube.Claims:       {},
			kube.Definitions:  {},
			kube.Services:     {},
			kube.StatefulSets: {},
		},
		filledNamespaces:  map[string]bool{},
		reducedNamespaces: map[string]bool{},
		opaqueObjects:     map[string][]nodeID{},
		setAutoscalers:    map[string]*comparedKey{},
		customObjects:     map[string][]nodeID{},
		storedVersions:    map[storedVersion]string{},
		terminatingNow:    map[nodeID]kube.Ref{},
		effects:           map[string]*effect{},
		withheldKeys:      map[string]bool{},
		adjustedValues:    map[string][]byte{},
		planner:           newPlanner(),
		needsCollector:    newNeedsCollector(),
		returningUIDs:     map[string]bool{},
	}
}

// InspectReplace checks a control plane whose keys are all replaced. Its findings withhold no key. It calls deleted for
// each key that only the running etcd has.
func InspectReplace(
	prefix string, snapshot, live iter.Seq2[keyspace.Entry, error], deleted func(keyspace.Entry),
) (Findings, error) {
	f := &Filter{prefix: prefix, whole: true, methodReplace: true}
	writesAll := func(change keyspace.Change) bool {
		if change.Verdict == keyspace.Vanishes {
			deleted(change.Now)
		}
		return true
	}
	return f.Inspect(snapshot, live, writesAll)
}

// Inspect compares all keys of the snapshot with all live keys. The function writes reports whether the restore would
// write a key if that key differed.
func (f *Filter) Inspect(
	snapshot, live iter.Seq2[keyspace.Entry, error], writes func(keyspace.Change) bool,
) (Findings, error) {
	return f.inspect(snapshot, live, writes, maxMemory)
}

func (f *Filter) inspect(
	snapshot, live iter.Seq2[keyspace.Entry, error], writes func(keyspace.Change) bool, memoryLimit int,
) (Findings, error) {
	insp := newInspection(f)

	for change, err := range f.InspectedKeys(snapshot, live) {
		if err != nil {
			return Findings{}, err
		}
		if err := insp.readKey(change, writes(change)); err != nil {
			return Findings{}, err
		}
		if insp.memory+insp.graph.bytes() > memoryLimit {
			return f.uncheckedFindings(), nil
		}
	}

	insp.decidePending()
	insp.markOpaqueObjectsUnknown()
	insp.markObjectsOfTerminatingDefinitions()
	return insp.conclude(), nil
}

// InspectedKeys yields the keys that an inspection reads. The checks also need the keys that do not differ.
func (f *Filter) InspectedKeys(snapshot, live iter.Seq2[keyspace.Entry, error]) iter.Seq2[keyspace.Change, error] {
	neverSame := func(_, _ keyspace.Entry) (bool, error) { return false, nil }
	return func(yield func(keyspace.Change, error) bool) {
		for change, err := range keyspace.Compare(snapshot, live, neverSame) {
			// The runtime state of API servers is not data, and is never restored.
			isRuntimeState := err == nil && keyspace.OfServers(f.relativeKey(change.Key))
			if !isRuntimeState && !yield(change, err) {
				return
			}
		}
	}
}

// uncheckedFindings are the findings for a control plane that exceeds the memory limit. A whole restore gets only a
// warning here, because the caller knows whether the user accepts the risk.
func (f *Filter) uncheckedFindings() Findings {
	if f.whole {
		const warning = "there are too many objects to check what Kubernetes does after the restore"
		return Findings{Warnings: []string{warning}, Incomplete: true}
	}
	return Findings{Refusal: refuseTooManyObjects(), Incomplete: true}
}

// recordKey keeps what the checks need to know about a key. The planner calls it once the key's result is final.
func (insp *inspection) recordKey(c *comparedKey) {
	insp.graph.add(c)
	insp.noteTerminating(c)
	if insp.Undeletes() {
		insp.checkUndelete(c)
		insp.collectRemainder(c)
	}

	insp.keepForLookup(c)
	if c.written {
		insp.noteEffects(c)
	}
	if c.mayRemoveOwner() {
		insp.addToSet(insp.reducedNamespaces, c.Namespace)
	}

	if c.on[after] != nil {
		insp.recordResult(c)
	}
}

// keepForLookup adds a key to insp.objects, if the checks look up the objects of its resource.
func (insp *inspection) keepForLookup(c *comparedKey) {
	byPath := insp.objects[c.Resource]
	if byPath == nil {
		return
	}

	path := c.Path()
	byPath[path] = c
	insp.memory += 2*(entryBytes+len(path)) + c.on[before].Size() + c.inSnapshot.Size()
	if c.written {
		insp.memory += c.on[after].Size()
	}
}

// recordResult keeps the facts about an object that exists after the restore.
func (insp *inspection) recordResult(c *comparedKey) {
	result := c.on[after]
	if c.written {
		insp.addToSet(insp.filledNamespaces, c.HomeNamespace())
	} else if result.Opaque {
		insp.noteOpaqueObject(c)
	}

	if result.ScaledSetName != "" {
		insp.setAutoscalers[c.Namespace+"/"+result.ScaledSetName] = c
		insp.memory += entryBytes + 2*result.Size()
	}

	if kube.HasGroup(c.Resource) {
		insp.addToSet(insp.nonEmpty, c.Resource)
		insp.noteStoredVersion(c)
		insp.customObjects[c.Resource] = append(insp.customObjects[c.Resource], insp.graph.idOf(c.Ref, result))
		insp.memory += nodeIDBytes
	}

	if !insp.whole {
		insp.collectNeeds(c)
	}
}

func (insp *inspection) noteOpaqueObject(c *comparedKey) {
	ids := insp.opaqueObjects[c.Namespace]
	if ids == nil {
		// The name of the namespace is a substring of the object's key, and keeps that whole key in memory.
		insp.memory += entryBytes + kube.MaxKey
	}
	insp.opaqueObjects[c.Namespace] = append(ids, insp.graph.idOf(c.Ref, c.on[after]))
	insp.memory += nodeIDBytes
}

// addToSet adds a name to one of the inspection's sets, and counts its memory.
func (insp *inspection) addToSet(set map[string]bool, name string) {
	if !set[name] {
		set[strings.Clone(name)] = true
		insp.memory += entryBytes + len(name)
	}
}

// adjustValue makes the restore write another value than the one in the snapshot.
func (insp *inspection) adjustValue(key string, value []byte) {
	insp.adjustedValues[key] = value
	insp.memory += entryBytes + len(key) + len(value)
}

// lookUp returns the key of a resource with a path. For a key that neither side has, it returns an empty comparedKey.
func (insp *inspection) lookUp(resource, path string) *comparedKey {
	if c := insp.objects[resource][path]; c != nil {
		return c
	}
	return &comparedKey{}
}

// sortedKeys returns the keys of a resource in the order of their paths.
func (insp *inspection) sortedKeys(resource string) []*comparedKey {
	byPath := insp.objects[resource]
	var sorted []*comparedKey
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		sorted = append(sorted, byPath[path])
	}
	return sorted
}

// markOpaqueObjectsUnknown marks the opaque objects that may be garbage-collected after the restore. Their owners are
// hidden, but an owner is always in the same namespace or cluster-scoped. So an object is at risk if the restore may
// remove any owner in one of those two places.
func (insp *inspection) markOpaqueObjectsUnknown() {
	for namespace, ids := range insp.opaqueObjects {
		mayLoseOwner := insp.reducedNamespaces[namespace] || insp.reducedNamespaces[""]
		if !mayLoseOwner {
			continue
		}
		for _, id := range ids {
			insp.graph.find(after, id).on[after].ownOutcome = unknown
		}
	}
}

// markObjectsOfTerminatingDefinitions handles the CRDs that the restore writes with a deletionTimestamp. It marks their
// objects as deleted, because Kubernetes deletes them with the CRD.
func (insp *inspection) markObjectsOfTerminatingDefinitions() {
	for resource, definition := range insp.objects[kube.Definitions] {
		if !definition.resumesDeletion() {
			continue
		}
		for _, id := range insp.customObjects[resource] {
			insp.graph.find(after, id).on[after].ownOutcome = deleted
		}
	}
}

// conclude runs the checks, after all keys are recorded.
func (insp *inspection) conclude() Findings {
	var findings Findings
	if insp.whole {
		findings = insp.checkWholeRestore()
	} else {
		findings = insp.checkPartialRestore()
	}

	findings.Left = insp.withheldKeys
	findings.Values = insp.adjustedValues
	findings.Warnings = append(findings.Warnings, insp.effectWarnings()...)
	return findings
}

// checkWholeRestore refuses only the loss of a disk that exists now, because a whole restore is the last resort. Any
// other risk to a disk is a warning.
func (insp *inspection) checkWholeRestore() Findings {
	findings := Findings{doomed: insp.doomedVolumes()}

	findings.Refusal = insp.checkDisks(existingDisks)
	if findings.Refusal != nil {
		return findings
	}

	if risk := insp.checkDisks(allDisks); risk != nil {
		findings.Warnings = []string{risk.Message}
	}
	return findings
}

// checkPartialRestore runs all checks of a partial restore or an undelete.
func (insp *inspection) checkPartialRestore() Findings {
	findings := insp.findNeeds()
	if insp.Undeletes() {
		insp.concludeUndelete()
	}

	findings.Refusal = cmp.Or(
		insp.checkNamespaces(),
		insp.undeleteRefusal,
		insp.checkTerminatingDefinitions(),
		insp.checkStoredVersions(),
		insp.checkDisks(allDisks),
	)
	findings.Hazard = insp.hazard
	findings.Remainder = insp.remainder

	if urgent := insp.checkUnfinishedDeletions(); urgent != nil {
		findings.Displaced = findings.Refusal
		findings.Refusal = urgent
	}
	return findings
}
