package kamaji

import (
	"net"
	"slices"
	"sort"
	"strings"

	"k8s.io/apimachinery/pkg/types"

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

// serviceSuffixes are what the names of a cluster's other Services add to its own.
var serviceSuffixes = []string{"-client", "-headless", "-voters"}

// serviceOf returns the Service of an endpoint such as etcd.tenant.svc:2379, or of a member behind one. Otherwise it is empty.
func serviceOf(endpoint string) types.NamespacedName {
	host, _, err := net.SplitHostPort(endpoint)
	if err != nil {
		host = endpoint
	}
	labels := strings.Split(host, ".")
	if at := slices.Index(labels, "svc"); at >= 2 {
		return types.NamespacedName{Namespace: labels[at-1], Name: labels[at-2]}
	}
	return types.NamespacedName{}
}

func pointsAt(endpoint, namespace, cluster string) bool {
	service := serviceOf(endpoint)
	suffix, found := strings.CutPrefix(service.Name, cluster)
	return service.Namespace == namespace && found && (suffix == "" || slices.Contains(serviceSuffixes, suffix))
}

// ClusterOf returns the EtcdCluster that a DataStore points at. It is empty for another database, or one outside Kubernetes.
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

// UsersOf returns the control planes that refer to one of the DataStores in their spec, status or overrides.
func UsersOf(controlPlanes []kamajiv1alpha1.TenantControlPlane, stores []string) []kamajiv1alpha1.TenantControlPlane {
	var users []kamajiv1alpha1.TenantControlPlane
	for i := range controlPlanes {
		p := &controlPlanes[i]
		overrides := func(o kamajiv1alpha1.DataStoreOverride) bool { return slices.Contains(stores, o.DataStore) }
		if slices.Contains(stores, p.Spec.DataStore) || slices.Contains(stores, p.Status.Storage.DataStoreName) ||
			slices.ContainsFunc(p.Spec.DataStoreOverrides, overrides) {
			users = append(users, *p)
		}
	}
	sort.Slice(users, func(i, j int) bool { return QualifiedName(&users[i]) < QualifiedName(&users[j]) })
	return users
}

// QualifiedName returns namespace/name.
func QualifiedName(p *kamajiv1alpha1.TenantControlPlane) string { return p.Namespace + "/" + p.Name }

// SchemaOf returns the first path segment of a control plane's keys. If Kamaji has not reported one, it assumes the default of
// releases before 26.7.4-edge. Later releases use the UID, but no snapshot has keys there until Kamaji has reported it.
func SchemaOf(p *kamajiv1alpha1.TenantControlPlane) string {
	switch {
	case p.Status.Storage.Setup.Schema != "":
		return p.Status.Storage.Setup.Schema
	case p.Spec.DataStoreSchema != "":
		return p.Spec.DataStoreSchema
	}
	return strings.ReplaceAll(p.Namespace+"_"+p.Name, "-", "_")
}
