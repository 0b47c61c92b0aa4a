// Package tenancy describes the tenants of an etcd: their namespaces, Cozystack Tenants, worker pools and Plans. A copy
// in a mirror stores that description in its recovery document, and "recover --full" creates the objects again.
package tenancy

import "strings"

// RootNamespace is the namespace of Cozystack's root Tenant.
const RootNamespace = "tenant-root"

// tenantPrefix begins the names of a Tenant's namespace and of its HelmRelease.
const tenantPrefix = "tenant-"

// TenantOf returns where the Tenant of a namespace is. Cozystack names a namespace after its Tenant and that Tenant's
// ancestors below the root. So tenant-a-b belongs to Tenant b in namespace tenant-a, and tenant-a belongs to Tenant a
// in namespace tenant-root. The root Tenant is in its own namespace.
func TenantOf(namespace string) (parent, name string) {
	lastDash := strings.LastIndex(namespace, "-")
	parent = namespace[:max(lastDash, 0)]
	if !strings.HasPrefix(parent, tenantPrefix) {
		parent = RootNamespace
	}
	return parent, namespace[lastDash+1:]
}

// Ancestors returns the namespaces above a Tenant's namespace, from the root down. It uses only the name.
func Ancestors(namespace string) []string {
	if namespace == RootNamespace || !strings.HasPrefix(namespace, tenantPrefix) {
		return nil
	}
	parent, _ := TenantOf(namespace)
	return append(Ancestors(parent), parent)
}
