package selection

import (
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
)

// maxOwnerUIDs limits the owners whose dependents an undelete looks for. They include the objects of an undeleted CRD.
const maxOwnerUIDs = 2 * maxNames

// resolveUndelete returns the Filter of an undelete, or a refusal.
//
// For a Namespace, the Filter selects the Namespace and its contents. For any other object, it selects the object and
// its dependents. If the object's Namespace is missing, the undelete creates that too. The objects of a CRD count as
// its dependents.
func resolveUndelete(o checkpoint.Object, snapshot kube.Snapshot, prefix string) (*Filter, *checkpoint.Refusal, error) {
	d, refusal, err := resolveType(o, snapshot, prefix)
	if err != nil {
		return nil, nil, err
	}
	if refusal != nil {
		return nil, refusal, nil
	}

	found, inSnapshot, err := d.findIn(snapshot)
	if err != nil {
		return nil, nil, err
	}
	if inSnapshot == nil || inSnapshot.Terminating() {
		return nil, refuseNotFound(
			"%s is missing or being deleted at the recovery target. Choose an earlier one, or none",
			kube.Printable(o.String())), nil
	}

	f := &Filter{
		prefix:           prefix,
		addOnly:          true,
		undeleted:        &found,
		neededNamespaces: map[string]bool{},
		dependents:       map[kube.Ref]bool{},
	}
	if namespace := found.HomeNamespace(); namespace != "" {
		f.namespaces = []string{namespace}
		f.neededNamespaces[namespace] = true
	}
	if found.IsNamespace() {
		if err := f.findUnrelated(snapshot); err != nil {
			return nil, nil, err
		}
		return f, nil, nil
	}

	err = f.findDependents(snapshot, inSnapshot)
	// Check the limit before the error. The dependents found so far are valid even after an error, and a retry would
	// only exceed the limit again.
	if len(f.dependents) > maxNames {
		return nil, refuseTooManyObjects(), nil
	}
	if err != nil {
		return nil, nil, err
	}
	return f, nil, nil
}

// findDependents selects the direct and indirect dependents of the undeleted object. The key of a dependent may precede
// the key of its owner, so the search reads the snapshot again until it finds no new owner.
func (f *Filter) findDependents(snapshot kube.Snapshot, undeleted *kube.Object) error {
	ownerUIDs := map[string]bool{undeleted.UID: true}
	services := map[kube.Ref]returningService{}
	if f.undeleted.Resource == kube.Services {
		services[*f.undeleted] = returningServiceOf(undeleted)
	}
	for range maxDepth {
		knownOwners := len(ownerUIDs)
		if err := f.addDependentsOf(snapshot, ownerUIDs, services); err != nil {
			return err
		}
		if len(ownerUIDs) == knownOwners {
			break
		}
	}
	return nil
}

// addDependentsOf reads the snapshot once. It selects the dependents of the given owners, and adds them to the owners.
//
// It skips generated objects that have a controller, such as the Pods of a ReplicaSet. The other dependents have to
// return, because nothing can be relied on to recreate them. So do the addresses that users wrote for the Services that
// return. services has an entry for each of these Services.
func (f *Filter) addDependentsOf(
	snapshot kube.Snapshot, ownerUIDs map[string]bool, services map[kube.Ref]returningService,
) error {
	for entry, err := range f.keysBelow(snapshot, "") {
		if err != nil {
			return err
		}
		if len(f.dependents) > maxNames {
			return nil
		}

		// The objects of a CRD are in any namespace. Other dependents return only in the namespace of their owner.
		r := kube.RefOf(f.relativeKey(entry.Key))
		inReach := f.undeletesDefinition() || r.HomeNamespace() == f.undeleted.Namespace
		if !inReach || !CanUndelete(r.Resource) {
			continue
		}

		value, err := entry.Value()
		if err != nil {
			return err
		}
		o := kube.DecodeMetadata(value)
		exceedsLimits := len(o.UID) > kube.MaxText || len(ownerUIDs) > maxOwnerUIDs
		if exceedsLimits {
			continue
		}

		service, serviceReturns := services[kube.ServiceOf(r, value)]
		hasUsersAddresses := serviceReturns && service.hasFromUser(r.Resource, o.ControllerUID)
		regenerated := kube.IsGenerated(r.Resource) && o.ControllerUID != ""
		if regenerated && !hasUsersAddresses {
			continue
		}

		if f.definedByUndeleted(r) {
			// The Filter selects this object by its resource.
			ownerUIDs[o.UID] = true
		} else if o.HasOwnerAmong(ownerUIDs) || hasUsersAddresses {
			f.dependents[r] = true
			ownerUIDs[o.UID] = true
			if r.Resource == kube.Services {
				services[r] = returningServiceOf(kube.Decode(r.Resource, value))
			}
		}
	}
	return nil
}

// returningService is a Service that an undelete brings back.
type returningService struct {
	uid         string
	selectsPods bool
}

func returningServiceOf(o *kube.Object) returningService {
	return returningService{uid: o.UID, selectsPods: o.SelectsPods}
}

// hasFromUser reports whether a user wrote the Service's Endpoints or EndpointSlice with this controlling owner.
func (s returningService) hasFromUser(resource, controllerUID string) bool {
	if s.selectsPods {
		// Endpoints have no owner, even if Kubernetes writes them.
		return resource == kube.EndpointSlices && controllerUID == ""
	}
	return controllerUID == "" || controllerUID == s.uid
}

// Undeletes reports whether the Filter belongs to an undelete. The Filter may be nil.
func (f *Filter) Undeletes() bool {
	return f != nil && f.undeleted != nil
}

// isUndeleted reports whether an object is the one that an undelete names. The Filter may be nil.
func (f *Filter) isUndeleted(r kube.Ref) bool {
	return f.Undeletes() && r == *f.undeleted
}

// undeletesDefinition reports whether the Filter belongs to the undelete of a CRD.
func (f *Filter) undeletesDefinition() bool {
	return f.Undeletes() && f.undeleted.Resource == kube.Definitions
}

// definedByUndeleted reports whether an object is of the type whose CRD is undeleted.
func (f *Filter) definedByUndeleted(r kube.Ref) bool {
	return f.undeletesDefinition() && r.Resource == f.undeleted.Name
}
