package selection

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/kube"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// maxNames limits each set of names that is collected from a snapshot, such as its resources or its namespaces.
const maxNames = 50_000

// resourceOption starts each refusal of a resource type.
const resourceOption = "spec.options.onlyResources: "

// Resolve looks up a selection in a snapshot. It returns either a Filter or a refusal.
func Resolve(s checkpoint.Selection, snapshot kube.Snapshot, prefix string) (*Filter, *checkpoint.Refusal, error) {
	return resolve(&Filter{prefix: prefix}, s, snapshot)
}

// ResolveUndo is like Resolve, for the state before an earlier restore. It accepts a type without objects, because that
// restore may have brought all of them back.
func ResolveUndo(s checkpoint.Selection, snapshot kube.Snapshot, prefix string) (*Filter, *checkpoint.Refusal, error) {
	return resolve(&Filter{prefix: prefix, undoes: true}, s, snapshot)
}

func resolve(f *Filter, s checkpoint.Selection, snapshot kube.Snapshot) (*Filter, *checkpoint.Refusal, error) {
	if s.Undeletes() {
		return resolveUndelete(s.Undelete, snapshot, f.prefix)
	}

	f.namespaces = s.OnlyNamespaces
	f.addOnly = s.AddOnly
	f.whole = !s.Partial()
	f.neededNamespaces = map[string]bool{}
	for _, name := range f.namespaces {
		refusal, err := f.checkNamespaceInSnapshot(snapshot, name)
		if err != nil {
			return nil, nil, err
		}
		if refusal != nil {
			return nil, refusal, nil
		}
		f.neededNamespaces[name] = true
	}
	if len(s.OnlyResources) == 0 {
		return f, nil, nil
	}

	refusal, err := f.selectResources(snapshot, s.OnlyResources)
	if err != nil {
		return nil, nil, err
	}
	if refusal != nil {
		return nil, refusal, nil
	}
	return f, nil, nil
}

// checkNamespaceInSnapshot refuses a namespace that is missing, terminating or unreadable in the snapshot.
func (f *Filter) checkNamespaceInSnapshot(snapshot kube.Snapshot, name string) (*checkpoint.Refusal, error) {
	suggestion := ""
	for entry, err := range f.keysBelow(snapshot, kube.Namespaces+"/") {
		if err != nil {
			return nil, err
		}

		r := kube.RefOf(f.relativeKey(entry.Key))
		if r.IsNamespace() && r.Name == name {
			value, err := entry.Value()
			if err != nil {
				return nil, err
			}
			return checkSnapshotNamespace(name, kube.Decode(kube.Namespaces, value)), nil
		}

		if spelling.Closest(name, []string{r.Name}) != "" {
			suggestion = fmt.Sprintf(" (it has %s)", kube.Printable(r.Name))
		}
	}
	if f.undoes {
		return refuseNotFound("spec.options.onlyNamespaces: the snapshot has no namespace %s%s. "+
			"To undo the restore that has created it, delete that namespace, and leave it out here", name, suggestion), nil
	}
	return refuseNotFound(
		"spec.options.onlyNamespaces: the snapshot has no namespace %s%s. "+
			"If it was deleted before, restore an earlier time or Backup: "+
			"with a change log, 'kubectl cozy-etcd history namespace/%[1]s' shows the time",
		name, suggestion), nil
}

// selectResources limits the Filter to the resource types that a user has named, in any of kubectl's spellings. It
// refuses a type that is unknown, ambiguous or cannot be restored. It then records the namespaces of the selected
// objects.
func (f *Filter) selectResources(snapshot kube.Snapshot, typeNames []string) (*checkpoint.Refusal, error) {
	usages, err := f.findResourceUsages(snapshot)
	if err != nil {
		return nil, err
	}

	// The restore that is undone may have created a type together with its CRD. Its undo then has the type's full name.
	isDefinitions := func(typeName string) bool { return resources.BuiltIn(typeName) == kube.Definitions }
	acceptsUndefinedTypes := f.undoes && slices.ContainsFunc(typeNames, isDefinitions)

	for _, typeName := range typeNames {
		candidates, err := f.resourcesNamed(typeName, maps.Keys(usages), snapshot)
		if err != nil {
			return nil, err
		}
		if len(candidates) == 0 && acceptsUndefinedTypes && isFullCustomName(typeName) {
			candidates = []string{typeName}
		}
		if len(candidates) == 0 && acceptsUndefinedTypes {
			return refuseNotFound(resourceOption+"the snapshot has no type %q. To undo the restore that has created it, "+
				"write its full name, as 'kubectl get crd' shows it", typeName), nil
		}
		if len(candidates) == 0 {
			return refuseNotFound(resourceOption+"the snapshot has no type %q. %s",
				typeName, suggestResource(typeName, usages)), nil
		}
		if len(candidates) > 1 {
			return refuseNotFound(resourceOption+"the type %q is ambiguous. Write one of: %s",
				typeName, kube.JoinNames(candidates)), nil
		}

		resource := candidates[0]
		if refusal := f.checkResource(resource, usages[resource]); refusal != nil {
			return refusal, nil
		}
		f.resources = append(f.resources, resource)
		if usages[resource].clusterScoped {
			f.clusterScoped = append(f.clusterScoped, resource)
		}
	}
	return f.findNeededNamespaces(snapshot)
}

