package kamaji

import (
	"testing"

	"github.com/stretchr/testify/require"

	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
)

func TestDataStoresOfACluster(t *testing.T) {
	for endpoint, want := range map[string]bool{
		"etcd.tenant.svc:2379":                     true,
		"etcd-client.tenant.svc:2379":              true,
		"etcd-headless.tenant.svc.cozy.local:2379": true,
		"etcd-x1.etcd.tenant.svc:2379":             true,
		"etcd-voters.tenant.svc:2379":              true,
		"etcd.tenant.svc":                          true,
		"etcd.tenant.svc.etcd.other.svc:2379":      true,
		"etcd.other.svc:2379":                      false,
		"etcd2.tenant.svc:2379":                    false,
		"etcd.tenant:2379":                         false,
		"svc:2379":                                 false,
		"10.0.0.1:2379":                            false,
	} {
		ds := kamajiv1alpha1.DataStore{
			Name: "x"}
		ds.Spec.Driver = kamajiv1alpha1.DriverEtcd
		ds.Spec.Endpoints = []string{"10.9.9.9:1", endpoint}
		require.Equal(t, want, len(DataStoresOf([]kamajiv1alpha1.DataStore{ds}, "tenant", "etcd")) == 1, endpoint)
	}
}

func TestEveryKindOfReferenceMakesAControlPlaneAUser(t *testing.T) {
	all := make([]kamajiv1alpha1.TenantControlPlane, 4)
	all[0].Name = "by-spec"
	all[0].Spec.DataStore = "ds"
	all[1].Name = "by-status"
	all[1].Status.Storage.DataStoreName = "ds"
	all[2].Name = "by-override"
	all[2].Spec.DataStore = "other"
	all[2].Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: "/events", DataStore: "ds"}}
	all[3].Name = "elsewhere"
	all[3].Spec.DataStore = "other"

	require.Equal(t, []kamajiv1alpha1.TenantControlPlane{all[2], all[0], all[1]}, UsersOf(all, []string{"ds"}))
}
