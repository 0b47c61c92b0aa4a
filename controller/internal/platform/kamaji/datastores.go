package kamaji

import (
	"net"
	"slices"
	"sort"
	"strings"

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

// pointsAt reports whether an endpoint, such as etcd.tenant.svc:2379, is a Service of the cluster or a member behind one.
func pointsAt(endpoint, namespace, cluster string) bool {
	host, _, err := net.SplitHostPort(endpoint)
	if err != nil {
		host = endpoint
	}
	labels := strings.Split(host, ".")
	at := slices.Index(labels, "svc")
	if at < 2 || labels[at-1] != namespace {
		return false
	}
	return slices.Contains([]string{cluster, cluster + "-client", cluster + "-headless", cluster + "-voters"}, labels[at-2])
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
