package kamaji

import (
	"net"
	"slices"
	"sort"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// DataStoresOf returns the DataStores whose endpoints are a cluster's Services, sorted by name.
func DataStoresOf(stores []kamajiv1alpha1.DataStore, namespace, cluster string) []kamajiv1alpha1.DataStore {
	var found []kamajiv1alpha1.DataStore
	onCluster := func(endpoint string) bool { return pointsAt(endpoint, namespace, cluster) }
	for _, s := range stores {
		if s.Spec.Driver == kamajiv1alpha1.DriverEtcd && slices.ContainsFunc(s.Spec.Endpoints, onCluster) {
			found = append(found, s)
		}
	}
	sort.Slice(found, func(i, j int) bool { return found[i].Name < found[j].Name })
	return found
}

// serviceSuffixes follow the cluster's name in the names of its other Services, as in etcd-client.
var serviceSuffixes = []string{"-client", "-headless", "-voters"}

// serviceOf returns the Service of an endpoint such as etcd.tenant.svc:2379, or of a member behind one. For any other
// endpoint it returns an empty name.
func serviceOf(endpoint string) types.NamespacedName {
	host, _, err := net.SplitHostPort(endpoint)
	if err != nil {
		host = endpoint
	}

	// The host has the form [MEMBER.]SERVICE.NAMESPACE.svc[.DOMAIN].
	labels := strings.Split(host, ".")
	svc := slices.Index(labels, "svc")
	if svc < 2 {
		return types.NamespacedName{}
	}
	return types.NamespacedName{Namespace: labels[svc-1], Name: labels[svc-2]}
}

// pointsAt reports whether an endpoint is one of the Services of a cluster.
func pointsAt(endpoint, namespace, cluster string) bool {
	service := serviceOf(endpoint)
	suffix, found := strings.CutPrefix(service.Name, cluster)
	if service.Namespace != namespace || !found {
		return false
	}
	return suffix == "" || slices.Contains(serviceSuffixes, suffix)
}

// ClusterOf returns the EtcdCluster that a DataStore points at. It is empty for another database, or one outside
// Kubernetes.
func ClusterOf(store *kamajiv1alpha1.DataStore) types.NamespacedName {
	if store.Spec.Driver != kamajiv1alpha1.DriverEtcd || len(store.Spec.Endpoints) == 0 {
		return types.NamespacedName{}
	}
	cluster := serviceOf(store.Spec.Endpoints[0])
	for _, suffix := range serviceSuffixes {
		cluster.Name = strings.TrimSuffix(cluster.Name, suffix)
	}
	return cluster
}

// OnlyClusterOf is like ClusterOf, but is also empty unless all endpoints lead to that cluster.
func OnlyClusterOf(store *kamajiv1alpha1.DataStore) types.NamespacedName {
	cluster := ClusterOf(store)
	for _, endpoint := range store.Spec.Endpoints {
		if !pointsAt(endpoint, cluster.Namespace, cluster.Name) {
			return types.NamespacedName{}
		}
	}
	return cluster
}

// NamespacesOf returns the namespaces of the Services that a DataStore's endpoints name, as in etcd.NAMESPACE.svc:2379.
func NamespacesOf(store *kamajiv1alpha1.DataStore) []string {
	var namespaces []string
	for _, endpoint := range store.Spec.Endpoints {
		parts := strings.FieldsFunc(endpoint, func(r rune) bool { return r == '.' || r == ':' })
		svcIndex := slices.Index(parts, "svc")
		if svcIndex < 1 {
			continue
		}
		namespace := parts[svcIndex-1]
		if !slices.Contains(namespaces, namespace) {
			namespaces = append(namespaces, namespace)
		}
	}
	return namespaces
}

// UsersOf returns the control planes that refer to one of the DataStores in their spec, status or overrides.
func UsersOf(controlPlanes []kamajiv1alpha1.TenantControlPlane, stores []string) []kamajiv1alpha1.TenantControlPlane {
	var users []kamajiv1alpha1.TenantControlPlane
	for i := range controlPlanes {
		if usesAnyDataStore(&controlPlanes[i], stores) {
			users = append(users, controlPlanes[i])
		}
	}
	sort.Slice(users, func(i, j int) bool { return QualifiedName(&users[i]) < QualifiedName(&users[j]) })
	return users
}

func usesAnyDataStore(p *kamajiv1alpha1.TenantControlPlane, stores []string) bool {
	return slices.ContainsFunc(DataStoresUsedBy(p), func(name string) bool { return slices.Contains(stores, name) })
}

// DataStoresUsedBy returns the names of the DataStores in a control plane's spec, status and overrides, each once.
func DataStoresUsedBy(p *kamajiv1alpha1.TenantControlPlane) []string {
	names := sets.New(p.Spec.DataStore, p.Status.Storage.DataStoreName)
	for _, override := range p.Spec.DataStoreOverrides {
		names.Insert(override.DataStore)
	}
	return sets.List(names.Delete(""))
}

// QualifiedName returns namespace/name.
func QualifiedName(p *kamajiv1alpha1.TenantControlPlane) string { return p.Namespace + "/" + p.Name }

// SchemaOf returns the first path segment of a control plane's keys. Kamaji calls that segment the schema. If neither
// the status nor the spec has one, SchemaOf assumes the default of Kamaji before 26.7.4-edge. Later releases default to
// the UID, but they report the schema before any snapshot has keys under it.
func SchemaOf(p *kamajiv1alpha1.TenantControlPlane) backupstrategy.Schema {
	switch {
	case p.Status.Storage.Setup.Schema != "":
		return backupstrategy.Schema(p.Status.Storage.Setup.Schema)
	case p.Spec.DataStoreSchema != "":
		return backupstrategy.Schema(p.Spec.DataStoreSchema)
	}
	return backupstrategy.DefaultSchema(p.Namespace, p.Name)
}
