// Package selection limits a live restore to namespaces and resources of one control plane, and checks what Kubernetes would make of the
// result: a mix of restored and current objects that the control plane never had.
//
//	filter, refusal, err := Resolve(options, snapshot, prefix)  // depends only on the snapshot
//	filter.Writes(change)                                       // for each key that differs
//	findings, err := filter.Inspect(then, now, writes)          // reads both sides once
package selection

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/api/spelling"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/checkpoint"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/text"
)

// Resources that the checks read.
const (
	namespaces   = "namespaces"
	volumes      = "persistentvolumes"
	claims       = "persistentvolumeclaims"
	services     = "services"
	ipAddresses  = "ipaddresses"
	pods         = "pods"
	jobs         = "jobs"
	nodes        = "nodes"
	autoscalers  = "horizontalpodautoscalers"
	statefulSets = "statefulsets"
	apiServices  = "apiservices.apiregistration.k8s.io"
	definitions  = "customresourcedefinitions.apiextensions.k8s.io"
)

// allocatorsPath holds the bitmaps of allocated Service IPs and node ports. API servers rebuild them from the Services.
const allocatorsPath = "ranges/"

const (
	// maxKey bounds the part of a key that is parsed. It covers the longest group, resource, namespace and name together.
	maxKey = 700
	// maxNames bounds each set of resources or namespaces in a snapshot.
	maxNames = 50_000
)

// Snapshot is the sorted keys of a snapshot.
type Snapshot interface {
	Range(from, to []byte) iter.Seq2[keyspace.Entry, error]
}

// ref identifies an object.
type ref struct {
	keyspace.Place
	name string
}

// refOf parses a key without its control plane's prefix.
func refOf(key []byte) ref {
	key = key[:min(len(key), maxKey)]
	return ref{Place: keyspace.PlaceOf(key), name: string(key[bytes.LastIndexByte(key, '/')+1:])}
}

func (r ref) isNamespace() bool { return r.Resource == namespaces && r.Namespace == "" }

// home is the namespace that an object is in. A Namespace is in itself.
func (r ref) home() string {
	if r.isNamespace() {
		return r.name
	}
	return r.Namespace
}

// path is namespace/name, or the name of a cluster-scoped object.
func (r ref) path() string { return strings.TrimPrefix(r.Namespace+"/"+r.name, "/") }

// String returns the resource and the path, for messages.
func (r ref) String() string { return r.Resource + " " + r.path() }

// Filter decides which differences a partial restore writes.
type Filter struct {
	prefix     string
	namespaces []string
	resources  []string
	addOnly    bool
	// clusterScoped are the resources that are selected although they are in none of the namespaces.
	clusterScoped []string
	// whole is true if nothing limits the restore.
	whole bool
	// replaces is true for the method Replace, which cannot leave a key out.
	replaces bool
	// homes are the namespaces of the selected objects. Their Namespace is created if it is missing, whatever the resources are.
	homes map[string]bool
	// undeleted is the object of an undelete, or nil. Unless it is a Namespace, owned has the objects that return with it.
	undeleted *ref
	owned     map[ref]bool
}

// Whole returns the Filter that inspects the restore of a whole control plane.
func Whole(prefix string) *Filter { return &Filter{prefix: prefix, whole: true} }

// InspectReplace checks a control plane whose keys are all replaced. Its findings leave nothing unwritten.
func InspectReplace(prefix string, then, now iter.Seq2[keyspace.Entry, error]) (Findings, error) {
	f := &Filter{prefix: prefix, whole: true, replaces: true}
	return f.Inspect(then, now, func(keyspace.Change) bool { return true })
}

// Resolve looks up a selection in a snapshot. It returns either a Filter or a refusal.
func Resolve(s checkpoint.Selection, snapshot Snapshot, prefix string) (*Filter, *checkpoint.Refusal, error) {
	if s.Undeletes() {
		return resolveUndelete(s.Undelete, snapshot, prefix)
	}
	f := &Filter{prefix: prefix, namespaces: s.OnlyNamespaces, addOnly: s.AddOnly, whole: !s.Partial(), homes: map[string]bool{}}
	for _, name := range f.namespaces {
		if refusal, err := f.findNamespace(snapshot, name); refusal != nil || err != nil {
			return nil, refusal, err
		}
		f.homes[name] = true
	}
	if len(s.OnlyResources) == 0 {
		return f, nil, nil
	}
	stored, err := f.storedResources(snapshot)
	if err != nil {
		return nil, nil, err
	}
	for _, word := range s.OnlyResources {
		resource, refusal, err := f.findResource(snapshot, stored, word)
		if refusal != nil || err != nil {
			return nil, refusal, err
		}
		f.resources = append(f.resources, resource)
		if stored[resource].clusterScoped {
			f.clusterScoped = append(f.clusterScoped, resource)
		}
	}
	if refusal, err := f.findHomes(snapshot); refusal != nil || err != nil {
		return nil, refusal, err
	}
	return f, nil, nil
}

