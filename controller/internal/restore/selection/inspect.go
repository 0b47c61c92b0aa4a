package selection

import (
	"bytes"
	"cmp"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// maxMemory bounds what one inspection keeps. That is enough for about 500,000 objects.
const maxMemory = 64 << 20

// entryBytes estimates an entry of a map or list, without its strings.
const entryBytes = 150

// Findings are what Kubernetes would make of a restore.
type Findings struct {
	// Refusal is set if the restore must not be written.
	Refusal *checkpoint.Refusal
	// Displaced is the refusal that a more urgent Refusal has taken the place of. It applies if the user accepts that risk.
	Displaced *checkpoint.Refusal
	// Hazard is why an undelete is unsafe while API servers run, or "".
	Hazard string
	// Needs are sorted with the unmet ones first. UnlistedNeeds counts those beyond the limit.
	Needs         []checkpoint.Need
	UnlistedNeeds int
	// Warnings are sentences without a period.
	Warnings []string
	// Left has the keys that are selected and differ, but must not be written. Values replace those of the snapshot.
	Left   map[string]bool
	Values map[string][]byte
	// Remainder is what an undelete does not bring back.
	Remainder checkpoint.Remainder

	// doomed is set only for a whole restore.
	doomed []doomedVolume
}

// change is one key on both sides of the restore.
type change struct {
	ref
	// on has nil where the object does not exist. Both sides are the same unless the key is written.
	on                [2]*object
	key               string
	selected, written bool
	// differs is true if the key is not as in the snapshot now, and restored if it is written whenever it differs.
	differs, restored, decided bool
	// then is the object in the snapshot. It is set only for a Namespace, a CRD that differs, and any key that differs in an undelete.
	then *object
}

// removes reports whether the restore may take an owner away from other objects.
func (c *change) removes() bool {
	was, is := c.on[before], c.on[after]
	return c.written && was != nil &&
		(is == nil || is.opaque || is.uid != was.uid || is.terminating() || !slices.Equal(is.owners, was.owners))
}

// inspection collects what the checks need, in one pass over all keys.
type inspection struct {
	*Filter
	graph  *graph
	memory int
	// objects has the Namespaces, volumes, claims and CRDs, by resource and path.
	objects map[string]map[string]*change
	// filled are the namespaces in which the restore creates or updates something. reduced are those in which it removes something;
	// "" stands for cluster-scoped objects.
	filled, reduced map[string]bool
	// opaque has the IDs of the unchanged objects that cannot be read, by namespace.
	opaque map[string][]uint64
	// autoscaled has the autoscalers of StatefulSets, by the path of the set.
	autoscaled map[string]*change
	// custom has the IDs of the custom objects after the restore, by resource.
	custom   map[string][]uint64
	versions map[storedVersion]string // an object of each
	effects  map[string]*effect
	found    Findings
	// undeletedIsTerminating is true if the object of an undelete is still being deleted.
	undeletedIsTerminating bool
	// terminating has the objects that are being deleted now, by their IDs.
	terminating map[uint64]ref

	planner
	needs
	undeleteChecks
	remainders
}

// Inspect compares all keys of the snapshot with all live keys. writes reports whether the restore would write a key if it differed.
func (f *Filter) Inspect(then, now iter.Seq2[keyspace.Entry, error], writes func(keyspace.Change) bool) (Findings, error) {
	return f.inspect(then, now, writes, maxMemory)
}

func (f *Filter) inspect(then, now iter.Seq2[keyspace.Entry, error], writes func(keyspace.Change) bool, limit int) (Findings, error) {
	in := &inspection{
		Filter: f, graph: newGraph(), filled: map[string]bool{}, reduced: map[string]bool{}, opaque: map[string][]uint64{},
		objects:    map[string]map[string]*change{namespaces: {}, volumes: {}, claims: {}, definitions: {}, services: {}, statefulSets: {}},
		versions:   map[storedVersion]string{},
		autoscaled: map[string]*change{}, custom: map[string][]uint64{}, effects: map[string]*effect{},
		found: Findings{Left: map[string]bool{}, Values: map[string][]byte{}},
		planner: planner{
			byUID: map[string]*change{}, replaced: map[family]bool{}, withheld: map[string]bool{}, spared: map[string]bool{},
			ranges: map[string]bool{}, harmful: map[string]bool{},
		},
		needs:       newNeeds(),
		terminating: map[uint64]ref{},
		remainders:  remainders{returning: map[string]bool{}},
	}
	neverSame := func(_, _ keyspace.Entry) (bool, error) { return false, nil }
	for key, err := range keyspace.Compare(then, now, neverSame) {
		if err == nil && !keyspace.OfServers(key.Key[len(f.prefix):]) {
			err = in.read(key, writes(key))
		}
		if err != nil {
			return Findings{}, err
		}
		if in.memory+in.graph.bytes() > limit {
			if f.whole {
				return Findings{Warnings: []string{"there are too many objects to check what Kubernetes does after the restore"}}, nil
			}
			return Findings{Refusal: tooLarge()}, nil
		}
	}
	in.decideAll()
	in.doubtOpaqueObjects()
	in.condemnCustomObjects()
	return in.conclude(), nil
}

// conclude runs the checks. A whole restore is the last resort, so only the loss of an existing disk refuses it.
func (in *inspection) conclude() (found Findings) {
	if in.whole {
		found.doomed = in.doomedVolumes()
		if found.Refusal = in.checkDisks(true); found.Refusal == nil {
			if r := in.checkDisks(false); r != nil {
				found.Warnings = []string{r.Message}
			}
		}
	} else {
		found = in.findNeeds()
		in.concludeUndelete()
		found.Refusal = cmp.Or(in.checkNamespaces(), in.refusal, in.checkDefinitions(), in.checkVersions(), in.checkDisks(false))
		found.Hazard = in.hazard
		found.Remainder = in.found.Remainder
		if urgent := in.checkUnfinishedDeletions(); urgent != nil {
			found.Displaced = found.Refusal
			found.Refusal = urgent
		}
	}
	found.Left, found.Values, found.Warnings = in.found.Left, in.found.Values, append(found.Warnings, in.effectWarnings()...)
	return found
}

// condemnCustomObjects marks the objects whose CRD is being deleted after the restore.
func (in *inspection) condemnCustomObjects() {
	for name, c := range in.objects[definitions] {
		if !c.on[after].terminating() || c.on[before].terminating() {
			continue
		}
		for _, id := range in.custom[name] {
			in.graph.find(after, id).on[after].own = deleted
		}
	}
}

func tooLarge() *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionUnchecked, "the control plane has too many objects to check a partial restore. "+
		"Recreate single objects with 'kubectl cozy-etcd get', or restore the whole control plane")
}

