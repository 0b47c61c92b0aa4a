package cluster

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	backupsv1alpha1 "github.com/cozy-etcd/cozy-etcd/controller/api/backups/v1alpha1"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// repairPeriod is longer than the intervals at which Kubernetes repairs allocations and resyncs its controllers.
const repairPeriod = 5 * time.Minute

// A tenant brings a namespace back while clients write to its control plane and to a neighbour, and again while a member is replaced.
func TestUndelete(t *testing.T) {
	c := connect(t)
	c.needKamaji(t)
	tn := c.install(t, map[string]any{"replicas": 3})
	roles := []string{"cozy:tenant:admin"}
	if tn.Get(t.Context(), client.ObjectKey{Name: roles[0]}, &rbacv1.ClusterRole{}) != nil {
		roles = stage.TenantRoles
	}
	t.Log("the user has", roles)
	plugin, user := tn.newPlugin(), stage.TenantAdmin(t, tn, tn.namespace, roles...)
	prod, neighbour := tn.startNamedControlPlane("prod"), tn.startNamedControlPlane("neighbour")
	tn.planWithChangeLog()
	tn.awaitBaseOtherThan("")
	shop := stage.Shop{T: t}
	eventually(t, "an API server", func(context.Context) (err error) {
		shop.Interface, _, err = prod.connect(t.Context())
		return err
	})
	undelete := func() {
		job := &backupsv1alpha1.RestoreJob{}
		output := plugin.mustRun("undelete", "namespace/shop", "--control-plane", "prod", "-o", "json", user)
		require.NoError(t, json.Unmarshal([]byte(output), job))
		t.Logf("the undelete took %s from its confirmation", job.Status.CompletedAt.Sub(job.CreationTimestamp.Time))
		shop.AwaitReady()
		shop.RequireAllocated()
	}
	shop.Create()
	uids, web, undisturbed := shop.UIDs(), shop.AddressesOf("web"), prod.fingerprint()+neighbour.fingerprint()
	stopProd, stopNeighbour := prod.load("default"), neighbour.load("default")

	shop.Delete()
	undelete()
	time.Sleep(repairPeriod)
	shop.AwaitReady()
	shop.RequireAllocated()
	require.Equal(t, uids, shop.UIDs())
	require.Equal(t, web, shop.AddressesOf("web"))
	_, failures := stopProd()
	require.Empty(t, failures)
	_, failures = stopNeighbour()
	require.Empty(t, failures)
	require.Equal(t, undisturbed, prod.fingerprint()+neighbour.fingerprint())
	require.Regexp(t, "Health: +Healthy", plugin.mustRun("status", user))

	shop.Delete()
	require.NoError(t, shop.Take(web))
	require.NoError(t, tn.Delete(t.Context(), &tn.members()[0]))
	undelete()
	require.Equal(t, uids, shop.UIDs())
	require.NotEqual(t, web.IP, shop.AddressesOf("web").IP)
}