// Writes reports whether a difference is written. Its key includes the prefix.
func (f *Filter) Writes(c keyspace.Change) bool {
	key := c.Key[len(f.prefix):]
	if (f.addOnly && c.Verdict != keyspace.Appears) || bytes.HasPrefix(key, []byte(allocatorsPath)) {
		return false
	}
	switch r := refOf(key); {
	case f.selects(r):
		return true
	case r.Resource == volumes && slices.Contains(f.resources, volumes):
		return (c.Verdict == keyspace.Vanishes || f.selectsClaimOf(c.Then, false)) &&
			(c.Verdict == keyspace.Appears || f.selectsClaimOf(c.Now, c.Verdict == keyspace.Changes))
	case r.Resource == ipAddresses && !f.Undeletes(): // an undelete allocates them when it writes their Service
		return (c.Verdict == keyspace.Vanishes || f.selectsServiceOf(c.Then)) && (c.Verdict == keyspace.Appears || f.selectsServiceOf(c.Now))
	default:
		return c.Verdict == keyspace.Appears && r.isNamespace() && f.homes[r.name]
	}
}

// selectsServiceOf reports whether an IPAddress belongs to a selected Service. If it cannot be read, it is left to Kubernetes.
//
// An API server repairs IPAddresses before it becomes ready, and exits a minute later if one of those requests fails. That happens if
// another replica was faster, or if admission is not ready yet. So the restore leaves nothing to repair.
func (f *Filter) selectsServiceOf(address keyspace.Entry) bool {
	value, err := address.Value()
	if err != nil {
		return false
	}
	parent := decode(ipAddresses, value).parent
	return parent.Resource == services && f.selects(ref{Place: parent})
}

// selectsClaimOf reports whether a volume refers to a claim in a selected namespace. A volume without a claim counts if unbound is set.
func (f *Filter) selectsClaimOf(volume keyspace.Entry, unbound bool) bool {
	value, err := volume.Value()
	claim := decode(volumes, value).claim
	namespace, _, _ := strings.Cut(claim, "/")
	return err == nil && (slices.Contains(f.namespaces, namespace) || (unbound && claim == "/"))
}

func (f *Filter) selects(r ref) bool {
	if f.Undeletes() && !f.undeleted.isNamespace() {
		return r == *f.undeleted || f.owned[r] || f.definedByUndeleted(r)
	}
	if r.home() == "" && slices.Contains(f.clusterScoped, r.Resource) {
		return true
	}
	return f.selectsNamespace(r) && (len(f.resources) == 0 || slices.Contains(f.resources, r.Resource))
}

func (f *Filter) selectsNamespace(r ref) bool {
	return len(f.namespaces) == 0 || slices.Contains(f.namespaces, r.home())
}

// below yields the snapshot's keys below a path, which is empty or ends with a slash.
func (f *Filter) below(snapshot Snapshot, path string) iter.Seq2[keyspace.Entry, error] {
	from := f.prefix + path
	return snapshot.Range([]byte(from), []byte(strings.TrimSuffix(from, "/")+"0"))
}

func (f *Filter) findNamespace(snapshot Snapshot, name string) (*checkpoint.Refusal, error) {
	suggestion := ""
	for e, err := range f.below(snapshot, namespaces+"/") {
		if err != nil {
			return nil, err
		}
		r := refOf(e.Key[len(f.prefix):])
		if r.isNamespace() && r.name == name {
			value, err := e.Value()
			return refuseNamespaceThen(name, decode(namespaces, value)), err
		}
		if spelling.Closest(name, []string{r.name}) != "" {
			suggestion = fmt.Sprintf(" (it has %s)", printable(r.name))
		}
	}
	return notFound("spec.options.onlyNamespaces: the snapshot has no namespace %s%s. If it was deleted before, restore an earlier "+
		"time or Backup: with a change log, 'kubectl cozy-etcd history namespace/%[1]s' shows the time", name, suggestion), nil
}

