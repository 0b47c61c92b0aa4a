package cozystack

// Labels of Cozystack's objects.
const (
	// LabelApplicationKind and LabelApplicationName are set on the HelmRelease behind an application.
	LabelApplicationKind = "apps.cozystack.io/application.kind"
	LabelApplicationName = "apps.cozystack.io/application.name"
	// LabelNamespaceEtcd on a tenant's namespace names the namespace whose etcd it uses: its own, or an ancestor's.
	LabelNamespaceEtcd = "namespace.cozystack.io/etcd"
)
