package selection

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// maxNeeds bounds what a report lists.
const maxNeeds = 100

// wanted identifies something that a restored object refers to.
type wanted struct {
	kind, name string
	// owner and namespace locate an owner. version is the one in which a custom resource is stored.
	owner              owner
	namespace, version string
}

// dependents are the restored objects that refer to something.
type dependents struct {
	first  string
	others int
}

// needs collects what the restored objects refer to, and what the others hold.
type needs struct {
	wanted map[wanted]*dependents
	// holders are the Services that are not written, by address.
	holders map[wanted]string
	// nonEmpty are the namespaces and custom resources that have objects after the restore, as "namespaces NAME" and resource.
	nonEmpty map[string]bool
	// unchecked are the resources whose unreadable objects hide a need.
	unchecked      map[string]bool
	opaqueServices bool
}

func newNeeds() needs {
	return needs{wanted: map[wanted]*dependents{}, holders: map[wanted]string{}, nonEmpty: map[string]bool{}, unchecked: map[string]bool{}}
}

func addressesOf(service *object) (all []wanted) {
	for _, ip := range service.clusterIPs {
		all = append(all, wanted{kind: checkpoint.NeedServiceIP, name: ip})
	}
	for _, port := range service.nodePorts {
		all = append(all, wanted{kind: checkpoint.NeedNodePort, name: port})
	}
	return all
}

// collectNeeds notes an object that exists after the restore.
func (in *inspection) collectNeeds(c *change) {
	is := c.on[after]
	in.mark(in.nonEmpty, namespaces+" "+c.Namespace)
	if !c.written {
		in.opaqueServices = in.opaqueServices || (is.opaque && c.Resource == services)
		for _, address := range addressesOf(is) {
			in.holders[address], in.memory = c.path(), in.memory+2*entryBytes+len(address.name)+len(c.path())
		}
		return
	}
	if is.opaque {
		in.mark(in.unchecked, c.Resource)
	}
	for _, o := range is.owners {
		in.want(c, wanted{kind: checkpoint.NeedOwner, name: o.Kind + " " + o.Name, owner: o, namespace: c.Namespace})
	}
	for _, address := range addressesOf(is) {
		in.want(c, address)
	}
	if isCustom(c.Resource) {
		in.want(c, wanted{kind: checkpoint.NeedDefinition, name: c.Resource, version: strings.TrimPrefix(path.Base(is.apiVersion), ".")})
	}
	if is.volumeName != "" {
		in.want(c, wanted{kind: checkpoint.NeedVolume, name: is.volumeName, owner: owner{UID: is.uid}})
	}
}

func (in *inspection) want(c *change, w wanted) {
	name := c.Resource + " " + c.path()
	switch d := in.wanted[w]; {
	case d == nil:
		in.wanted[w] = &dependents{first: name}
		in.memory += 4*entryBytes + len(name) + 2*len(w.name) + len(w.owner.UID) + len(w.namespace) + len(w.version)
	case d.first != name:
		d.others++
	}
}

func (in *inspection) findNeeds() (found Findings) {
	for w, d := range in.wanted {
		if state, holder := in.stateOf(w); state != "" {
			found.Needs = append(found.Needs, checkpoint.Need{
				Type: w.kind, Name: w.name, UID: w.ownerUID(), Version: w.version, State: state, TakenBy: holder,
				NeededBy: d.first, Others: d.others,
			})
		}
	}
	met := func(n checkpoint.Need) string { return fmt.Sprint(n.State == checkpoint.NeedPresent) } // "false" sorts first
	slices.SortFunc(found.Needs, func(a, b checkpoint.Need) int {
		return cmp.Or(cmp.Compare(met(a), met(b)), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.NeededBy, b.NeededBy))
	})
	found.Warnings = append(in.needWarnings(found.Needs), in.otherWarnings()...)
	found.UnlistedNeeds = max(0, len(found.Needs)-maxNeeds)
	found.Needs = slices.Clone(found.Needs[:min(len(found.Needs), maxNeeds)])
	for i := range found.Needs {
		n := &found.Needs[i]
		for _, s := range []*string{&n.Name, &n.UID, &n.Version, &n.TakenBy, &n.NeededBy} {
			*s = printable(*s)
		}
	}
	return found
}

func (w wanted) ownerUID() string {
	if w.kind != checkpoint.NeedOwner {
		return ""
	}
	return w.owner.UID
}

// stateOf returns "" for what is not worth listing: an address that is free, and what the selection itself provides.
func (in *inspection) stateOf(w wanted) (state, holder string) {
	switch w.kind {
	case checkpoint.NeedOwner:
		return in.ownerState(w), ""
	case checkpoint.NeedDefinition:
		return in.definitionState(w), ""
	case checkpoint.NeedVolume:
		return in.volumeState(w)
	}
	switch holder := in.holders[w]; {
	case holder != "":
		return checkpoint.NeedTaken, "Service " + holder
	case in.opaqueServices:
		return checkpoint.NeedUnknown, ""
	}
	return "", ""
}

