package selection

import (
	"bytes"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// These are the resources that the checks treat specially, spelled as keyspace.PlaceOf returns them.
const (
	namespaces   = "namespaces"
	volumes      = "persistentvolumes"
	claims       = "persistentvolumeclaims"
	services     = "services"
	serviceCIDRs = "servicecidrs"
	ipAddresses  = "ipaddresses"
	pods         = "pods"
	jobs         = "jobs"
	nodes        = "nodes"
	autoscalers  = "horizontalpodautoscalers"
	statefulSets = "statefulsets"
	apiServices  = "apiservices.apiregistration.k8s.io"
	definitions  = "customresourcedefinitions.apiextensions.k8s.io"
)

// maxKey limits the part of a key that is parsed. It covers the longest group, resource, namespace and name together.
const maxKey = 700

// ref identifies an object by its resource, namespace and name.
type ref struct {
	keyspace.Place
	name string
}

// refOf parses a key that is relative to its control plane's prefix.
func refOf(key []byte) ref {
	key = key[:min(len(key), maxKey)]
	name := key[bytes.LastIndexByte(key, '/')+1:]
	return ref{Place: keyspace.PlaceOf(key), name: string(name)}
}

// isNamespace reports whether the object is a Namespace.
func (r ref) isNamespace() bool {
	return r.Resource == namespaces && r.Namespace == ""
}

func (r ref) isSecretOrConfigMap() bool {
	return r.Resource == "secrets" || r.Resource == "configmaps"
}

// homeNamespace returns the namespace that the object belongs to, or "" for a cluster-scoped object. Unlike the field
// Namespace, it treats a Namespace as belonging to itself.
func (r ref) homeNamespace() string {
	if r.isNamespace() {
		return r.name
	}
	return r.Namespace
}

// path returns namespace/name, or only the name of a cluster-scoped object.
func (r ref) path() string {
	return strings.TrimPrefix(r.Namespace+"/"+r.name, "/")
}

// String returns the resource and the path, for messages.
func (r ref) String() string {
	return r.Resource + " " + r.path()
}

// treatment returns what a live restore does with the objects of this resource.
func (r ref) treatment() resources.Treatment {
	return resources.TreatmentOf(r.Resource)
}

// isGenerated reports whether controllers create and delete the objects of a resource as they need them.
func isGenerated(resource string) bool {
	switch resource {
	case pods, jobs, "replicasets", "controllerrevisions", "endpoints", "endpointslices":
		return true
	}
	return resources.TreatmentOf(resource) == resources.LeftAlone
}

// isRegenerated reports whether Kubernetes creates an object again without a user's help. That applies to the generated
// resources, and to the two objects that Kubernetes puts into every namespace.
func isRegenerated(r ref) bool {
	isRootCA := r.Resource == "configmaps" && r.name == "kube-root-ca.crt"
	isDefaultAccount := r.Resource == "serviceaccounts" && r.name == "default"
	return isRootCA || isDefaultAccount || isGenerated(r.Resource)
}

// hasGroup reports whether the name of a resource includes an API group. That is true for custom resources, and for the
// built-in CRDs and APIServices.
func hasGroup(resource string) bool {
	return strings.Contains(resource, ".")
}

// isCustom reports whether a resource needs a CRD.
func isCustom(resource string) bool {
	return hasGroup(resource) && !resources.IsBuiltIn(resource)
}

// groupIn returns the API group in the name of a CRD or an APIService.
func groupIn(name string) string {
	_, group, _ := strings.Cut(name, ".")
	return group
}
