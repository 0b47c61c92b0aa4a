package selection

import (
	"cmp"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/fault"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// Deleted recognizes the object of an undelete in snapshots and change logs.
type Deleted struct {
	// controlPlane is a Filter for all keys of the object's control plane.
	controlPlane *Filter
	// Wanted is the object as the user named it. Its namespace is "default" if the user gave none, even if the object
	// is cluster-scoped.
	Wanted kube.Ref
	// current is the live object that has the wanted name, or nil.
	current *kube.Object
}

// LookUp resolves the type of an undelete's object with the live CRDs. It refuses the undelete while the deletion is
// still running. It also refuses an object that exists, except for a Namespace, which may have been recreated empty.
func LookUp(o checkpoint.Object, live kube.Snapshot, prefix string) (*Deleted, *checkpoint.Refusal, error) {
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

	if d.Exists() && !found.IsNamespace() {
		return nil, refuseExisting(found, current), nil
	}
	return d, nil, nil
}

// resolveType translates the type that the user wrote, such as "deploy", into a resource. It returns a Deleted or a
// refusal.
func resolveType(o checkpoint.Object, snapshot kube.Snapshot, prefix string) (*Deleted, *checkpoint.Refusal, error) {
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
		return nil, refuseNotFound("the type %q is ambiguous. Write one of: %s",
			o.Type, kube.JoinNames(candidates)), nil
	}

	resource := candidates[0]
	if !CanUndelete(resource) {
		return nil, refuseNotFound("%s cannot be undeleted, because Kubernetes manages them", resource), nil
	}

	place := keyspace.Place{Resource: resource, Namespace: cmp.Or(o.Namespace, "default")}
	wanted := kube.Ref{Place: place, Name: o.Name}
	return &Deleted{controlPlane: controlPlane, Wanted: wanted}, nil, nil
}

// CanUndelete is false for the resources whose objects only Kubernetes itself should create.
func CanUndelete(resource string) bool {
	return resources.TreatmentOf(resource) != resources.LeftAlone && resource != kube.IPAddresses
}

// Prefix returns the prefix of the keys of the object's control plane.
func (d *Deleted) Prefix() string {
	return d.controlPlane.prefix
}

// Matches reports whether an object is the wanted one. Like kubectl, it ignores the wanted namespace for a
// cluster-scoped object.
func (d *Deleted) Matches(r kube.Ref) bool {
	if r.Name != d.Wanted.Name || r.Resource != d.Wanted.Resource {
		return false
	}
	return r.Namespace == "" || r.Namespace == d.Wanted.Namespace
}

// WantsNamespace reports whether the object of the undelete is a Namespace.
func (d *Deleted) WantsNamespace() bool {
	return d.Wanted.Resource == kube.Namespaces
}

// findIn returns the wanted object of a snapshot. The object is nil if the snapshot lacks it.
func (d *Deleted) findIn(snapshot kube.Snapshot) (kube.Ref, *kube.Object, error) {
	if d.WantsNamespace() {
		return d.FindNamespace(snapshot, d.Wanted.Name)
	}

	folder := keyspace.FolderOf(d.Wanted.Resource)
	r, namespaced, err := d.findAt(snapshot, folder+d.Wanted.Path())
	if namespaced != nil || err != nil {
		return r, namespaced, err
	}
	// The resource may be cluster-scoped.
	return d.findAt(snapshot, folder+d.Wanted.Name)
}

// FindNamespace looks up a Namespace of the wanted object's control plane. The returned object is nil if the snapshot
// lacks that Namespace.
func (d *Deleted) FindNamespace(snapshot kube.Snapshot, name string) (kube.Ref, *kube.Object, error) {
	return d.findAt(snapshot, kube.Namespaces+"/"+name)
}

// findAt reads one key, which is relative to the control plane's prefix. The object is nil if the key does not exist.
func (d *Deleted) findAt(snapshot kube.Snapshot, relativeKey string) (kube.Ref, *kube.Object, error) {
	key := d.controlPlane.prefix + relativeKey

	// This range contains at most the key itself.
	for entry, err := range snapshot.Range([]byte(key), []byte(key+"\x00")) {
		if err != nil {
			return kube.Ref{}, nil, err
		}
		value, err := entry.Value()
		if err != nil {
			return kube.Ref{}, nil, err
		}
		r := kube.RefOf([]byte(relativeKey))
		return r, kube.Decode(r.Resource, value), nil
	}
	return kube.Ref{}, nil, nil
}

// Exists reports whether an object with the wanted name exists now, and is not being deleted.
func (d *Deleted) Exists() bool {
	return d.current != nil && !d.current.Terminating()
}

// IsCurrent reports whether a stored value has the UID of the object that exists now.
func (d *Deleted) IsCurrent(value []byte) bool {
	return d.Exists() && d.current.Readable() && d.current.UID == keyspace.UIDOf(value)
}

// Presence is the state of an undelete's object in a snapshot.
type Presence struct {
	// Intact is true if the snapshot has the object, and neither the object nor its namespace is being deleted there.
	Intact bool
	// Current is true if the snapshot's object exists now, with the same UID.
	Current bool
}

// In looks for the object in a snapshot. It returns a terminal error if the object's Namespace is unreadable, because
// no state can then be shown to precede the deletion.
func (d *Deleted) In(snapshot kube.Snapshot) (Presence, error) {
	r, inSnapshot, err := d.findIn(snapshot)
	if err != nil {
		return Presence{}, err
	}
	if inSnapshot == nil || inSnapshot.Terminating() {
		return Presence{}, nil
	}

	var refusal *checkpoint.Refusal
	if namespace := r.HomeNamespace(); namespace != "" {
		refusal, err = d.controlPlane.checkNamespaceInSnapshot(snapshot, namespace)
		if err != nil {
			return Presence{}, err
		}
	}
	if refusal != nil && refusal.Reason == backupsv1alpha1.ReasonSelectionUnchecked {
		return Presence{}, fault.Terminalf(refusal.Reason, "%s", refusal.Message)
	}
	return Presence{Intact: refusal == nil, Current: d.Exists() && d.current.UID == inSnapshot.UID}, nil
}
