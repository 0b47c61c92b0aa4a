package selection

import (
	"cmp"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// Deleted recognizes the object of an undelete in snapshots and change logs.
type Deleted struct {
	keys   *Filter
	wanted ref
	// current is the object that has its name now, or nil.
	current *object
}

// LookUp resolves an object's type with the current CRDs. It refuses an object that exists, except for a Namespace, which may have been
// recreated empty. It also refuses while the deletion is still running.
func LookUp(o checkpoint.Object, live Snapshot, prefix string) (*Deleted, *checkpoint.Refusal, error) {
	d, refusal, err := resolveType(o, live, prefix)
	if d == nil {
		return nil, refusal, err
	}
	found, current, err := d.find(live)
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

func resolveType(o checkpoint.Object, snapshot Snapshot, prefix string) (*Deleted, *checkpoint.Refusal, error) {
	d, found := &Deleted{keys: Whole(prefix), wanted: ref{name: o.Name}}, []string{resources.BuiltIn(o.Type)}
	if found[0] == "" {
		matching, err := resources.Matching(o.Type, func(func(string) bool) {}, d.keys.below(snapshot, resources.DefinitionsPath))
		if err != nil {
			return nil, nil, err
		}
		found = resources.Narrow(o.Type, matching)
	}
	switch {
	case len(found) == 0:
		return nil, notFound("the control plane has no type %q. If its CRD was deleted, undelete that first", o.Type), nil
	case len(found) > 1:
		return nil, notFound("the type %q is ambiguous. Write one of: %s", o.Type, list(found)), nil
	case resources.TreatmentOf(found[0]) == resources.LeftAlone || found[0] == ipAddresses:
		return nil, notFound("%s cannot be undeleted, because Kubernetes manages them", found[0]), nil
	}
	d.wanted.Resource, d.wanted.Namespace = found[0], cmp.Or(o.Namespace, "default")
	return d, nil, nil
}

// is ignores the wanted namespace for a cluster-scoped object, as kubectl does.
func (d *Deleted) is(r ref) bool {
	return r.name == d.wanted.name && r.Resource == d.wanted.Resource && (r.Namespace == "" || r.Namespace == d.wanted.Namespace)
}

// find returns a nil object if the snapshot lacks it.
func (d *Deleted) find(snapshot Snapshot) (ref, *object, error) {
	for e, err := range d.keys.below(snapshot, "") {
		if err != nil {
			return ref{}, nil, err
		}
		if r := refOf(e.Key[len(d.keys.prefix):]); d.is(r) {
			value, err := e.Value()
			return r, decode(r.Resource, value), err
		}
	}
	return ref{}, nil, nil
}

// Exists reports whether an object of that name exists now, and is not being deleted.
func (d *Deleted) Exists() bool { return d.current != nil && !d.current.terminating() }

// Presence is the state of the object in a snapshot.
type Presence struct {
	// Intact is true if the snapshot has the object while neither it nor its namespace is being deleted.
	Intact bool
	// Current is true if that very object exists now.
	Current bool
}

// In looks for the object in a snapshot.
func (d *Deleted) In(snapshot Snapshot) (Presence, error) {
	r, o, err := d.find(snapshot)
	if err != nil {
		return Presence{}, err
	}
	if o == nil || o.terminating() {
		return Presence{}, nil
	}
	var refusal *checkpoint.Refusal
	if r.Namespace != "" {
		refusal, err = d.keys.findNamespace(snapshot, r.Namespace)
	}
	return Presence{Intact: refusal == nil, Current: d.Exists() && d.current.uid == o.uid}, err
}
