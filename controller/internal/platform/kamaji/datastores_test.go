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
		ds := kamajiv1alpha1.DataStore{}
		ds.Name, ds.Spec.Driver, ds.Spec.Endpoints = "x", kamajiv1alpha1.DriverEtcd, []string{"10.9.9.9:1", endpoint}
		require.Equal(t, want, len(DataStoresOf([]kamajiv1alpha1.DataStore{ds}, "tenant", "etcd")) == 1, endpoint)
	}
}

func TestEveryKindOfReferenceMakesAControlPlaneAUser(t *testing.T) {
	all := make([]kamajiv1alpha1.TenantControlPlane, 4)
	all[0].Name, all[0].Spec.DataStore = "by-spec", "ds"
	all[1].Name, all[1].Status.Storage.DataStoreName = "by-status", "ds"
	all[2].Name, all[2].Spec.DataStore = "by-override", "other"
	all[2].Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: "/events", DataStore: "ds"}}
	all[3].Name, all[3].Spec.DataStore = "elsewhere", "other"

	require.Equal(t, []kamajiv1alpha1.TenantControlPlane{all[2], all[0], all[1]}, UsersOf(all, []string{"ds"}))
}