// read decodes only the values that the control plane has before or after the restore, and those that change.then keeps.
func (in *inspection) read(key keyspace.Change, writes bool) (err error) {
	c := &change{ref: refOf(key.Key[len(in.prefix):]), restored: writes}
	c.selected = in.selects(c.ref)
	var then, now []byte
	if key.Verdict != keyspace.Appears {
		if now, err = key.Now.Value(); err != nil {
			return err
		}
		c.on[before] = decode(c.Resource, now)
	}
	if key.Verdict != keyspace.Vanishes {
		if then, err = key.Then.Value(); err != nil {
			return err
		}
	}
	if writes && c.Resource == jobs {
		then = in.restartDeadline(key.Key, then, now)
	}
	c.differs = key.Verdict != keyspace.Changes || !bytes.Equal(then, now)
	if c.written = writes && c.differs; c.written {
		c.key = string(key.Key)
	}
	differsInUndelete := c.differs && in.Undeletes()
	changedDefinition := c.differs && c.Resource == definitions && !in.whole
	keepsThen := c.isNamespace() || changedDefinition || differsInUndelete
	needsThen := c.written || keepsThen
	if key.Verdict != keyspace.Vanishes && needsThen {
		c.then = decode(c.Resource, then)
	}
	if c.on[after] = c.on[before]; c.written {
		c.on[after] = c.then
	}
	if !keepsThen {
		c.then = nil
	}
	if c.written && c.on[after] != nil && c.treatment() == resources.Scheduled {
		in.keepSchedule(c, then, now)
	}
	in.plan(c, key.Verdict != keyspace.Vanishes)
	return nil
}

