package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/command"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/cli/objects/manifest"
)

// spellings are the names of a type in lower case, and the API groups that serve it.
type spellings struct{ names, groups []string }

var leadingVersion = regexp.MustCompile(`^v\d+((alpha|beta)\d+)?(\.|$)`)

// match reports whether a word is NAME[.VERSION][.GROUP] for the type. As in kubectl, the first labels of the group are enough.
func (s spellings) match(word string) bool {
	name, qualifier, _ := strings.Cut(strings.ToLower(word), ".")
	return slices.Contains(s.names, name) && slices.ContainsFunc(s.groups, func(group string) bool {
		is := func(q string) bool { return q == "" || strings.HasPrefix(group+".", q+".") }
		return is(qualifier) || is(leadingVersion.ReplaceAllString(qualifier, ""))
	})
}

// shortNames are defined by the API server's registry, which is not a library.
var shortNames = map[string]string{
	"certificatesigningrequests": "csr", "configmaps": "cm", "cronjobs": "cj", "daemonsets": "ds", "deployments": "deploy",
	"endpoints": "ep", "events": "ev", "horizontalpodautoscalers": "hpa", "ingresses": "ing", "ipaddresses": "ip", "limitranges": "limits",
	"namespaces": "ns", "networkpolicies": "netpol", "nodes": "no", "persistentvolumeclaims": "pvc", "persistentvolumes": "pv",
	"poddisruptionbudgets": "pdb", "pods": "po", "priorityclasses": "pc", "replicasets": "rs", "replicationcontrollers": "rc",
	"resourcequotas": "quota", "serviceaccounts": "sa", "services": "svc", "statefulsets": "sts", "storageclasses": "sc",
	"volumeattributesclasses": "vac",
}

// builtIn has the stable built-in types, by resource. Alpha and beta types are disabled in most clusters, and must not hide a CRD.
var builtIn = sync.OnceValue(func() map[string]spellings {
	all := map[string]spellings{
		"customresourcedefinitions.apiextensions.k8s.io": {
			names: []string{"customresourcedefinitions", "customresourcedefinition", "crds", "crd"}, groups: []string{"apiextensions.k8s.io"},
		},
		"apiservices.apiregistration.k8s.io": {names: []string{"apiservices", "apiservice"}, groups: []string{"apiregistration.k8s.io"}},
	}
	for kind, t := range scheme.Scheme.AllKnownTypes() {
		_, hasMetadata := t.FieldByName("ObjectMeta")
		if !hasMetadata || !manifest.Stable(kind.Version) || !scheme.Scheme.Recognizes(kind.GroupVersion().WithKind(kind.Kind+"List")) {
			continue
		}
		plural, singular := meta.UnsafeGuessKindToResource(kind)
		r := plural.Resource
		all[r] = spellings{names: []string{r, singular.Resource, cmp.Or(shortNames[r], r)}, groups: append(all[r].groups, kind.Group)}
	}
	return all
})

func isBuiltIn(resource string) bool { return builtIn()[resource].names != nil }

// builtInResource returns the built-in resource that a word names, or "".
func builtInResource(word string) string {
	for resource, s := range builtIn() {
		if s.match(word) {
			return resource
		}
	}
	return ""
}

// BuiltInResources returns the names of the built-in resources, sorted.
func BuiltInResources() []string { return slices.Sorted(maps.Keys(builtIn())) }

// Resolve finds the types that are not built in among the CRDs and keys of the control planes.
func (q Query) Resolve(controlPlanes ...ControlPlane) (Query, error) {
	q.Terms = slices.Clone(q.Terms)
	resolved := map[string]string{}
	for i, t := range q.Terms {
		if t.Resource != "" {
			continue
		}
		if resolved[t.Type] == "" {
			resource, err := resolve(t.Type, controlPlanes)
			if err != nil {
				return q, err
			}
			resolved[t.Type] = resource
		}
		q.Terms[i].Resource = resolved[t.Type]
	}
	return q, nil
}

func resolve(word string, controlPlanes []ControlPlane) (string, error) {
	var found []string
	for _, p := range controlPlanes {
		more, err := p.resourcesNamed(word)
		if err != nil {
			return "", err
		}
		found = append(found, more...)
	}
	slices.Sort(found)
	switch found = slices.Compact(found); {
	case slices.Contains(found, strings.ToLower(word)):
		return strings.ToLower(word), nil
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return "", command.Errorf(command.ExitUsage, "the type %q is ambiguous. Use one of: %s", word, List(found))
	}
	return "", command.Errorf(command.ExitNotFound, "the snapshot has no type %q. Run ls without a type to see its resources", word)
}

// resourcesNamed returns the resources that a word may mean. Keys are enough for a plural, so that works without a readable CRD.
func (p ControlPlane) resourcesNamed(word string) (found []string, err error) {
	for resource := range p.resources {
		plural, group, _ := strings.Cut(resource, ".")
		if (spellings{names: []string{plural, strings.TrimSuffix(plural, "s")}, groups: []string{group}}).match(word) {
			found = append(found, resource)
		}
	}
	name, _, _ := strings.Cut(strings.ToLower(word), ".")
	for e, err := range p.keysUnder(definitionsPath) {
		if err != nil {
			return nil, err
		}
		value, err := e.Value()
		if err != nil {
			return nil, err
		}
		if !bytes.Contains(bytes.ToLower(value), []byte(`"`+name+`"`)) { // much faster than parsing a large schema
			continue
		}
		if d := manifest.DefinitionOf(value); d != nil && spellingsOf(d).match(word) {
			found = append(found, d.Names.Plural+"."+d.Group)
		}
	}
	return found, nil
}

func spellingsOf(d *manifest.Definition) spellings {
	names := append([]string{d.Names.Plural, d.Names.Singular, strings.ToLower(d.Names.Kind)}, d.Names.ShortNames...)
	return spellings{names: names, groups: []string{d.Group}}
}

// List joins the first few names for a message.
func List(names []string) string {
	const limit = 10
	if len(names) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit], ", "), len(names)-limit)
	}
	return strings.Join(names, ", ")
}
