package assessment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/cozy-etcd/cozy-etcd/controller/api"
	kamajiv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/kamaji/v1alpha1"
	protectionv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/protection/v1alpha1"
)

func TestAControlPlaneIsProtectedOnlyWithEachOfItsEtcds(t *testing.T) {
	for name, c := range map[string]struct {
		resource, endpoint string
		other, want        protectionv1alpha1.Protection
	}{
		"both are backed up":    {"/configmaps", "etcd.b.svc:2379", protectionv1alpha1.Protected, protectionv1alpha1.Protected},
		"the other has no Plan": {"/configmaps", "etcd.b.svc:2379", protectionv1alpha1.NoPlan, protectionv1alpha1.NotRestorable},
		"it is no EtcdCluster":  {"/configmaps", "db.example.org:2379", protectionv1alpha1.Protected, protectionv1alpha1.NotRestorable},
		"it has only Events":    {"/events", "etcd.b.svc:2379", protectionv1alpha1.NoPlan, protectionv1alpha1.Protected},
		"it is the same etcd":   {"/configmaps", "etcd.a.svc:2379", protectionv1alpha1.NoPlan, protectionv1alpha1.Protected},
	} {
		t.Run(name, func(t *testing.T) {
			tcp := &kamajiv1alpha1.TenantControlPlane{Namespace: "a", Name: "prod"}
			tcp.Spec.DataStoreOverrides = []kamajiv1alpha1.DataStoreOverride{{Resource: c.resource, DataStore: "fast"}}
			store := &kamajiv1alpha1.DataStore{Name: "fast"}
			store.Spec.Driver = kamajiv1alpha1.DriverEtcd
			store.Spec.Endpoints = []string{c.endpoint}
			other := &protectionv1alpha1.EtcdProtection{Namespace: "b", Name: "etcd"}
			other.Status.Protection = c.other
			overrides, err := readOverrides(t.Context(), fake.NewClientBuilder().WithScheme(api.NewScheme()).WithObjects(store, other).Build(), tcp)
			require.NoError(t, err)

			// An etcd at zero replicas needs no Plan.
			e := &Etcd{Namespace: "a", Name: "etcd", Health: protectionv1alpha1.ScaledToZero, now: time.Unix(1000, 0)}
			e.NewestBackup = &protectionv1alpha1.Backup{Name: "b", TakenAt: metav1.NewTime(e.now)}
			e.controlPlanes = []controlPlane{{name: "a/prod", overrides: overrides}}
			const listed = true
			e.concludeProtection(listed)
			require.Equal(t, c.want, e.Protection)

			e.Attention = e.partProblems()
			newest := &protectionv1alpha1.ApplicationBackup{}
			own, _ := Application{ControlPlane: tcp, Etcd: &e.Assessment}.protection(newest)
			require.Equal(t, c.want, own)
			neighbor, _ := Application{ControlPlane: &kamajiv1alpha1.TenantControlPlane{}, Etcd: &e.Assessment}.protection(newest)
			require.Equal(t, protectionv1alpha1.Protected, neighbor)
		})
	}
}