// usage is where a resource has objects in the snapshot.
type usage struct{ clusterScoped, inSelectedNamespace bool }

func (f *Filter) storedResources(snapshot Snapshot) (map[string]usage, error) {
	stored := map[string]usage{}
	for e, err := range f.below(snapshot, "") {
		if err != nil {
			return nil, err
		}
		key := e.Key[len(f.prefix):]
		r := refOf(key)
		u, known := stored[r.Resource]
		if (known || len(stored) < maxNames) && !e.Leased && !keyspace.OfServers(key) && !bytes.HasPrefix(key, []byte(allocatorsPath)) {
			selected := u.inSelectedNamespace || f.selectsNamespace(r) || (r.Resource == volumes && f.selectsClaimOf(e, false))
			stored[strings.Clone(r.Resource)] = usage{r.home() == "" && r.Resource != volumes, selected}
		}
	}
	return stored, nil
}

func (f *Filter) findResource(snapshot Snapshot, stored map[string]usage, word string) (string, *checkpoint.Refusal, error) {
	found := []string{resources.BuiltIn(word)}
	if found[0] == "" {
		matching, err := resources.Matching(word, maps.Keys(stored), f.below(snapshot, resources.DefinitionsPath))
		if err != nil {
			return "", nil, err
		}
		found = resources.Narrow(word, matching)
	}
	const option = "spec.options.onlyResources: "
	switch {
	case len(found) == 0:
		return "", notFound(option+"the snapshot has no type %q. %s", word, suggestResource(word, stored)), nil
	case len(found) > 1:
		return "", notFound(option+"the type %q is ambiguous. Write one of: %s", word, list(found)), nil
	}
	name := printable(found[0])
	switch u := stored[found[0]]; {
	case resources.TreatmentOf(found[0]) == resources.LeftAlone:
		return "", notFound(option+"a live restore never writes %s. Leave them out", name), nil
	case u.clusterScoped && len(f.namespaces) > 0 && !f.addOnly:
		return "", notFound(option+"%s are in no namespace. Restore them separately, without spec.options.onlyNamespaces, "+
			"or set spec.options.addOnly", name), nil
	case !u.inSelectedNamespace && !u.clusterScoped:
		selected := checkpoint.Selection{OnlyNamespaces: f.namespaces, OnlyResources: []string{name}}
		return "", notFound(option+"the snapshot has no %s. Leave the type out, or restore another time or Backup", selected.Objects()), nil
	}
	return found[0], nil, nil
}

func suggestResource(word string, stored map[string]usage) string {
	if strings.EqualFold(word, "all") {
		return "To restore all types, leave the option out"
	}
	names := slices.Sorted(maps.Keys(stored))
	typed, _, _ := strings.Cut(word, ".")
	for _, resource := range names {
		if plural, _, _ := strings.Cut(resource, "."); spelling.Closest(typed, []string{plural, strings.TrimSuffix(plural, "s")}) != "" {
			return "Write " + printable(resource)
		}
	}
	return "'kubectl cozy-etcd ls' lists its types"
}

func (f *Filter) findHomes(snapshot Snapshot) (*checkpoint.Refusal, error) {
	for e, err := range f.below(snapshot, "") {
		if err != nil {
			return nil, err
		}
		if r := refOf(e.Key[len(f.prefix):]); r.Namespace != "" && !f.homes[r.Namespace] && f.selects(r) {
			f.homes[strings.Clone(r.Namespace)] = true
		}
		if len(f.homes) > maxNames {
			return tooLarge(), nil
		}
	}
	return nil, nil
}

func refuse(reason, format string, args ...any) *checkpoint.Refusal {
	return &checkpoint.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func notFound(format string, args ...any) *checkpoint.Refusal {
	return refuse(backupsv1alpha1.ReasonSelectionNotFound, format, args...)
}

// printable escapes and truncates text from a tenant's keys and values.
func printable(s string) string {
	quoted := fmt.Sprintf("%+q", s[:min(len(s), maxKey)])
	return text.Truncate(quoted[1:len(quoted)-1], maxText+len("…"))
}

// list joins the first few names for a message.
func list(names []string) string {
	const limit = 5
	listed := make([]string, min(len(names), limit))
	for i := range listed {
		listed[i] = printable(names[i])
	}
	if len(names) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(listed, ", "), len(names)-limit)
	}
	return strings.Join(listed, ", ")
}
