package selection

import (
	"cmp"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// Deleted recognizes the object of an undelete in snapshots and change logs.
type Deleted struct {
	// controlPlane is a Filter for all keys of the object's control plane.
	controlPlane *Filter
	// wanted is the object as the user named it. Its namespace is "default" if the user gave none, even if the object
	// is cluster-scoped.
	wanted ref
	// current is the live object that has the wanted name, or nil.
	current *object
	// repairs are collected from all change logs in which the object was searched.
	repairs repairs
}

// LookUp resolves the type of an undelete's object with the live CRDs. It refuses the undelete while the deletion is
// still running. It also refuses an object that exists, except for a Namespace, which may have been recreated empty.
func LookUp(o checkpoint.Object, live Snapshot, prefix string) (*Deleted, *checkpoint.Refusal, error) {
	d, refusal, err := resolveType(o, live, prefix)
	if err != nil {
		return nil, nil, err
	}
	if refusal != nil {
		return nil, refusal, nil
	}

	found, current, err := d.findIn(live)
	if err != nil {
		return nil, nil, err
	}
	d.current = current

	refusal, err = d.checkUnfinished(found, live)
	if err != nil {
		return nil, nil, err
	}
	if refusal != nil {
		return nil, refusal, nil
	}

	if d.Exists() && !found.isNamespace() {
		return nil, refuseExisting(found, current), nil
	}
	return d, nil, nil
}

// resolveType translates the type that the user wrote, such as "deploy", into a resource. It returns a Deleted or a
// refusal.
func resolveType(o checkpoint.Object, snapshot Snapshot, prefix string) (*Deleted, *checkpoint.Refusal, error) {
	controlPlane := Whole(prefix)

	// Only the built-in types and the CRDs are searched, not the resources that have keys.
	noResources := func(func(string) bool) {}
	candidates, err := controlPlane.resourcesNamed(o.Type, noResources, snapshot)
	if err != nil {
		return nil, nil, err
	}
	if len(candidates) == 0 {
		return nil, refuseNotFound("the control plane has no type %q. If its CRD was deleted, undelete that first",
			o.Type), nil
	}
	if len(candidates) > 1 {
		return nil, refuseNotFound("the type %q is ambiguous. Write one of: %s", o.Type, joinNames(candidates)), nil
	}

	resource := candidates[0]
	if !canUndelete(resource) {
		return nil, refuseNotFound("%s cannot be undeleted, because Kubernetes manages them", resource), nil
	}

	place := keyspace.Place{Resource: resource, Namespace: cmp.Or(o.Namespace, "default")}
	wanted := ref{Place: place, name: o.Name}
	return &Deleted{controlPlane: controlPlane, wanted: wanted, repairs: newRepairs()}, nil, nil
}

// canUndelete is false for the resources whose objects only Kubernetes itself should create.
func canUndelete(resource string) bool {
	return resources.TreatmentOf(resource) != resources.LeftAlone && resource != ipAddresses
}

// matches reports whether an object is the wanted one. Like kubectl, it ignores the wanted namespace for a
// cluster-scoped object.
func (d *Deleted) matches(r ref) bool {
	if r.name != d.wanted.name || r.Resource != d.wanted.Resource {
		return false
	}
	return r.Namespace == "" || r.Namespace == d.wanted.Namespace
}

// wantsNamespace reports whether the object of the undelete is a Namespace.
func (d *Deleted) wantsNamespace() bool {
	return d.wanted.Resource == namespaces
}

// findIn returns the wanted object of a snapshot. The object is nil if the snapshot lacks it.
func (d *Deleted) findIn(snapshot Snapshot) (ref, *object, error) {
	for entry, err := range d.controlPlane.keysBelow(snapshot, "") {
		if err != nil {
			return ref{}, nil, err
		}

		r := refOf(d.controlPlane.relativeKey(entry.Key))
		if !d.matches(r) {
			continue
		}

		value, err := entry.Value()
		if err != nil {
			return ref{}, nil, err
		}
		return r, decode(r.Resource, value), nil
	}
	return ref{}, nil, nil
}

// Exists reports whether an object with the wanted name exists now, and is not being deleted.
func (d *Deleted) Exists() bool {
	return d.current != nil && !d.current.terminating()
}

// Presence is the state of an undelete's object in a snapshot.
type Presence struct {
	// Intact is true if the snapshot has the object, and neither the object nor its namespace is being deleted there.
	Intact bool
	// Current is true if the snapshot's object exists now, with the same UID.
	Current bool
}

// In looks for the object in a snapshot.
func (d *Deleted) In(snapshot Snapshot) (Presence, error) {
	r, inSnapshot, err := d.findIn(snapshot)
	if err != nil {
		return Presence{}, err
	}
	if inSnapshot == nil || inSnapshot.terminating() {
		return Presence{}, nil
	}

	presence := Presence{
		Intact:  true,
		Current: d.Exists() && d.current.uid == inSnapshot.uid,
	}
	if r.Namespace != "" {
		refusal, err := d.controlPlane.checkNamespaceInSnapshot(snapshot, r.Namespace)
		if err != nil {
			return Presence{}, err
		}
		presence.Intact = refusal == nil
	}
	return presence, nil
}