// presentOutside returns NeedPresent unless the object is in the selection.
func presentOutside(selected bool) string {
	if selected {
		return ""
	}
	return checkpoint.NeedPresent
}

func (in *inspection) ownerState(w wanted) string {
	e := in.graph.edge(w.namespace, w.owner)
	switch n := in.graph.findOwner(after, e); {
	case n == nil:
		return checkpoint.NeedMissing
	case n.opaque && !n.written && (!n.selected || in.addOnly):
		return checkpoint.NeedUnknown
	case !n.written && in.graph.outcome(n, after, 0) == deleted:
		return checkpoint.NeedTerminating
	default:
		return presentOutside(n.selected || n.written)
	}
}

func (in *inspection) definitionState(w wanted) string {
	c := cmp.Or(in.objects[definitions][w.name], &change{})
	switch is := c.on[after]; {
	case is.unreadable():
		return checkpoint.NeedUnknown
	case is == nil:
		return checkpoint.NeedMissing
	case is.terminating():
		return checkpoint.NeedTerminating
	}
	return presentOutside(c.selected)
}

// volumeState follows syncBoundClaim in the PersistentVolume controller. The owner is the claim.
func (in *inspection) volumeState(w wanted) (state, holder string) {
	c := cmp.Or(in.objects[volumes][w.name], &change{})
	switch is := c.on[after]; {
	case is == nil:
		return checkpoint.NeedMissing, ""
	case is.opaque:
		return checkpoint.NeedUnknown, ""
	case is.claim != "/" && is.claimUID != w.owner.UID:
		return checkpoint.NeedTaken, "another claim, " + is.claim
	case is.terminating():
		return checkpoint.NeedTerminating, ""
	}
	return presentOutside(c.selected), ""
}

// consequences are the warnings about unmet needs. Each has a verb for their names.
var consequences = []struct{ kind, format string }{
	{checkpoint.NeedOwner, "restored objects are garbage-collected unless they have another owner, because these owners are gone, " +
		"recreated or being deleted: %s. Restore the owners first, or in the same selection"},
	{checkpoint.NeedDefinition, "restored objects cannot be read, or are deleted again, because their CRDs are missing or being " +
		"deleted: %s. Restore or install the CRDs first"},
	{checkpoint.NeedVolume, "restored claims are Lost or will be, because their PersistentVolumes are gone, being deleted or bound to " +
		"another claim: %s. A restore does not bring back the data on a disk. To start with an empty one, delete the claim and its Pod, " +
		"and create the claim again unless a StatefulSet does"},
	{checkpoint.NeedServiceIP, "other Services now have these cluster IPs: %s. Recreate the restored Services, which then get new ones"},
	{checkpoint.NeedNodePort, "other Services now have these node ports: %s. Recreate the restored Services with other ports"},
}

func (in *inspection) needWarnings(all []checkpoint.Need) (warnings []string) {
	warn := func(format string, applies func(checkpoint.Need) bool) {
		var names []string
		for _, n := range all {
			if applies(n) {
				names = append(names, n.Name+" for "+n.NeededBy)
			}
		}
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf(format, list(names)))
		}
	}
	for _, c := range consequences {
		if in.Undeletes() && (c.kind == checkpoint.NeedServiceIP || c.kind == checkpoint.NeedNodePort) {
			c.format = "other Services now have these addresses, so the restored ones get free ones instead: %s"
		}
		warn(c.format, func(n checkpoint.Need) bool {
			return n.Type == c.kind && n.State != checkpoint.NeedPresent && n.State != checkpoint.NeedUnknown
		})
	}
	warn("objects that are encrypted at rest or unreadable hide whether these are available: %s",
		func(n checkpoint.Need) bool { return n.State == checkpoint.NeedUnknown })
	return warnings
}

func (in *inspection) otherWarnings() (warnings []string) {
	if len(in.unchecked) > 0 {
		warnings = append(warnings, fmt.Sprintf("restored %s are encrypted at rest or unreadable, so their owners and other needs "+
			"were not checked", list(slices.Sorted(maps.Keys(in.unchecked)))))
	}
	if n := in.graph.orphaned(); n > 0 {
		warnings = append(warnings, "Kubernetes will garbage-collect "+text.Count(n, "more object")+" whose owners the restore removes")
	}
	var emptied []string
	for _, c := range slices.Concat(in.sorted(namespaces), in.sorted(definitions)) {
		name := c.name
		if c.isNamespace() {
			name = namespaces + " " + name
		}
		if c.written && c.on[after] == nil && in.nonEmpty[name] {
			emptied = append(emptied, c.name)
		}
	}
	if len(emptied) > 0 {
		warnings = append(warnings, "the restore deletes newer Namespaces or CRDs, but not their objects, which stay in etcd: "+
			list(emptied)+". Delete them yourself first, or set spec.options.addOnly")
	}
	return warnings
}
