package fleettest

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	fluxv2 "github.com/cozy-etcd/cozy-etcd/controller/api/flux/v2"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/platform/cozystack"
)

// NewOwnEtcd returns a Tenant whose etcd belongs to a Kubernetes application. Its Plan is derived from the application's
// Plan, which has the application's name. Its Backup is named after the etcd.
func NewOwnEtcd(namespace, application string) *Tenant {
	t := NewTenant(namespace)
	etcd := cozystack.OwnEtcdName(application)
	release := "kubernetes-" + application
	t.Cluster.Name = etcd
	t.Cluster.Labels = map[string]string{fluxv2.LabelName: release}

	t.Backup.Name = etcd + "-1"
	t.Backup.Spec.ApplicationRef.Name = etcd
	t.Backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.ControlPlanes{
		{Namespace: namespace, Name: release, DataStoreSchema: backupstrategy.Schema(release)},
	}.Encode()

	owner := &backupsv1alpha1.Plan{Name: application}
	t.Plan.Name = application + "-etcd"
	t.Plan.Spec.ApplicationRef.Name = etcd
	t.Plan.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(owner, backupsv1alpha1.GroupVersion.WithKind("Plan")),
	}
	return t
}
