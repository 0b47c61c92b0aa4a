package fleettest

import (
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/backupstrategy"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

// Move is the control plane acme/prod, which has moved from the etcd in the namespace "old" to that in "new". Only the
// Backup of the old etcd lists it.
type Move struct {
	Old, New *Tenant
	NewStore *kamajiv1alpha1.DataStore
	// Plane is left out if it is nil.
	Plane *kamajiv1alpha1.TenantControlPlane
}

// NewMove returns a Move that has succeeded.
func NewMove() *Move {
	m := &Move{Old: NewTenant("old"), New: NewTenant("new"), NewStore: DataStore("new")}
	m.Plane = ControlPlane("prod", "custom", "new")
	List(m.Old.Backup, m.Plane)
	m.Add(DataStore("old"), m.NewStore)
	return m
}

// Add adds objects to the cluster.
func (m *Move) Add(objects ...client.Object) { m.Old.Others = append(m.Old.Others, objects...) }

// Builder returns a builder of a fake client with all objects.
func (m *Move) Builder() *fake.ClientBuilder {
	b := Builder(m.Old, m.New)
	if m.Plane != nil {
		b.WithObjects(m.Plane)
	}
	return b
}

// DataStore returns the DataStore of a Tenant, which is named after its namespace.
func DataStore(namespace string) *kamajiv1alpha1.DataStore {
	return &kamajiv1alpha1.DataStore{Name: namespace, Spec: kamajiv1alpha1.DataStoreSpec{
		Driver: kamajiv1alpha1.DriverEtcd, Endpoints: []string{"etcd." + namespace + ".svc:2379"},
	}}
}

// ControlPlane returns a ready control plane in the namespace acme.
func ControlPlane(name, schema, store string) *kamajiv1alpha1.TenantControlPlane {
	plane := &kamajiv1alpha1.TenantControlPlane{Namespace: "acme", Name: name, UID: types.UID("uid-" + name)}
	plane.Spec.DataStore = store
	plane.Status.Storage.DataStoreName = store
	plane.Status.Storage.Setup.Schema = schema
	plane.Status.Kubernetes.Version.Status = "Ready"
	return plane
}

// List makes a Backup list one control plane, on the DataStore of the Backup's Tenant.
func List(backup *backupsv1alpha1.Backup, plane *kamajiv1alpha1.TenantControlPlane) {
	backup.Spec.DriverMetadata[backupsv1alpha1.MetadataControlPlanes] = backupstrategy.ControlPlanes{{
		Namespace: plane.Namespace, Name: plane.Name, UID: string(plane.UID),
		DataStore: backup.Namespace, DataStoreSchema: backupstrategy.Schema(plane.Status.Storage.Setup.Schema),
	}}.Encode()
}
