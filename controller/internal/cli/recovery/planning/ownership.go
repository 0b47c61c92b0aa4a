package planning

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// ownership says whether a control plane's namespace and object are the tenant's. It is zero until that is decided.
type ownership struct {
	etcdNamespace string
	// InOwnNamespace means that its namespace is one of the tenant's own.
	InOwnNamespace bool
	// LeftOut means that its namespace is not the tenant's own, and that no administrator has brought it back there.
	LeftOut bool
	// hasPodSecurity means that its namespace has a Pod Security level.
	hasPodSecurity bool
	// restoredPrivileged means that the level is "privileged", and comes from a recovery document.
	restoredPrivileged bool

	// Exists means that the cluster has a TenantControlPlane of this name.
	Exists bool
	// UID is that of the TenantControlPlane that the plan has seen.
	UID types.UID
	// Survived means that the existing TenantControlPlane is the very object that the snapshot lists.
	Survived bool
	// Deleting means that the TenantControlPlane or its namespace is being deleted.
	Deleting bool
}

// ownershipOf counts a namespace as the tenant's own if the etcd is in it, or if Cozystack has labelled it as using the
// etcd. The label can be trusted, because tenants cannot label namespaces.
func (t *EtcdPlan) ownershipOf(cp *ControlPlane) ownership {
	namespace := &metav1.ObjectMeta{Labels: t.expectedLabels(cp.Name.Namespace, cp.namespace.Labels)}
	besideEtcd := cp.Name.Namespace == t.Name.Namespace
	assignedToEtcd := namespace.Labels[cozystack.LabelNamespaceEtcd] == t.Name.Namespace
	level := namespace.Labels[labelPodSecurity]
	s := ownership{
		etcdNamespace:      t.Name.Namespace,
		InOwnNamespace:     besideEtcd || assignedToEtcd,
		hasPodSecurity:     level != "",
		restoredPrivileged: level == levelPrivileged && backupsv1alpha1.IsImported(namespace),
	}

	dataStore, _, _ := unstructured.NestedString(cp.live.Object, "status", "storage", "dataStoreName")
	hasItsPrefix := ReportedSchemaOf(cp.live) == cp.Listed.DataStoreSchema && dataStore == cp.Listed.DataStore
	broughtBack := cp.nameIsTaken && hasItsPrefix
	s.LeftOut = !s.InOwnNamespace && !broughtBack
	if s.LeftOut {
		return s
	}
	s.Exists = cp.nameIsTaken
	s.UID = cp.live.GetUID()
	s.Survived = isListed(cp.live, cp.Listed)
	s.Deleting = cp.isBeingDeleted()
	return s
}