func (in *inspection) keepSchedule(c *change, then, now []byte) {
	value := keepLastRun(then, now, c.sameObject(), time.Now())
	if in.replaces && c.sameObject() && bytes.Equal(value, then) {
		return
	}
	if value == nil || in.replaces {
		in.note(warnRepeated, c)
		return
	}
	in.found.Values[c.key], in.memory = value, in.memory+entryBytes+len(c.key)+len(value)
	if !c.sameObject() {
		in.note(warnSkipped, c)
	}
}

func (in *inspection) add(c *change) {
	in.graph.add(c)
	in.noteUnfinished(c)
	if in.Undeletes() {
		in.checkUndelete(c)
		in.collectRemainder(c)
	}
	is := c.on[after]
	if kept := in.objects[c.Resource]; kept != nil {
		kept[c.path()] = c
		in.memory += 2*(entryBytes+len(c.path())) + c.on[before].size() + c.then.size()
		if c.written {
			in.memory += is.size()
		}
	}
	if c.written {
		in.noteEffects(c)
	}
	if c.removes() {
		in.mark(in.reduced, c.Namespace)
	}
	switch {
	case is == nil:
		return
	case c.written:
		in.mark(in.filled, c.home())
	case is.opaque:
		if in.opaque[c.Namespace] == nil {
			in.memory += entryBytes + maxKey // the namespace is a part of its key
		}
		in.opaque[c.Namespace], in.memory = append(in.opaque[c.Namespace], in.graph.id(c.ref, is)), in.memory+16
	}
	if is.target != "" {
		in.autoscaled[c.Namespace+"/"+is.target], in.memory = c, in.memory+entryBytes+2*is.size()
	}
	if strings.Contains(c.Resource, ".") {
		in.mark(in.nonEmpty, c.Resource)
		in.noteVersion(c)
		in.custom[c.Resource], in.memory = append(in.custom[c.Resource], in.graph.id(c.ref, is)), in.memory+16
	}
	if !in.whole {
		in.collectNeeds(c)
	}
}

func (in *inspection) mark(set map[string]bool, name string) {
	if !set[name] {
		set[strings.Clone(name)] = true
		in.memory += entryBytes + len(name)
	}
}

// doubtOpaqueObjects marks the objects whose hidden owners the restore may remove. An owner is in its dependent's namespace, or in none.
func (in *inspection) doubtOpaqueObjects() {
	for namespace, ids := range in.opaque {
		if !in.reduced[namespace] && !in.reduced[""] {
			continue
		}
		for _, id := range ids {
			in.graph.find(after, id).on[after].own = unknown
		}
	}
}

// sorted returns the objects of a resource in the order of their paths.
func (in *inspection) sorted(resource string) (all []*change) {
	for _, path := range slices.Sorted(maps.Keys(in.objects[resource])) {
		all = append(all, in.objects[resource][path])
	}
	return all
}

func (in *inspection) checkNamespaces() *checkpoint.Refusal {
	for _, c := range in.sorted(namespaces) {
		named := slices.Contains(in.namespaces, c.name)
		if !named && !in.filled[c.name] {
			continue
		}
		if refusal := cmp.Or(refuseNamespaceThen(c.name, c.then), refuseNamespaceNow(c.name, c.on[before])); refusal != nil {
			if !named {
				refusal.Message += ". To leave it out, list the others in spec.options.onlyNamespaces"
			}
			return refusal
		}
	}
	return nil
}

