package kube

import (
	"bytes"
	"strings"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy/artifact/keyspace"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/resources"
)

// These are the resources that the checks treat specially, spelled as keyspace.PlaceOf returns them.
const (
	Namespaces     = "namespaces"
	Volumes        = "persistentvolumes"
	Claims         = "persistentvolumeclaims"
	Services       = "services"
	Endpoints      = "endpoints"
	EndpointSlices = "endpointslices"
	ServiceCIDRs   = "servicecidrs"
	IPAddresses    = "ipaddresses"
	Pods           = "pods"
	Jobs           = "jobs"
	Nodes          = "nodes"
	Autoscalers    = "horizontalpodautoscalers"
	StatefulSets   = "statefulsets"
	APIServices    = "apiservices.apiregistration.k8s.io"
	Definitions    = "customresourcedefinitions.apiextensions.k8s.io"
)

// MaxKey limits the part of a key that is parsed. It covers the longest group, resource, namespace and name together.
const MaxKey = 700

// Ref identifies an object by its resource, namespace and name.
type Ref struct {
	keyspace.Place
	Name string
}

// RefOf parses a key that is relative to its control plane's prefix.
func RefOf(key []byte) Ref {
	key = key[:min(len(key), MaxKey)]
	name := key[bytes.LastIndexByte(key, '/')+1:]
	return Ref{Place: keyspace.PlaceOf(key), Name: string(name)}
}

// IsNamespace reports whether the object is a Namespace.
func (r Ref) IsNamespace() bool {
	return r.Resource == Namespaces && r.Namespace == ""
}

// IsSecretOrConfigMap reports whether the object is a Secret or a ConfigMap.
func (r Ref) IsSecretOrConfigMap() bool {
	return r.Resource == "secrets" || r.Resource == "configmaps"
}

// HomeNamespace returns the namespace that the object belongs to, or "" for a cluster-scoped object. Unlike the field
// Namespace, it treats a Namespace as belonging to itself.
func (r Ref) HomeNamespace() string {
	if r.IsNamespace() {
		return r.Name
	}
	return r.Namespace
}

// Path returns namespace/name, or only the name of a cluster-scoped object.
func (r Ref) Path() string {
	return strings.TrimPrefix(r.Namespace+"/"+r.Name, "/")
}

// String returns the resource and the path, for messages.
func (r Ref) String() string {
	return r.Resource + " " + r.Path()
}

// Treatment returns what a live restore does with the objects of this resource.
func (r Ref) Treatment() resources.Treatment {
	return resources.TreatmentOf(r.Resource)
}

// IsGenerated reports whether controllers create and delete the objects of a resource as they need them.
func IsGenerated(resource string) bool {
	switch resource {
	case Pods, Jobs, "replicasets", "controllerrevisions", Endpoints, EndpointSlices:
		return true
	}
	return resources.TreatmentOf(resource) == resources.LeftAlone
}

// IsRegenerated reports whether Kubernetes creates an object again without a user's help. That applies to the generated
// resources, and to the two objects that Kubernetes puts into every namespace.
func IsRegenerated(r Ref) bool {
	isRootCA := r.Resource == "configmaps" && r.Name == "kube-root-ca.crt"
	isDefaultAccount := r.Resource == "serviceaccounts" && r.Name == "default"
	return isRootCA || isDefaultAccount || IsGenerated(r.Resource)
}

// ServiceOf returns the Service whose addresses an Endpoints object or an EndpointSlice lists. For any other object, it
// returns the zero Ref.
func ServiceOf(r Ref, value []byte) Ref {
	services := keyspace.Place{Resource: Services, Namespace: r.Namespace}
	switch r.Resource {
	case Endpoints:
		return Ref{Place: services, Name: r.Name}
	case EndpointSlices:
		return Ref{Place: services, Name: labelOf(value, "kubernetes.io/service-name")}
	}
	return Ref{}
}

// HasGroup reports whether the name of a resource includes an API group. That is true for custom resources, and for the
// built-in CRDs and APIServices.
func HasGroup(resource string) bool {
	return strings.Contains(resource, ".")
}

// IsCustom reports whether a resource needs a CRD.
func IsCustom(resource string) bool {
	return HasGroup(resource) && !resources.IsBuiltIn(resource)
}

// GroupIn returns the API group in the name of a CRD or an APIService.
func GroupIn(name string) string {
	_, group, _ := strings.Cut(name, ".")
	return group
}

// AllocatorsPath holds the bitmaps of allocated Service IPs and node ports. API servers rebuild these bitmaps from the
// Services, so a partial restore does not copy them from the snapshot.
const AllocatorsPath = "ranges/"
