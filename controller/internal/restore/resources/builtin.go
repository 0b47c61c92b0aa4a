package resources

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/kubernetes/scheme"
)

// shortNames has the short name of each built-in resource that has one. The API server defines these names in its
// registry, which cannot be imported as a library.
var shortNames = map[string]string{
	"certificatesigningrequests": "csr",
	"configmaps":                 "cm",
	"cronjobs":                   "cj",
	"daemonsets":                 "ds",
	"deployments":                "deploy",
	"endpoints":                  "ep",
	"events":                     "ev",
	"horizontalpodautoscalers":   "hpa",
	"ingresses":                  "ing",
	"ipaddresses":                "ip",
	"limitranges":                "limits",
	"namespaces":                 "ns",
	"networkpolicies":            "netpol",
	"nodes":                      "no",
	"persistentvolumeclaims":     "pvc",
	"persistentvolumes":          "pv",
	"poddisruptionbudgets":       "pdb",
	"pods":                       "po",
	"priorityclasses":            "pc",
	"replicasets":                "rs",
	"replicationcontrollers":     "rc",
	"resourcequotas":             "quota",
	"serviceaccounts":            "sa",
	"services":                   "svc",
	"statefulsets":               "sts",
	"storageclasses":             "sc",
	"volumeattributesclasses":    "vac",
}

// builtInTypes returns the stable built-in types, by resource.
var builtInTypes = sync.OnceValue(findBuiltInTypes)

// findBuiltInTypes reads the built-in types from the scheme of client-go. It leaves out alpha and beta types, because
// most clusters disable them, and they must not hide a CRD of the same name.
func findBuiltInTypes() map[string]resourceType {
	// The scheme lacks these two types.
	types := map[string]resourceType{
		"customresourcedefinitions.apiextensions.k8s.io": {
			names:  []string{"customresourcedefinitions", "customresourcedefinition", "crds", "crd"},
			groups: []string{"apiextensions.k8s.io"},
			kind:   "CustomResourceDefinition",
		},
		"apiservices.apiregistration.k8s.io": {
			names:  []string{"apiservices", "apiservice"},
			groups: []string{"apiregistration.k8s.io"},
			kind:   "APIService",
		},
	}

	for gvk, goType := range scheme.Scheme.AllKnownTypes() {
		// The scheme also has options, lists and requests. A type that is stored has metadata, and can be listed.
		_, hasMetadata := goType.FieldByName("ObjectMeta")
		canBeListed := scheme.Scheme.Recognizes(gvk.GroupVersion().WithKind(gvk.Kind + "List"))
		isStored := hasMetadata && canBeListed
		if !isStored || !Stable(gvk.Version) {
			continue
		}

		// A test compares each of these guessed plurals with what a real API server serves.
		plural, singular := meta.UnsafeGuessKindToResource(gvk)
		resource := plural.Resource
		// A resource without a short name repeats its plural in that place.
		types[resource] = resourceType{
			names:  []string{resource, singular.Resource, cmp.Or(shortNames[resource], resource)},
			groups: append(types[resource].groups, gvk.Group),
			kind:   gvk.Kind,
		}
	}
	return types
}

// Stable reports whether an API version is neither alpha nor beta.
func Stable(version string) bool {
	return !strings.Contains(version, "alpha") && !strings.Contains(version, "beta")
}

// IsBuiltIn reports whether a resource is built in and stable.
func IsBuiltIn(resource string) bool {
	_, found := builtInTypes()[resource]
	return found
}

// KindOf returns the kind of a built-in resource, or "".
func KindOf(resource string) string {
	return builtInTypes()[resource].kind
}

// BuiltIn returns the built-in resource that a word names, or "".
func BuiltIn(word string) string {
	for resource, builtInType := range builtInTypes() {
		if builtInType.matches(word) {
			return resource
		}
	}
	return ""
}

// BuiltInNames returns the names of the built-in resources, sorted.
func BuiltInNames() []string {
	return slices.Sorted(maps.Keys(builtInTypes()))
}