// refuseNamespaceThen refuses a namespace whose contents Kubernetes had begun to delete in the snapshot.
func refuseNamespaceThen(name string, o *object) *checkpoint.Refusal {
	switch {
	case o.unreadable():
		return hiddenNamespace(name)
	case !o.terminating():
		return nil
	}
	// The timestamp is rounded down to a second, and comes from another clock than the times of a change log.
	lastGood := o.deletedAt.Add(-time.Second)
	return refuse(backupsv1alpha1.ReasonNamespaceTerminating, "namespace %s is Terminating in the snapshot: it was deleted at %s, and "+
		"its objects may be gone already. The last good time is %s. Set spec.options.recoveryTime to that, or choose an earlier Backup",
		printable(name), o.deletedAt.UTC().Format(time.RFC3339), lastGood.UTC().Format(time.RFC3339))
}

func refuseNamespaceNow(name string, o *object) *checkpoint.Refusal {
	switch {
	case o.unreadable():
		return hiddenNamespace(name)
	case !o.terminating():
		return nil
	}
	return refuse(backupsv1alpha1.ReasonNamespaceTerminating, "namespace %s is Terminating now, since %s, so Kubernetes would delete "+
		"what is restored into it. Wait until it is gone; its status.conditions say what it waits for",
		printable(name), o.deletedAt.UTC().Format(time.RFC3339))
}

func hiddenNamespace(name string) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionUnchecked, "Namespace %s is encrypted at rest or unreadable, so it may be Terminating. "+
		"Restore the whole control plane", printable(name))
}

// checkDefinitions refuses to resume the deletion of a CRD, which reaches all current objects of its type.
func (in *inspection) checkDefinitions() *checkpoint.Refusal {
	for _, c := range in.sorted(definitions) {
		if c.written && c.on[after].terminating() && !c.on[before].terminating() {
			return refuse(backupsv1alpha1.ReasonVolumeAtRisk, "CustomResourceDefinition %s is being deleted in the snapshot, so Kubernetes "+
				"would delete all objects of that type, and the claims that they own. Restore a time or Backup before %s",
				printable(c.name), c.on[after].deletedAt.UTC().Format(time.RFC3339))
		}
	}
	return nil
}

// storedVersion is a version in which unwritten objects of a custom resource are stored. It is empty if they are unreadable.
type storedVersion struct{ resource, version string }

func (in *inspection) noteVersion(c *change) {
	v := storedVersion{resource: c.Resource}
	if is := c.on[after]; !is.opaque {
		v.version = path.Base(is.apiVersion)
	}
	if !c.written && in.versions[v] == "" {
		in.versions[v], in.memory = c.path(), in.memory+entryBytes+maxKey+len(c.on[after].apiVersion)
	}
}

// checkVersions refuses a CRD that lacks the version of an object that stays. One such object makes every list of its type fail.
func (in *inspection) checkVersions() *checkpoint.Refusal {
	byName := func(a, b storedVersion) int {
		return cmp.Or(cmp.Compare(a.resource, b.resource), cmp.Compare(a.version, b.version))
	}
	for _, v := range slices.SortedFunc(maps.Keys(in.versions), byName) {
		crd := in.objects[definitions][v.resource]
		if crd == nil || !crd.written || crd.on[after] == nil || crd.on[after].opaque {
			continue
		}
		needed := []string{v.version}
		if v.version == "" && crd.on[before] != nil {
			needed = crd.on[before].versions
		}
		for _, version := range needed {
			if version != "" && !slices.Contains(crd.on[after].versions, version) {
				return refuse(backupsv1alpha1.ReasonStoredVersionMissing, "CustomResourceDefinition %s has no version %s in the snapshot, "+
					"which %s needs, so every list of that type would fail. Add %[1]s to spec.options.onlyResources, or set spec.options.addOnly",
					printable(v.resource), printable(version), printable(in.versions[v]))
			}
		}
	}
	return nil
}
