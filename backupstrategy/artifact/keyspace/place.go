package keyspace

import (
	"bytes"
	"slices"
	"strings"
)

// Place is the resource and namespace of a Kubernetes object, as encoded in its key.
type Place struct {
	Resource  string `json:"resource"`            // such as pods, or ciliumnodes.cilium.io
	Namespace string `json:"namespace,omitempty"` // empty for cluster-scoped objects
}

// renamed maps key prefixes to resources whose name differs: the API server's SpecialDefaultResourcePrefixes.
var renamed = map[string]string{
	"controllers":        "replicationcontrollers",
	"minions":            "nodes",
	"ingress":            "ingresses",
	"services/endpoints": "endpoints",
	"services/specs":     "services",
}

// PlaceOf parses a key such as pods/default/web. The caller must have removed the API server's prefix and the slash
// after it. If the resource is not built in, the key starts with its API group.
func PlaceOf(key []byte) Place {
	parts := strings.Split(string(key), "/")
	resource := parts[0]
	rest := parts[1:]
	switch {
	case len(rest) > 1 && strings.Contains(resource, "."):
		// The first segment is an API group, and the second is the resource.
		resource = rest[0] + "." + resource
		rest = rest[1:]
	case len(rest) > 1 && resource == "services":
		// Services and Endpoints have a prefix of two segments.
		resource += "/" + rest[0]
		rest = rest[1:]
	}
	if name, ok := renamed[resource]; ok {
		resource = name
	}

	p := Place{Resource: resource}
	// What remains is namespace/name, or only the name of a cluster-scoped object.
	if len(rest) > 1 {
		p.Namespace = rest[0]
	}
	return p
}

// FolderOf returns the start of the keys of a resource, such as minions/ for nodes. It is the inverse of PlaceOf.
func FolderOf(resource string) string {
	for folder, name := range renamed {
		if name == resource {
			return folder + "/"
		}
	}
	if plural, group, hasGroup := strings.Cut(resource, "."); hasGroup {
		return group + "/" + plural + "/"
	}
	return resource + "/"
}

// runtimePrefixes hold the identities, addresses and leadership of running API servers, controllers and kubelets.
// Restoring old values would advertise a server that is gone, or produce two leaders.
var runtimePrefixes = []string{
	"masterleases/",     // addresses of API servers, for the kubernetes Service
	"peerserverleases/", // addresses of API servers, for their peers
	"leases/",           // leaders, node heartbeats, API server identities
	"leasecandidates/",  // candidates for leader election
	"storageversions/",  // the versions that each API server writes
}

// compactionKeys are written by API servers outside all prefixes, or under a prefix that an etcd proxy adds.
var compactionKeys = []string{"compact_rev_key", "compact_rev_key_apiserver"}

// OfServers reports whether a key holds runtime state of the control plane, such as a leader's Lease, and not data. The
// key is given without the API server's prefix.
func OfServers(key []byte) bool {
	for _, prefix := range runtimePrefixes {
		if bytes.HasPrefix(key, []byte(prefix)) {
			return true
		}
	}
	return slices.ContainsFunc(compactionKeys, func(k string) bool { return string(key) == k })
}
