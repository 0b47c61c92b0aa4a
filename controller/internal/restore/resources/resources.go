// Package resources finds the resource that one of kubectl's spellings of a type means, without an API server. A resource is named as
// keyspace.PlaceOf does: pods, or certificates.cert-manager.io.
package resources

import (
	"bytes"
	"cmp"
	"encoding/json"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
)

// DefinitionsPath is where CustomResourceDefinitions are stored, below a control plane's prefix.
const DefinitionsPath = "apiextensions.k8s.io/customresourcedefinitions/"

// spellings are the names of a type in lower case, and the API groups that serve it.
type spellings struct {
	names, groups []string
	kind          string
}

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
			kind: "CustomResourceDefinition",
		},
		"apiservices.apiregistration.k8s.io": {
			names: []string{"apiservices", "apiservice"}, groups: []string{"apiregistration.k8s.io"}, kind: "APIService",
		},
	}
	for kind, t := range scheme.Scheme.AllKnownTypes() {
		_, hasMetadata := t.FieldByName("ObjectMeta")
		if !hasMetadata || !Stable(kind.Version) || !scheme.Scheme.Recognizes(kind.GroupVersion().WithKind(kind.Kind+"List")) {
			continue
		}
		// A test compares each of these plurals with what a real API server serves.
		plural, singular := meta.UnsafeGuessKindToResource(kind)
		r := plural.Resource
		all[r] = spellings{
			names:  []string{r, singular.Resource, cmp.Or(shortNames[r], r)},
			groups: append(all[r].groups, kind.Group),
			kind:   kind.Kind,
		}
	}
	return all
})

// Stable reports whether an API version is neither alpha nor beta.
func Stable(version string) bool {
	return !strings.Contains(version, "alpha") && !strings.Contains(version, "beta")
}

// IsBuiltIn reports whether a resource is built in and stable.
func IsBuiltIn(resource string) bool { return builtIn()[resource].names != nil }

// KindOf returns the kind of a built-in resource, or "".
func KindOf(resource string) string { return builtIn()[resource].kind }

// BuiltIn returns the built-in resource that a word names, or "".
func BuiltIn(word string) string {
	for resource, s := range builtIn() {
		if s.match(word) {
			return resource
		}
	}
	return ""
}

// BuiltInNames returns the names of the built-in resources, sorted.
func BuiltInNames() []string { return slices.Sorted(maps.Keys(builtIn())) }

// Matching returns the resources that a word may mean, among those that have keys and those that CRDs define. Keys are enough for a
// plural, so that works without a readable CRD. The result may have duplicates.
func Matching(word string, stored iter.Seq[string], definitions iter.Seq2[keyspace.Entry, error]) (found []string, err error) {
	for resource := range stored {
		plural, group, _ := strings.Cut(resource, ".")
		if (spellings{names: []string{plural, strings.TrimSuffix(plural, "s")}, groups: []string{group}}).match(word) {
			found = append(found, resource)
		}
	}
	for e, err := range definitions {
		if err != nil {
			return nil, err
		}
		value, err := e.Value()
		if err != nil {
			return nil, err
		}
		if resource := definedAs(word, value); resource != "" {
			found = append(found, resource)
		}
	}
	return found, nil
}

// maxResource is the longest name of a CRD.
const maxResource = 253

// definedAs returns the resource of a stored CRD if a word names it, or "".
func definedAs(word string, value []byte) string {
	name, _, _ := strings.Cut(strings.ToLower(word), ".")
	if !bytes.Contains(bytes.ToLower(value), []byte(`"`+name+`"`)) { // much faster than parsing a large schema
		return ""
	}
	var crd struct {
		Spec struct {
			Group string
			Names struct {
				Plural, Singular, Kind string
				ShortNames             []string
			}
		}
	}
	if json.Unmarshal(value, &crd) != nil {
		return ""
	}
	n, resource := crd.Spec.Names, crd.Spec.Names.Plural+"."+crd.Spec.Group
	s := spellings{names: append(n.ShortNames, n.Plural, n.Singular, strings.ToLower(n.Kind)), groups: []string{crd.Spec.Group}}
	if len(resource) > maxResource || !s.match(word) {
		return ""
	}
	return resource
}

// Narrow sorts the results of Matching and removes duplicates. A resource whose full name is the word wins over the others.
func Narrow(word string, found []string) []string {
	if exact := strings.ToLower(word); slices.Contains(found, exact) {
		return []string{exact}
	}
	slices.Sort(found)
	return slices.Compact(found)
}