// isFullCustomName reports whether a name has the form PLURAL.GROUP. The group of a CRD always has a dot.
func isFullCustomName(typeName string) bool {
	_, group, _ := strings.Cut(typeName, ".")
	return strings.Contains(group, ".")
}

// resourceUsage says where a resource has objects in the snapshot.
type resourceUsage struct {
	// clusterScoped is true if the objects are in no namespace. Volumes are the exception, because the namespaces of
	// their claims select them.
	clusterScoped       bool
	inSelectedNamespace bool
}

// findResourceUsages returns the resources that have objects in the snapshot.
func (f *Filter) findResourceUsages(snapshot kube.Snapshot) (map[string]resourceUsage, error) {
	usages := map[string]resourceUsage{}
	for entry, err := range f.keysBelow(snapshot, "") {
		if err != nil {
			return nil, err
		}

		key := f.relativeKey(entry.Key)
		// A restore skips the keys that have a lease, the runtime state of API servers, and the bitmaps of allocated
		// addresses.
		neverRestored := entry.Leased || keyspace.OfServers(key) || isAllocatorKey(key)
		if neverRestored {
			continue
		}

		r := kube.RefOf(key)
		usage, known := usages[r.Resource]
		if !known && len(usages) >= maxNames {
			continue
		}

		usage.clusterScoped = r.HomeNamespace() == "" && r.Resource != kube.Volumes
		if !usage.inSelectedNamespace {
			usage.inSelectedNamespace = f.isInSelectedNamespace(r, entry)
		}
		// Without the clone, the map would keep the whole key in memory.
		usages[strings.Clone(r.Resource)] = usage
	}
	return usages, nil
}

// isInSelectedNamespace reports whether an object, or the claim of a volume, is in a selected namespace.
func (f *Filter) isInSelectedNamespace(r kube.Ref, entry keyspace.Entry) bool {
	if f.selectsNamespaceOf(r) {
		return true
	}
	return r.Resource == kube.Volumes && f.selectsClaimOf(entry)
}

// resourcesNamed returns the resources that a type name may mean. A built-in type wins. Otherwise the candidates are
// the resources that have keys, and the resources that the snapshot's CRDs define.
func (f *Filter) resourcesNamed(typeName string, withKeys iter.Seq[string], snapshot kube.Snapshot) ([]string, error) {
	if builtIn := resources.BuiltIn(typeName); builtIn != "" {
		return []string{builtIn}, nil
	}

	matching, err := resources.Matching(typeName, withKeys, f.keysBelow(snapshot, resources.DefinitionsPath))
	if err != nil {
		return nil, err
	}
	// Narrow removes duplicates. If typeName is the full name of a resource, Narrow keeps only that resource.
	return resources.Narrow(typeName, matching), nil
}

// checkResource refuses a resource that the restore never writes, or that does not fit the selected namespaces.
func (f *Filter) checkResource(resource string, usage resourceUsage) *checkpoint.Refusal {
	name := kube.Printable(resource)
	if resources.TreatmentOf(resource) == resources.LeftAlone {
		return refuseNotFound(resourceOption+"a live restore never writes %s. Leave them out", name)
	}

	if usage.clusterScoped {
		// A list of namespaces does not limit a cluster-scoped type, so the restore would update and delete objects
		// outside those namespaces. With addOnly it only creates missing objects. That is allowed, so that one restore
		// can bring back a Helm release together with its cluster-scoped objects.
		coversAllNamespaces := len(f.namespaces) == 0
		if coversAllNamespaces || f.addOnly {
			return nil
		}
		return refuseNotFound(resourceOption+"%s are in no namespace. "+
			"Restore them separately, without spec.options.onlyNamespaces, or set spec.options.addOnly", name)
	}

	if !usage.inSelectedNamespace && !f.undoes {
		selected := checkpoint.Selection{OnlyNamespaces: f.namespaces, OnlyResources: []string{name}}
		description := selected.Objects() // For example "secrets in namespace shop".
		return refuseNotFound(resourceOption+"the snapshot has no %s. "+
			"Leave the type out, or restore another time or Backup", description)
	}
	return nil
}

// suggestResource returns advice for a type name that matches no resource.
func suggestResource(typeName string, usages map[string]resourceUsage) string {
	if strings.EqualFold(typeName, "all") {
		return "To restore all types, leave the option out"
	}

	withoutGroup, _, _ := strings.Cut(typeName, ".")
	for _, resource := range slices.Sorted(maps.Keys(usages)) {
		plural, _, _ := strings.Cut(resource, ".")
		singular := strings.TrimSuffix(plural, "s")
		if spelling.Closest(withoutGroup, []string{plural, singular}) != "" {
			return "Write " + kube.Printable(resource)
		}
	}
	return "'kubectl cozy-etcd ls' lists its types"
}

// findNeededNamespaces records the namespaces in which the snapshot has selected objects.
func (f *Filter) findNeededNamespaces(snapshot kube.Snapshot) (*checkpoint.Refusal, error) {
	for entry, err := range f.keysBelow(snapshot, "") {
		if err != nil {
			return nil, err
		}

		r := kube.RefOf(f.relativeKey(entry.Key))
		inNewNamespace := r.Namespace != "" && !f.neededNamespaces[r.Namespace]
		if inNewNamespace && f.selects(r) {
			f.neededNamespaces[strings.Clone(r.Namespace)] = true
		}
		if len(f.neededNamespaces) > maxNames {
			return refuseTooManyObjects(), nil
		}
	}
	return nil, nil
}
