package plugin

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/cozy-etcd/cozy-etcd/tests/harness"
	"github.com/cozy-etcd/cozy-etcd/tests/harness/stage"
)

// The simulated Kamaji switches the DataStore, but copies no keys and reports no state.
func TestAMovedControlPlaneLeavesItsKeysAndItsPastBehind(t *testing.T) {
	ctx := t.Context()
	stage.Controller(t, platform)
	old := stage.Tenant(t, platform, "moved-from", time.Hour, harness.Quick(1))
	stage.Tenant(t, platform, "moved-to", time.Hour, harness.Quick(1))
	plane := stage.ControlPlane(t, old, "shop", "shop")
	etcd := stage.Login(t, old)
	require.NoError(t, harness.Write(ctx, etcd, "/shop", "v", 6))
	require.NoError(t, harness.WriteAdminRole(ctx, etcd, "/shop"))
	stage.Backup(t, old, "before")
	u := admin(t, old.Namespace)

	patch := func(json string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(json)) }
	require.NoError(t, old.Client.Patch(ctx, plane, patch(`{"spec":{"dataStore":"moved-to"}}`)))
	require.NoError(t, old.Await(ctx, plane.Name, plane, time.Minute, func() bool {
		return plane.Status.Storage.DataStoreName == "moved-to"
	}))
	require.NoError(t, old.Client.Status().Patch(ctx, plane, patch(`{"status":{"kubernetesResources":{"version":{"status":"Ready"}}}}`)))
	createYearlyPlan(t, old.Namespace, "etcd-s3")
	stage.Backup(t, old, "after")

	u.shows(0, "status", `LEFT BEHIND.*\n/shop/ +7 +moved-from/shop +moved-to/etcd\n`)
	require.NotContains(t, tenantUser(t, old.Namespace).run("status").stdout, "LEFT BEHIND")
	require.Regexp(t, `(?s)has moved.*export before .* -n moved-from\n.*import --file .* -n moved-to\n.*restore BACKUP`,
		u.exits(2, "restore", "before", "--control-plane", "shop", "--yes").stderr)

	_, err := etcd.Delete(ctx, "/shop/", clientv3.WithPrefix())
	require.NoError(t, err)
	require.NotContains(t, u.shows(0, "status", "Healthy").stdout, "LEFT BEHIND")
}
