package deletions

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	etcdv1alpha2 "github.com/cozy-etcd/cozy-etcd/controller/api/etcdoperator/v1alpha2"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/backup/lineage"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/restore/clusterspec"
	"github.com/cozy-etcd/cozy-etcd/controller/internal/runtime/deps/depstest"
)

func TestTheDeletionOfAControlPlaneIsRecordedOnItsEtcd(t *testing.T) {
	store := &kamajiv1alpha1.DataStore{Name: "parent"}
	store.Spec.Driver, store.Spec.Endpoints = kamajiv1alpha1.DriverEtcd, []string{"etcd.parent.svc:2379"}
	fakeAPI := fake.NewClientBuilder().WithScheme(api.NewScheme()).
		WithObjects(store, &etcdv1alpha2.EtcdCluster{Namespace: "parent", Name: "etcd"}).Build()
	r := &Recorder{Common: depstest.New(fakeAPI, nil, func() time.Time { return time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC) })}
	record := func(request ctrl.Request) {
		_, err := r.Reconcile(t.Context(), request)
		require.NoError(t, err)
	}

	deleted := &kamajiv1alpha1.TenantControlPlane{Namespace: "child", Name: "kube", UID: "7"}
	deleted.Spec.DataStore = store.Name
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[ctrl.Request]())
	defer queue.ShutDown()
	enqueueDeleted(t.Context(), event.DeleteEvent{Object: deleted}, queue)
	request, _ := queue.Get()
	record(request)
	record(request)
	record(ctrl.Request{Namespace: "missing", Name: "8"})

	cluster, err := lineage.RunningCluster(t.Context(), fakeAPI, "parent", "etcd")
	require.NoError(t, err)
	// This is the form of format 17. Do not update the literal.
	require.JSONEq(t, `[{"uid":"7","at":"2027-01-09T12:00:00Z"}]`, cluster.GetAnnotations()["cozy-etcd.io/deleted-control-planes"])

	for i := range 60 {
		record(ctrl.Request{Namespace: store.Name, Name: strconv.Itoa(100 + i)})
	}
	cluster, err = lineage.RunningCluster(t.Context(), fakeAPI, "parent", "etcd")
	require.NoError(t, err)
	require.Len(t, clusterspec.Deletions(cluster), 50)
	require.Equal(t, "159", clusterspec.Deletions(cluster)[49].UID)
}
