package restorecleanup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/domain/lock"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
	"github.com/cozy-etcd/cozy-etcd/tests/builder"
)

func TestALockIsDeletedOnceNothingIsLeftOfItsEtcd(t *testing.T) {
	store := &kamajiv1alpha1.DataStore{Name: "a"}
	store.Spec.Driver = kamajiv1alpha1.DriverEtcd
	store.Spec.Endpoints = []string{"etcd.a.svc:2379"}
	otherBackup := builder.Backup("a", "b").Build()
	otherBackup.Spec.ApplicationRef.Name = "other"

	for name, c := range map[string]struct {
		object client.Object
		fence  *lock.Fence
		stays  bool
	}{
		"only another etcd's Backup": {object: otherBackup},
		"its cluster":                {object: &etcdv1alpha2.EtcdCluster{Namespace: "a", Name: "etcd"}, stays: true},
		"a Backup":                   {object: builder.Backup("a", "b").Build(), stays: true},
		"a DataStore":                {object: store, stays: true},
		"its holder":                 {object: &backupsv1alpha1.RestoreJob{Namespace: "a", Name: "r", UID: "1"}, stays: true},
		"a fence":                    {object: otherBackup.DeepCopy(), fence: &lock.Fence{Job: "r"}, stays: true},
	} {
		cluster := fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(c.object).Build()
		common := depstest.New(cluster, &events.FakeRecorder{}, time.Now)
		r := &Locks{Common: common, Store: lock.NewUncachedStore(cluster, common.Uncached, time.Now), Leases: cluster}
		holder := &lock.Claim{Kind: "RestoreJob", Name: "r", UID: "1"}
		require.NoError(t, r.Store.Save(t.Context(), &lock.Lock{Namespace: "a", Application: "etcd", Holder: holder, Fence: c.fence}))

		require.NoError(t, r.Sweep(t.Context()), name)

		leases := &coordinationv1.LeaseList{}
		require.NoError(t, cluster.List(t.Context(), leases))
		require.Equal(t, c.stays, len(leases.Items) == 1, name)
	}
}
